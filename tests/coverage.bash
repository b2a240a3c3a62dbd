# Collects the counts of `make coverage`, and turns them into a summary by directory, and a page for each file.
# shellcheck shell=bash

start_coverage() { # directory of the build
    find "$1" -name '*.gcda' -delete
    export GCOV_ERROR_FILE=/dev/null          # see coverage_exit.c
    export HARROW_LUA_MARKS=$PWD/$1/lua-marks # see coverage_lua.c
    head -c 1M /dev/zero >"$HARROW_LUA_MARKS"
    chmod a+w "$HARROW_LUA_MARKS" # some tests run harrow as another user
}

# Reads gcovr's CSV. Prints a row for each directory of the first two levels, with its subdirectories, and the total.
coverage_by_directory() {
    printf '%-24s %7s %7s %8s\n' directory lines missed covered
    awk -F , '
        function add(row) { lines[row] += $2; covered[row] += $3 }
        NR > 1 && $2 > 0 {
            if (split($1, path, "/") > 2) add(path[1] "/" path[2])
            add(path[1])
            add("total")
        }
        END {
            for (row in lines)
                printf "%-24s %7d %7d %6.1f %%\n", row, lines[row], lines[row] - covered[row],
                    100 * covered[row] / lines[row]
        }' | sort
}

# Threads and forked processes can make a count inconsistent, which gcovr takes for a parse error.
report_language() { # language, directory of the report, arguments of gcovr...
    mkdir -p "$2"
    gcovr --root . --exclude '(tests|build)/' --gcov-ignore-parse-errors --csv "$2/files.csv" \
        --html-details "$2/index.html" "${@:3}"
    printf '\n%s\n' "$1"
    coverage_by_directory <"$2/files.csv" | tee "$2/summary.txt"
    echo "$2/index.html shows each line."
}

report_coverage() { # directory of the build, number of jobs
    local sources
    rm -rf "$1/report" "$1/lua-lines"
    report_language C "$1/report" -j "$2" "$1/obj"

    # Wireshark runs the dissectors, so harrow cannot measure them.
    mapfile -t sources < <(find base harness nemesis reports scenarios targets -name '*.lua' \
        ! -name wireshark.lua ! -name dissector.lua)
    mkdir "$1/lua-lines"
    python3 tests/coverage_lua.py "$HARROW_LUA_MARKS" "$1/lua-lines" "${sources[@]}"
    report_language Lua "$1/report/lua" --use-gcov-files "$1/lua-lines"
}
