#!/usr/bin/env bash
# The product knows a protocol only through `struct protocol` and its line in protocols.def: no code outside the
# protocol's directory refers to it. The first four protocols are exempt, as the default and as examples in messages.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

# A name such as "chain" is also a plain word, so only its uses as a name count.
references() { # NAME FILE...
    local name=$1
    shift
    local quoted="[\"']${name}[\"':/,]" symbol="\b${name}_(protocol|invariants|mutants)\b"
    grep -EnH "$quoted|$symbol|protocols/$name/|messages\.$name\b" "$@" || true
}

mapfile -t files < <(tree_files | grep -Ev '^(docs|tests)/|\.md$')
mapfile -t names < <(sed -nE 's/^PROTOCOL\((.*)\)$/\1/p' targets/protocols/protocols.def | tail -n +5)
for name in "${names[@]}"; do
    mapfile -t others < <(printf '%s\n' "${files[@]}" | grep -v "^targets/protocols/$name/")
    expect_none "names: nothing outside its directory refers to $name" "$(references "$name" "${others[@]}")"
done

printf '%s\n' 'if (strcmp(name, "chain") == 0)' '/* a chain of blocks */' '&chain_protocol' >"$temporary/planted.c"
found=$(references chain "$temporary/planted.c" | cut -d : -f 2 | paste -sd ' ')
expect_found "names finds a name in code, and no word in a comment" '^1 3$' "$found"
finish
