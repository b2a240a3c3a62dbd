# What tests/run.sh prints and records: the progress of a build, a report for each test program, and the summary.
#
# A program reports its cases in TAP, "ok ..." and "not ok ..." (cmocka does so when asked), or says
# "skip WHAT: REASON". One that reports none is one case, judged by its status.
# shellcheck shell=bash disable=SC2154 # run.sh sets part, cases, logs and timeout_s

results=$logs/results # "PASSED FAILED SKIPPED VARIANT PROGRAM" for each program
skips=$logs/skips     # "PROGRAM: TEXT" for each skip
times=$logs/times     # "VARIANT PROGRAM CPU_SECONDS WALL_SECONDS" for each program

latest_times=build/check/times.txt # of all runs in this tree

# Prints the latest times of each program. A fresh clone has only those of tests/times.txt.
known_times() { cat "$times" $latest_times tests/times.txt 2>/dev/null | sort -s -u -k 1,2 || true; }

# Prints how far a build is, until it is killed.
show_progress() { # variant, log
    local step
    trap 'kill $! 2>/dev/null; exit' TERM
    while sleep "${HARROW_PROGRESS_SECONDS:-10}" >/dev/null 2>&1 8>&- & wait $!; do
        step=$(tail -n 1 "$2" | tr -s ' ')
        echo "     building $1: $(grep -c '^  CC ' "$2") files compiled; now at$step"
    done
}

# Prints the part of a log that says most about a failure.
evidence() { # name, log
    if [ "$1" = build ]; then
        grep -E -m 20 'error:|undefined reference|multiple definition|missing|No rule' "$2" || tail -n 20 "$2"
    elif grep -Eq '^not ok ' "$2"; then
        grep -aE -B 6 -A 30 '^not ok ' "$2" | grep -Ev '^ok ' | sed -n 1,60p
    else
        grep -aEv '^ok ' "$2" | tail -n 30
    fi
}

# The skips in a log, one a line. cmocka names only the case; skip_because() in support.h prints the reason before that.
skips_in() {
    awk '
        sub(/^# skipped: /, "") { reason = ": " $0; next }
        sub(/^skip /, "") { print }
        /^(not )?ok .*# SKIP/ { sub(/^(not )?ok [0-9]* ?(- )?/, ""); sub(/# SKIP ?/, ""); print $0 reason; reason = "" }
    ' "$1"
}

# Adds a failed case to the log for each skip that is not allowed.
refuse_skips() { # variant, name, log
    local refused
    [ -n "${HARROW_ALLOWED_SKIPS:-}" ] || return 0
    refused=$(skips_in "$3" | sed "s|^|$part $1 $2: |" | grep -Evxf "$HARROW_ALLOWED_SKIPS" || true)
    [ -z "$refused" ] || printf '%s\n' "$refused" | sed "s|^|not ok a skip that is not allowed: |" >>"$3"
}

# Sets `cpu` to the CPU time of the finished children of this shell, in seconds.
measure_children() {
    local file=$logs/times.$BASHPID
    times >"$file"
    cpu=$(awk -F '[ ms]+' 'NR == 2 {printf "%.1f", $1 * 60 + $2 + $3 * 60 + $4}' "$file")
    rm "$file"
}

# Prints a command that builds a failed program and runs it on the same cases.
repeat_command() { # variant, log, command...
    local variant=$1 command=${*:3} program input setting settings=''
    program=$(grep -Eo '\<build/([a-z]+/)?tests/[^ ]+' <<<"$command" || true)
    printf 'make -sj%s %s' "$jobs" "${WERROR:+WERROR=$WERROR }" # with other flags, it would compile everything again
    case $variant in
    sanitize | fuzz) printf '%svariant-sanitize GOALS="program %s"' "${HARROW_GUIDED:+HARROW_GUIDED=1 }" "$program" ;;
    coverage) printf 'variant-coverage GOALS="all %s"' "$program" ;;
    *) printf 'all%s' "${program:+ $program}" ;;
    esac

    input=$(sed -n 's/.*Test unit written to //p' "$2")
    if [ "$variant" = fuzz ] && [ -n "$input" ]; then
        echo " && $program $input"
        return
    fi
    [ "$variant" != coverage ] || settings="HARROW=\$PWD/build/coverage/harrow "
    for setting in $cases; do [[ $command == *" ${setting%=*}="* ]] || settings+="$setting "; done
    echo " && $settings${command#env }"
}

