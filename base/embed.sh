#!/usr/bin/env bash
# Writes the C source that holds the given text files (base/embedded.h) to standard output: one string literal per
# line of text. A question mark is escaped because two of them can start a trigraph.
# The descriptions of the Lua API become empty lines, so that no run has to read them. A file that the build generated
# is named gen/NAME in every variant. A shipped target is named targets/NAME.lua, as it is installed and stored in runs.
set -euo pipefail
export LC_ALL=C

echo '#include "base/embedded.h"'
for i in $(seq "$#"); do
    printf '\nstatic const char text_%d[] =\n' "$i"
    sed -e 's/^ *--|.*//' -e 's/[\\"?]/\\&/g' -e 's/^/    "/' -e 's/$/\\n"/' "${!i}"
    echo '    "";'
done
printf '\nconst struct embedded_file embedded_files[] = {\n'
for i in $(seq "$#"); do
    name=${!i/*\/gen\//gen/}
    printf '    {"%s", text_%d, sizeof text_%d - 1},\n' "${name/#targets\/shipped/targets}" "$i" "$i"
done
printf '    {0}, /* keeps the array from being empty; not counted */\n};\n'
printf 'const size_t embedded_files_count = %d;\n' "$#"
