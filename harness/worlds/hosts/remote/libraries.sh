# Defines unmet_needs PROGRAM, which prints why the loader of this machine refuses the program, or nothing.
# shellcheck shell=sh
unmet_needs() {
    loaded=$(LC_ALL=C ldd "$1" 2>&1 </dev/null)
    matches() { printf '%s\n' "$loaded" | sed -n "$1" | sort -u | tr -d '\n'; }
    # The second form is musl's.
    missing=$(matches 's/^[[:space:]]*\(.*\) => not found/ \1/p; s/^Error loading shared library \([^:]*\):.*/ \1/p')
    old=$(matches 's/.*\/\([^/]*\): version .\(.*\). not found.*/ \1 (\2)/p')
    [ -z "$missing" ] || printf 'libraries that are missing there:%s; install them' "$missing"
    [ -z "$old" ] ||
        printf '%snewer libraries than are there:%s; upgrade that system' "${missing:+. It also needs }" "$old"
}
