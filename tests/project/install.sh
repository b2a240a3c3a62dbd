#!/usr/bin/env bash
# An installed harrow works from anywhere, others can build against its library, and uninstalling leaves nothing.
# Tier: ci no-coverage
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

read -ra make <<<"${HARROW_MAKE:-make}"
stage=$temporary/stage
in_stage() { # goal
    "${make[@]}" -C "$tree" --no-print-directory "$1" PREFIX=/opt/harrow DESTDIR="$stage" >"$temporary/log" 2>&1
}

if ! in_stage install; then
    not_ok "install: make install works" "$(tail -n 20 "$temporary/log")"
    finish
fi
top=$stage/opt/harrow
scenarios=$(find scenarios -maxdepth 1 -name '*.lua' | wc -l)
(
    cd "$temporary"
    "$top/bin/harrow" scenarios >listed 2>&1
) || true
expect_none "install: the installed program lists all $scenarios scenarios from another folder" "$(
    for scenario in scenarios/*.lua; do
        name=$(basename "$scenario" .lua)
        grep -qw -- "$name" "$temporary/listed" || echo "$name is not listed"
    done
)"
(
    cd "$temporary"
    "$top/bin/harrow" targets >listed 2>&1
) || true
expect_none "install: the installed program knows every target, and its file can be read" "$(
    for target in targets/shipped/*.lua; do
        name=$(basename "$target" .lua)
        grep -q "^$name " "$temporary/listed" || echo "$name is not listed"
        cmp -s "$target" "$top/share/harrow/targets/$name.lua" || echo "$name.lua is not installed"
    done
    diff -r targets/shipped/lib "$top/share/harrow/targets/lib" 2>&1 || true
)"
expect_none "install: the libraries for client programs are installed" \
    "$(diff -r -x projects -x __pycache__ targets/clients "$top/share/harrow/clients" 2>&1 || true)"
expect_found "install: the definitions for editors are installed" '^function partition.isolate' \
    "$(cat "$top/share/harrow/lua/harrow.lua")"
manual=$top/share/doc/harrow
expect_none "install: the README and the whole manual are installed" \
    "$(for path in README.md CHANGELOG.md CONTRIBUTING.md docs; do diff -r "$path" "$manual/$path" 2>&1 || true; done)"
expect_found "install: help says where the manual is" '^Manual: /.*/stage/opt/harrow/share/doc/harrow/docs/README.md' \
    "$("$top/bin/harrow" help)"
expect_none "install: the relative links of the installed manual work" "$(
    cd "$manual"
    find . -name '*.md' -exec grep -oHE '\]\([^):#]+[)#]' {} + | while IFS=: read -r page link; do
        [ -e "$(dirname "$page")/${link:2:-1}" ] || echo "$page: ${link:2:-1}"
    done
)"
expect_found "install: help says where the reference is" '^Reference: /.*/stage/opt/.*/html/index.html' \
    "$("$top/bin/harrow" help)"
expect_found "install: help searches the installed manual" '^reference/sql.md' "$("$top/bin/harrow" help sqlite)"
expect_none "install: the index of the reference has functions, options, settings and JSON keys" "$(
    for name in partition.isolate --pcap appendfsync wall_seconds; do
        grep -qF "<code>$name</code>: <a" "$manual/html/index.html" || echo "$name"
    done
)"
expect_none "install: no text in angle brackets is lost" "$(grep -rl 'raw HTML omitted' "$manual/html" || true)"
expect_none "install: the links of the reference work" "$(tests/docs/html_links.py "$manual/html" 2>&1)"
echo '<a href="gone.html"></a><a href="faults.html#gone"></a><img src="https://example.invalid/a.png">' \
    >"$manual/html/planted.html"
expect_found "install: a missing page, a missing anchor and a remote picture would be found" '^3$' \
    "$(tests/docs/html_links.py "$manual/html" | grep -c planted.html)"
expect_none "install: the man page has every option of every command" "$(
    man_page=$(sed 's/\\-/-/g; s/\\&//g; s/\\f./ /g' "$top/share/man/man1/harrow.1")
    for command in $("$top/bin/harrow" --complete ''); do
        section=$(awk -v name="$command" '/^\.S[SH]/ {inside = $3 == name || $3 == name "\""} inside' <<<"$man_page")
        [ -n "$section" ] || echo "$command"
        for option in $("$top/bin/harrow" --complete "$command" -); do
            grep -qE -- "^ (-., )?$option " <<<"$section" || echo "$command $option"
        done
    done
)"
if ! command -v tshark >/dev/null; then
    skip "install: tshark takes the dissector: tshark is not installed"
else
    # A capture without frames: the filter is an error unless the dissector is there.
    printf '\xd4\xc3\xb2\xa1\2\0\4\0\0\0\0\0\0\0\0\0\0\0\4\0\1\0\0\0' >"$temporary/empty.pcap"
    for dissector in "$top/share/harrow/wireshark/harrow.lua" targets/node/wireshark.lua; do
        if tshark -X lua_script:"$dissector" -r "$temporary/empty.pcap" -Y harrow.term >"$temporary/log" 2>&1; then
            ok "install: tshark takes the dissector: ${dissector##*/}"
        else
            not_ok "install: tshark takes the dissector: ${dissector##*/}" "$(cat "$temporary/log")"
        fi
    done
