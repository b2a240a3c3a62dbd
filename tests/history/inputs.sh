#!/usr/bin/env bash
# Files as people bring them: each row of tests/inputs/*.tsv names a file of that folder, the exit status that its user
# expects, a pattern for what harrow says, and the command ({} stands for the file; without a command: check {}).
# HARROW names the program.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

harrow=${HARROW:-$PWD/build/harrow}
cd tests/inputs
rows=0
while IFS=$'\t' read -r file expected pattern command; do
    case $file in '' | '#'*) continue ;; esac
    rows=$((rows + 1))
    read -ra words <<<"${command:-check {\}}"
    input=/dev/null
    [ "${words[1]}" != - ] || input=$file
    status=0
    said=$("$harrow" "${words[@]//'{}'/$file}" 2>&1 <"$input") || status=$?
    if [ "$status" = "$expected" ] && grep -Eq -- "$pattern" <<<"$said"; then
        ok "$file${command:+ ($command)}: status $expected, $pattern"
    else
        not_ok "$file${command:+ ($command)}: status $expected, $pattern" "status $status"$'\n'"$said"
    fi
done < <(cat ./*.tsv)
[ "$rows" -gt 0 ] || not_ok "there are rows to test"
finish
