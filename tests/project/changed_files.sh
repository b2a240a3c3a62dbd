#!/usr/bin/env bash
# The linters read what is new or changed, and not what has only moved. `tests/run.sh changed` runs the nearest tests.
# Tier: ci
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. tests/project/changes.bash

while read -r file wanted; do
    expect_found "a change of $file selects $wanted" "^$wanted\$" "$(tests_of_file "$file" | xargs)"
done <<'END'
checkers/linearizability/search.c tests/checkers
harness/kernel/tcp/new.c tests/harness/kernel/tcp
harness/run/judge/judge.c tests/trust/judge tests/harness/run
targets/shipped/etcd.lua tests/targets/runtime
targets/compose/keys.lua tests/targets/compose
README.md tests/docs
tests/history/layouts.py tests/history
tests/history/layouts.sh tests/history/layouts.sh
tests/harness/kernel/servers/test_x.c tests/harness/kernel
END
expect_none "no file of the product selects all tests" "$(
    tree_files | grep -v '^tests/' | awk -F / '!seen[$1 "/" (NF > 2 ? $2 : "")]++' |
        tests_of_files | grep -x tests || true
)"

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