fi
if command -v groff >/dev/null; then
    expect_none "install: the man pages are without errors" \
        "$(groff -mandoc -Tutf8 -ww "$top"/share/man/man?/*.? 2>&1 >/dev/null)"
else
    skip "install: the man pages are without errors: groff is not installed"
fi

cd "$temporary" # pkg-config cannot print a path with spaces, so it gets relative ones
export PKG_CONFIG_PATH=stage/opt/harrow/lib/pkgconfig PKG_CONFIG_SYSROOT_DIR=stage
mapfile -t cflags < <(pkg-config --cflags harrow-check | tr ' ' '\n' | grep -v '^$')
mapfile -t libs < <(pkg-config --libs harrow-check | tr ' ' '\n' | grep -v '^$')
example=$top/share/harrow/examples/check.c
event() { # process, type, function, value, time
    printf '{"process":%s,"type":"%s","f":"%s","key":"x","value":%s,"time":%s}\n' "$@"
}
{
    event 0 invoke write 1 10
    event 0 ok write 1 20
    event 1 invoke read null 30
    event 1 ok read 1 40
} >"$temporary/valid.jsonl"
sed '$s/"value":1/"value":2/' "$temporary/valid.jsonl" >"$temporary/invalid.jsonl"
gzip "$temporary/valid.jsonl"

# Does the program find what is in the two files, and say so by its status, with and without the name of the check?
judges() { # program
    local status=0 said
    said=$(LD_LIBRARY_PATH=$top/lib "$1" "$temporary/valid.jsonl.gz" register) || return 1
    [[ $said == "valid: "* ]] || return 1
    said=$(LD_LIBRARY_PATH=$top/lib "$1" "$temporary/invalid.jsonl") || status=$?
    [ "$status" -eq 1 ] && [[ $said == *"invalid: "*"returned 2, which nobody had written"* ]]
}
compiler=${CC:-gcc}
if "$compiler" -std=c17 -Wall -Wextra ${WERROR:+"$WERROR"} -pedantic "${cflags[@]}" "$example" -o "$temporary/shared" \
    "${libs[@]}" >"$temporary/log" 2>&1 && judges "$temporary/shared" >>"$temporary/log" 2>&1; then
    ok "install: the example builds against the shared library and judges"
else
    not_ok "install: the example builds against the shared library and judges" "$(cat "$temporary/log")"
fi
expect_found "install: it needs the library by its soname" 'NEEDED.*libharrow-check\.so\.[0-9]+\]' \
    "$(readelf -d "$temporary/shared" 2>/dev/null)"
mapfile -t static_libs < <(pkg-config --static --libs harrow-check | sed 's/-lharrow-check/-l:libharrow-check.a/' |
    tr ' ' '\n' | grep -v '^$')
if "$compiler" -std=c17 "${cflags[@]}" "$example" -o "$temporary/static" "${static_libs[@]}" \
    >"$temporary/log" 2>&1 && judges "$temporary/static" >>"$temporary/log" 2>&1; then
    ok "install: the example builds against the static library and judges"
else
    not_ok "install: the example builds against the static library and judges" "$(cat "$temporary/log")"
fi
# The link line of the man page, in which pkg-config does not name the folder of the library.
if LIBRARY_PATH=$top/lib "$compiler" "$example" "${cflags[@]}" -l:libharrow-check.a -lm -lz -pthread \
    -o "$temporary/by-hand" >"$temporary/log" 2>&1 && judges "$temporary/by-hand" >>"$temporary/log" 2>&1; then
    ok "install: a program links as the man page says, and reads gzip"
else
    not_ok "install: a program links as the man page says, and reads gzip" "$(cat "$temporary/log")"
fi
expect_none "install: the static example needs no library of harrow" \
    "$(readelf -d "$temporary/static" 2>/dev/null | grep harrow || true)"
printf '#include <harrow-check.h>\nint main() { harrow_history_free(harrow_history_new()); }\n' >"$temporary/user.cc"
if ! command -v g++ >/dev/null; then
    skip "install: the header serves C++: g++ is not installed"
elif g++ -Wall -Wextra ${WERROR:+"$WERROR"} "${cflags[@]}" "$temporary/user.cc" -o "$temporary/user" \
    "${libs[@]}" >"$temporary/log" 2>&1; then
    ok "install: the header serves C++"
else
    not_ok "install: the header serves C++" "$(cat "$temporary/log")"
fi
declared=$(sed -n 's/^HARROW_API.*[ *]\(harrow_[a-z_]*\)(.*/\1/p' "$tree/checkers/harrow-check.h" | sort)
exported=$(nm -D --defined-only "$top/lib/libharrow-check.so" | sed -n 's/.* T \([^@]*\).*/\1/p' | sort)
expect_none "install: the shared library exports what the header declares, and nothing else" \
    "$(diff <(echo "$declared") <(echo "$exported") || true)"
expect_none "install: the static library defines no other names" \
    "$(nm "$top/lib/libharrow-check.a" | sed -n 's/.* [TDBRCVW] //p' | grep -v '^harrow_' || true)"

in_stage uninstall || not_ok "install: make uninstall works" "$(tail -n 20 "$temporary/log")"
expect_none "install: nothing is left after make uninstall" "$(find "$stage" ! -type d)"
finish
