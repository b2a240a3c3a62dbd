#!/usr/bin/env bash
# The C code is formatted as .clang-format says. It checks the files that changed since the last release, or with the
# argument `all`, the whole tree. `tests/project/format.sh fix` formats all files in place.
# Releases of clang-format differ in details, so only the one the tree is formatted with may judge.
# Tier: ci no-coverage
# Tier: nightly includes-lower all
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. tests/project/changes.bash
. tests/project/lint_cache.bash

wanted=14
if ! command -v clang-format >/dev/null; then
    skip "format: clang-format is not installed"
    finish
fi
found=$(clang-format --version | sed -E 's/.*version ([0-9]+).*/\1/')
mapfile -t files < <(
    case ${1:-} in
    "") unreleased_files ;;
    *) tree_files ;;
    esac | grep -E '\.[ch]$' | sort
)

unformatted() {
    clang-format --dry-run -Werror "$@" 2>&1 </dev/null | grep -E 'error:' | cut -d: -f1 | uniq -c
    [ "${PIPESTATUS[0]}" -eq 0 ] || echo "clang-format has failed"
}

if [ "${1:-}" = fix ]; then
    [ "$found" = "$wanted" ] || echo "note: this is clang-format $found; the tree is checked with $wanted" >&2
    clang-format -i "${files[@]}"
elif [ "$found" != "$wanted" ]; then
    skip "format: the tree is checked with clang-format $wanted, this is $found"
else
    echo 'int  planted ;' >"$temporary/planted.c"
    expect_found "format: a file that is not formatted is found" planted.c \
        "$(unformatted --style=file:.clang-format "$temporary/planted.c")"
    settings=$(clang-format --version && declare -f unformatted && hash_tree_files 'clang-format$')
    expect_none "format: ${#files[@]} C files are formatted ('make format' does that)" \
        "$(printf '%s\n' "${files[@]}" | contents='cat' check_with_cache "$settings" unformatted)"
fi
finish
