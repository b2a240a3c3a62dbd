# Turns the counts of `make coverage` into a summary by directory, and a page for each file.
# shellcheck shell=bash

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
report_coverage() { # directory of the build, number of jobs
    rm -rf "$1/report"
    mkdir "$1/report"
    gcovr -j "$2" --root . --exclude '(tests|build)/' --gcov-ignore-parse-errors --csv "$1/report/files.csv" \
        --html-details "$1/report/index.html" "$1/obj"
    echo
    coverage_by_directory <"$1/report/files.csv" | tee "$1/report/summary.txt"
    echo "$1/report/index.html shows each line."
}
