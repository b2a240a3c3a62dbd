# Which files the formatter and the linters must read. A file that has only moved needs no second look.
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

without_current_files() { grep -vxFf <(current_files) || true; }