# Prints the outcome of one program and adds its cases to the results; locked, so that reports do not mix.
report() { # variant, name, status, microseconds, log, command...
    local variant=$1 name=$2 status=$3 us=$4 log=$5 cpu passed failed skipped word=ok note
    measure_children
    refuse_skips "$variant" "$name" "$log"
    skipped=$(skips_in "$log" | wc -l)
    passed=$(grep -aE '^ok ' "$log" | grep -cv '# SKIP' || true)
    failed=$(grep -aE '^not ok ' "$log" | grep -cv '# SKIP' || true)
    if [ "$status" -eq 0 ] && [ $((passed + failed + skipped)) -eq 0 ]; then passed=1; fi
    if [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; then failed=1; fi
    if [ "$failed" -gt 0 ]; then word=FAIL; elif [ "$passed" -eq 0 ]; then word=skip; fi
    note="$passed passed"
    [ "$failed" -eq 0 ] || note+=", $failed failed (status $status)"
    [ "$status" -ne 124 ] || note+=", stopped after $timeout_s s"
    [ "$skipped" -eq 0 ] || note+=", $skipped skipped"
    {
        flock 9
        echo "$passed $failed $skipped $variant $name" >&9
        echo "$variant $name ${cpu%.*} $((us / 1000000))" >>"$times"
        printf '%-4s %4d.%02d s %7s s CPU  %-9s %-28s %s\n' \
            "$word" $((us / 1000000)) $((us % 1000000 / 10000)) "$cpu" "$variant" "$name" "$note"
        skips_in "$log" | sed "s/^/$name: /" >>"$skips"
        skips_in "$log" | sed -n '1,3s/^/                skipped: /p; 4s/.*/                and more/p'
        if [ "$failed" -gt 0 ]; then
            evidence "$name" "$log" | sed 's/^/    | /' || true
            echo "    the whole log is in $log"
            echo "$name ($log)" >>"$logs/failed"
            [ "$name" = build ] ||
                echo "    repeat: $(repeat_command "$variant" "$log" "${@:6}")" | tee -a "$logs/failed"
        fi
    } 9>>"$results"
}

# Counts the skips by the reasons in tests/skip-reasons.txt, with the cure of each. Prints any other skip whole.
skips_by_reason() {
    awk '
        FILENAME != skips && /^[^# ]/ { pattern[++reasons] = $0 }
        FILENAME != skips && sub(/^ +/, "") { text[reasons] = text[reasons] (text[reasons] ? "\n      " : "") $0 }
        FILENAME == skips {
            for (i = 1; i <= reasons && $0 !~ pattern[i]; i++) continue
            if (i > reasons) others = others sprintf("%4d  %s\n", 1, $0)
            count[i]++
        }
        END {
            for (i = 1; i <= reasons; i++) if (count[i]) printf "%4d  %s\n", count[i], text[i]
            printf "%s", others
        }' skips="$skips" tests/skip-reasons.txt "$skips"
}

# Keeps the times for the next run. The order of short programs does not matter, so they are left out.
save_times() {
    known_times | awk '$2 == "build" || $3 >= 3 || $4 >= 10' >"$logs/all-times"
    mv "$logs/all-times" $latest_times
}

print_slowest() {
    echo "The slowest programs ($times lists all):"
    sort -k 4,4nr -k 3,3nr "$times" | awk 'NR <= 10 {printf "%9d s %7d s CPU  %-9s %s\n", $4, $3, $1, $2}'
}

# Prints the last lines. Fails if a case has failed, or if none has run.
summarize() {
    local totals cpu builds
    rm -f "$unfinished"
    totals=$(awk '{passed += $1; failed += $2; skipped += $3}
        END {printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped}' "$results")
    if [ -n "${GITHUB_STEP_SUMMARY:-}" ]; then
        { echo "### $part: $totals" && echo && sed 's/^/    /' "$logs/failed" && sed 's/^/- /' "$skips"; } \
            >>"$GITHUB_STEP_SUMMARY" || true
    fi
    save_times
    [ "$(wc -l <"$times")" -le 10 ] || { echo && print_slowest; }
    [ ! -s "$skips" ] || { echo && echo "Skipped, by reason ($skips lists each):" && skips_by_reason; }
    [ ! -s "$logs/failed" ] || { echo && echo "Failed:" && sed 's/^/      /' "$logs/failed"; }
    measure_children
    echo
    builds=$(awk '$2 == "build" {latest[$1] = $3} END {for (v in latest) sum += latest[v]; print sum + 0}' "$times")
    echo "$SECONDS s, ${cpu%.*} s of CPU time, $builds s of that for builds; the logs are in $logs"
    echo "$totals"
    [[ $totals == *", 0 failed, "* && $totals != "0 passed, "* ]]
}
