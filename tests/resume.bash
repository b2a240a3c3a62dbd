# Lets one tests/run.sh at a time write to a directory of logs, and resumes an interrupted run of check-all.
# shellcheck shell=bash disable=SC2154 # run.sh sets part, paths, cases and logs; report.bash names the files

unfinished=$logs/unfinished # the fingerprint of a run of check-all that has not ended

# A hash of what decides the results of a run: its options, and the files of the tree.
fingerprint() {
    {
        echo "${paths[*]} $cases ${HARROW_MAKE:-} ${WERROR:-} ${FUZZ_SECONDS:-} ${HARROW_ALLOWED_SKIPS:-}"
        # Of the files at the top, only these are sources. Another may be the output of this run.
        find . \( -path ./.git -o -path ./build -o -path ./store -o -name __pycache__ \) -prune -o -type f \
            \( -path './*/*' -o -regex '\./\(Makefile\|\..*\|.*\.\(mk\|md\|yml\)\)' \) -exec sha256sum {} + | sort
    } | sha256sum
}

# Empties the logs, unless this run continues an interrupted one. Then the results of its tests stand, also the
# failures. The builds run again, because something else may have been built in between.
open_logs() {
    local now=''
    mkdir -p "${logs%/*}"
    exec 8>"$logs.lock" # also held by the jobs of a runner that was killed, until they have reported
    flock -n 8 || { echo "Waiting for another run that writes to $logs." && flock 8; }

    [ "$part" != check-all ] || now=$(fingerprint)
    if [ -e "$unfinished" ] && [ "$(<"$unfinished")" = "$now" ]; then
        sed -i '/ build$/d' "$results"
        sed -i '/^build /d' "$logs/failed"
        echo "Resuming an interrupted run (programs done: $(wc -l <"$results")). To start again, delete $logs."
    else
        [ ! -e "$unfinished" ] || echo "Starting again: the files or the options have changed since the interruption."
        rm -rf "$logs"
        mkdir -p "$logs"
        touch "$results" "$times" "$skips" "$logs/failed"
        [ -z "$now" ] || echo "$now" >"$unfinished"
    fi
    reported=$(cut -d ' ' -f 4- "$results")
}
was_reported() { [[ $'\n'$reported$'\n' == *$'\n'"$1 $2"$'\n'* ]]; } # variant, name: before the interruption
