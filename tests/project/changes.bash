# Which files have changed, for the formatter, the linters and `tests/run.sh changed`. A file that has only moved
# needs no second look.
# shellcheck shell=bash

# The files that are new or changed since a commit, apart from their names and the paths of their includes. All files
# count if git does not have the commit.
changed_files() { # commit
    if git ls-files --error-unmatch Makefile >/dev/null 2>&1 && git cat-file -e "$1^{commit}" 2>/dev/null; then
        git -c core.quotePath=false diff --relative --find-renames -l 0 --diff-filter=d --unified=0 --no-color \
            --no-ext-diff --no-prefix --ignore-matching-lines='^#include "' "$1" |
            awk '/^diff --git/ {header = 1} header && sub(/^\+\+\+ /, "") {sub(/\t$/, ""); print; header = 0}'
        git ls-files --others --exclude-standard
    else
        tree_files
    fi
}

# The files of the current work: what is not committed, the last commit, and the commits that are not pushed.
current_files() { changed_files "$(git merge-base HEAD~ '@{upstream}' 2>/dev/null || echo HEAD~)"; }

unreleased_files() { changed_files "$(tail -n 1 packaging/releases | cut -d ' ' -f 1)"; }

# Prints the tests that are nearest to a file of the tree. tests/ mirrors the source tree, so these are usually the
# tests of its directory, or else of the first one above it that has tests.
tests_of_file() {
    local directory=tests/${1#tests/}
    case $1 in
    tests/*/servers/*) ;;
    tests/*/test_*.c | tests/*/*.sh) echo "$1" && return ;;
    tests/run.sh | tests/report.bash | tests/resume.bash | tests/coverage* | tests/times.txt)
        echo tests/project/driver.sh && return
        ;;
    scenarios/* | tests/traces.txt) echo tests/harness/worlds/sim/test_traces.c && return ;;
    tests/corpus/*) return ;; # only the fuzzers read these
    tests/inputs/test_reports/*) echo tests/harness/worlds/cluster/test_report_formats.c && return ;;
    tests/inputs/*) directory=tests/history ;;
    tests/regressions/*) directory=tests/harness/search/hunt ;;
    tests/toy/*) directory=tests/targets/protocols ;;
    harness/run/judge/*) echo tests/trust/judge ;; # besides the tests of harness/run
    targets/compose/* | targets/protocols/* | targets/node/*) ;;
    targets/shipped/*) directory=tests/targets/runtime ;;
    tests/samples/* | .* | packaging/* | Makefile | compiler.mk | action.yml | LICENSE) directory=tests/project ;;
    *.md) directory=tests/docs ;;
    esac
    until [ -d "$directory" ] && grep -rqsE '^(#|/\*) Tier: ' "$directory"; do directory=${directory%/*}; done
    echo "$directory"
}

# The same for the files on standard input, and the tests that read every file.
tests_of_files() {
    local file
    {
        while read -r file; do tests_of_file "$file"; done
        printf '%s\n' tests/project/{layers,names,style,wording}.sh
    } | sort -u
}
