#!/usr/bin/env bash
# The linters read what is new or changed, and not what has only moved.
# Tier: ci
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. tests/project/changes.bash

command -v git >/dev/null || { skip "changed files: git is not installed"; finish; }
export GIT_CONFIG_GLOBAL=/dev/null GIT_AUTHOR_NAME=test GIT_COMMITTER_NAME=test EMAIL=test@example.invalid
expect_files() { expect_none "$1" "$(diff <(current_files | sort) <(printf '%s\n' "${@:2}" | grep .) || true)"; }

mkdir -p "$temporary/first/old"
cd "$temporary/first"
git init -q
touch Makefile
for name in changed edited included moved removed same; do
    { echo '#include "old/a.h"' && seq -f "$name %g" 20; } >"old/$name.c"
done
git add . && git commit -qm first
expect_files "in a clone without history, all files count" Makefile old/{changed,edited,included,moved,removed,same}.c

mkdir new
git mv old/{edited,included,moved}.c new
git rm -q old/removed.c
sed -i 's|old/a.h|new/a.h|' new/included.c
echo '++ more' | tee -a old/changed.c >>new/edited.c
git commit -qam second
touch 'not added.c'
expect_files "changed and new files count, but moved ones do not" new/edited.c 'not added.c' old/changed.c

git clone -q . ../second
cd ../second
for name in one two; do echo $name >$name.c && git add . && git commit -qm $name; done
expect_files "all commits count that are not pushed" one.c two.c
finish
