# Remembers the files that have passed a linter or the formatter. An entry is an empty file. Its name is a hash of the
# tool's settings, the checked file, and all that this includes or sources. The cache can be deleted at any time.
# shellcheck shell=bash

lint_cache=${XDG_CACHE_HOME:-~/.cache}/harrow-lint
lint_batch_files=32 # a finding or an interruption loses the results of only one batch
lint_cache_days=30  # older entries are deleted

hash_tree_files() { tree_files | { grep -E "$1" || true; } | sort | xargs -r -d '\n' sha256sum; } # pattern

# Prints a file and those that it includes or sources, recursively. Like cppcheck and shellcheck, it looks for each one
# in the top directory and beside the file, and ignores a variable at the start of a path.
with_includes() {
    cat "$1"
    awk '
        function visit(file,    directory, line, words, count, i) {
            if (seen[file]++) return
            directory = file
            sub(/[^\/]*$/, "", directory)
            while ((getline line <file) > 0) {
                print line
                if (line !~ /^ *(# *include|\. |source |# shellcheck .*source=)/) continue
                gsub(/\$[A-Za-z_]+/, "", line)
                count = split(line, words, /[ "<>=)};]\/?/)
                for (i = 1; i <= count; i++)
                    if (words[i] ~ /\.[a-z]+$/) { visit(words[i]); visit(directory words[i]) }
            }
            close(file)
        }
        BEGIN { visit(ARGV[1]) }' "$1"
}

# A tool that does not follow includes sets `contents` to cat.
cache_key() { { echo "$1 $2" && "${contents:-with_includes}" "$2"; } | sha256sum | cut -c 1-64; } # settings, file

# Runs the command on those files on standard input that have not passed with these settings, and prints its output.
# The files pass if the command succeeds and prints nothing.
check_with_cache() { # settings, command...
    local file unchecked=() batch first output
    local -A keys
    mkdir -p "$lint_cache" && find "$lint_cache" -type f -mtime +$lint_cache_days -delete || true

    while read -r file && [ -n "$file" ]; do
        keys[$file]=$(cache_key "$1" "$file")
        [ -f "$lint_cache/${keys[$file]}" ] || unchecked+=("$file")
    done

    for ((first = 0; first < ${#unchecked[@]}; first += lint_batch_files)); do
        batch=("${unchecked[@]:first:lint_batch_files}")
        output=$("${@:2}" "${batch[@]}" || echo "${*:2} ended with status $?")
        [ -z "$output" ] || { echo "$output" && continue; }
        for file in "${batch[@]}"; do # someone may have edited it meanwhile
            [ "$(cache_key "$1" "$file")" != "${keys[$file]}" ] || : >"$lint_cache/${keys[$file]}" || true
        done
    done
}
