#!/usr/bin/env bash
# The C code is formatted as .clang-format says. It checks the files that changed since the last release, or with the
# argument `all`, the whole tree. `tests/project/format.sh fix` formats all files in place.
# Releases of clang-format differ in details, so only the one the tree is formatted with may judge.
# Tier: ci no-coverage
# Tier: nightly includes-lower all
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. tests/project/changes.bash
. tests/project/lint_cache.bash

if ! command -v clang-format-22 >/dev/null; then
    skip "format: clang-format-22 is not installed"
    finish
fi
mapfile -t files < <(
    case ${1:-} in
    "") unreleased_files ;;
    *) tree_files ;;
    esac | grep -E '\.[ch]$' | sort
)

unformatted() {
    clang-format-22 --dry-run -Werror "$@" 2>&1 </dev/null | grep -E 'error:' | cut -d: -f1 | uniq -c
    [ "${PIPESTATUS[0]}" -eq 0 ] || echo "clang-format has failed"
}

if [ "${1:-}" = fix ]; then
    clang-format-22 -i "${files[@]}"
else
    echo 'int  planted ;' >"$temporary/planted.c"
    expect_found "format: a file that is not formatted is found" planted.c \
        "$(unformatted --style=file:.clang-format "$temporary/planted.c")"
    settings=$(clang-format-22 --version && declare -f unformatted && hash_tree_files 'clang-format$')
    expect_none "format: ${#files[@]} C files are formatted ('make format' does that)" \
        "$(printf '%s\n' "${files[@]}" | contents='cat' check_with_cache "$settings" unformatted)"
fi
finish
