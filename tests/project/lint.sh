#!/usr/bin/env bash
# Runs cppcheck, shellcheck, luacheck, mypy, eslint and actionlint, and checks that each finds a planted mistake.
#
#     tests/project/lint.sh            the files that changed since the last release
#     tests/project/lint.sh all        the whole tree, which takes several minutes with an empty cache (lint_cache.bash)
#     tests/project/lint.sh FILE...    these files
#
# Each release of a linter has other findings, so only the one that the tree is checked with may judge. Debian 12 has no
# actionlint, so any version of that one runs.
# Tier: ci no-coverage
# Tier: nightly includes-lower all
# shellcheck disable=SC2317
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. tests/project/changes.bash
. tests/project/lint_cache.bash

# Cppcheck 2.10 does not understand compound literals, loops that fill arrays, functions that never return, the types
# of enums, the bounds of a section, and a limit that is a variable. The compilers, valgrind and the sanitizers look for
# the same mistakes.
misjudged=(internalAstError uninitvar legacyUninitvar ctuuninitvar autoVariables returnDanglingLifetime
    invalidFunctionArgBool arrayIndexThenCheck nullPointerRedundantCheck ctunullpointer invalidPrintfArgType_uint
    missingIncludeSystem unknownMacro comparePointers:targets/node/catalogue.c
    leakNoVarFunctionCall:tests/history/test_jsonl.c
    shiftTooManyBits:harness/worlds/client/client.c)

export NODE_PATH=/usr/share/nodejs # lets Debian's eslint run on a Node.js from elsewhere

# Each takes files and prints a line for each finding.
run_cppcheck() { # version 2.10 does not know these two words of C23
    cppcheck -q -j "${HARROW_JOBS:-1}" --std=c11 --inline-suppr --enable=warning,performance,portability \
        --template='{file}:{line}: {message} [{id}]' "${misjudged[@]/#/--suppress=}" -I . -D_GNU_SOURCE \
        '-D_BitInt(bits)=long long' -Dconstexpr=const "$@"
}
run_shellcheck() { shellcheck --format=gcc "$@"; }
run_luacheck() { luacheck --no-cache --codes --formatter=plain "$@"; }
run_mypy() {
    mypy --strict --ignore-missing-imports --scripts-are-modules --no-error-summary --cache-dir="$temporary" "$@"
}
run_eslint() { # it accepts only files below its working directory
    local paths
    mapfile -t paths < <(realpath reports/.eslintrc.json "$@")
    (cd / && eslint --no-eslintrc --format=unix --config "${paths[@]}")
}
run_actionlint() { actionlint -oneline "$@"; }

# Prints what the findings of a linter depend on, apart from the file that it checks.
settings_of() {
    "$1" --version
    declare -f "run_$1"
    case $1 in
    cppcheck) echo "${misjudged[@]}" ;;
    shellcheck) echo "${SHELLCHECK_OPTS:-}" && hash_tree_files 'shellcheckrc$' ;;
    luacheck) sha256sum .luacheckrc && grep -Po 'text_of\("\K[^"]+' .luacheckrc | xargs sha256sum ;;
    mypy) hash_tree_files '^docs/examples/.*\.py$|mypy\.ini$' ;; # the examples may import each other
    eslint) sha256sum reports/.eslintrc.json ;;
    actionlint) hash_tree_files '^\.github/|^action\.yml$' && { shellcheck --version 2>/dev/null || true; } ;;
    esac
}

findings() { "run_$1" "${@:2}" 2>&1 || echo "$1 ended with status $?"; } # linter, files...

lint() { # linter, its version, pattern of its files, name and text of a file with a mistake, pattern of the finding
    local linter=$1 wanted=$2 planted=$temporary/$4 found chosen settings
    if ! command -v "$linter" >/dev/null; then
        skip "lint: $linter is not installed"
        return
    fi
    found=$("$linter" --version | grep -Eo '[0-9]+\.[0-9]+' | sed -n 1p)
    if [ "$wanted" != any ] && [ "$found" != "$wanted" ]; then
        skip "lint: the tree is checked with $linter $wanted, this is $found"
        return
    fi
    printf '%b\n' "$5" >"$planted"
    expect_found "lint: $linter finds a planted mistake" "$6" "$(findings "$linter" "$planted")"
    mapfile -t chosen < <(printf '%s\n' "${files[@]}" | grep -E "$3" | grep -v '^tests/\(corpus\|inputs\)/' | sort -u)
    [ ${#chosen[@]} -gt 0 ] || return 0
    settings=$(settings_of "$linter")
    expect_none "lint: $linter accepts the files (${#chosen[@]})" \
        "$(printf '%s\n' "${chosen[@]}" | check_with_cache "$settings" findings "$linter")"
}

case ${1:-} in
"") mapfile -t files < <(unreleased_files) ;;
all) mapfile -t files < <(tree_files) ;;
*) files=("$@") ;;
esac

lint cppcheck 2.10 '\.c$' mistake.c 'int f(void) { int a[2] = {0}; return a[2]; }' arrayIndexOutOfBounds
# shellcheck disable=SC2016
lint shellcheck 0.9 '\.(sh|bash)$|^\.ci/(run|deps|systems)$' mistake.sh '#!/bin/sh\nrm $1' SC2086
lint luacheck 1.1 '\.lua$' mistake.lua 'local time = 1\nreturn tmie' W113
lint mypy 1.0 '^docs/(examples|measure)/.*\.py$' mistake.py 'time: int = "1"' assignment
lint eslint 6.4 '^reports/.*\.js$' mistake.js 'const time = 1;\nalert(tmie, time);' no-undef
[[ " ${files[*]} " != *" action.yml "* ]] || files+=(.github/workflows/*.yml) # actionlint reads it through them
lint actionlint any '^\.github/workflows/.*\.yml$' mistake.yml 'on: psuh' 'unknown Webhook event'
finish
