#!/usr/bin/env bash
# A linter checks a file again exactly if the result could differ. A stand-in records the files that it gets.
# Tier: check
# shellcheck disable=SC2016,SC2317
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
XDG_CACHE_HOME=$temporary/cache
. tests/project/lint_cache.bash

cd "$temporary"
mkdir src lib
echo '#include "lib/outer.h"' | tee src/a.c >lib/inner.h
echo '#include "inner.h"' >lib/outer.h
echo '. "$(dirname "$0")/../lib/outer.bash"' >src/c.sh
echo '# shellcheck source=lib/inner.bash' >lib/outer.bash
touch src/b.c lib/inner.bash

linter() {
    echo "$@" >>checked
    grep -H mistake "$@"
    eval "${afterwards:-true}"
}
expect_checked() { # what, files...
    : >checked
    output=$(printf '%s\n' src/* | check_with_cache "${settings:-}" linter)
    expect_found "$1" "^${*:2}\$" "$(xargs <checked)"
}

lint_batch_files=2
expect_checked "at first, all files are checked" src/*
touch src/* lib/*
expect_checked "a file that has passed is not checked again"
for change in src/b.c:src/b.c lib/{outer,inner}.h:src/a.c lib/{outer,inner}.bash:src/c.sh; do
    echo >>"${change%:*}"
    expect_checked "after a change of ${change%:*}, ${change#*:} is checked again" "${change#*:}"
done
rm lib/inner.h
expect_checked "so is a file whose header is gone" src/a.c
settings=other expect_checked "with other settings, all files are checked again" src/*

echo mistake >src/b.c
expect_checked "a file with a mistake is checked" src/b.c
expect_checked "a finding is not cached" src/b.c
expect_found "and is printed again" '^src/b.c:mistake$' "$output"

echo corrected >src/b.c
afterwards=false expect_checked "the corrected file is checked" src/b.c
expect_found "a linter that fails silently is reported" 'status 1' "$output"
afterwards='echo edited >src/b.c' expect_checked "its failure is not cached" src/b.c
echo corrected >src/b.c
expect_checked "nor is a file that was edited during the check" src/b.c

lint_cache=/dev/null/cache expect_checked "without a usable cache, all files are checked" src/* 2>/dev/null
expect_none "and pass" "$output"
finish
