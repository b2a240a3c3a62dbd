#!/usr/bin/env bash
# The indented commands of the README work for an ordinary user in an ordinary shell, in a copy of the built tree
# whose path has a space. examples.sh runs the commands that are shown with their output.
# Tier: nightly real-time
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

mkdir -p "my harrow/build" home
(cd "$tree" && tree_files | tar --create --format=posix --exclude build/obj/tests --files-from - \
    build/{flags,files,hot-files,gen,obj}) | tar --extract --directory "my harrow"
awk '/^```/ {inside = $0 == "```lua first.lua"; next} inside' "$tree/README.md" >home/first.lua
as_ordinary_user "the first commands" || finish
can "the first commands" 'local|programs' || finish
home=$temporary/home

commands_of() { # page, pattern
    awk '/^```/ {code = !code} !code && sub(/^    /, "") {sub(/ +#.*/, ""); print}' "$tree/$1" | grep -E "$2"
}
run_in() { # folder, command. With another value of WERROR, make would compile all files again
    capture "${as[@]}" env -i -C "$1" HOME="$home" TMPDIR="$temporary" WERROR="${WERROR:-}" \
        PATH="$home/.local/bin:/usr/local/bin:/usr/bin:/bin" bash -c "$2"
}

commands_of README.md '^make ' | grep -v '^make check' >make.txt
expect "the README builds and installs harrow" [ "$(wc -l <make.txt)" -ge 2 ]
while read -r command; do
    run_in "my harrow" "$command"
    expect_status "$command" 0
done <make.txt

sed -nE 's/^\$ (harrow run [^|]*).*/\1/p' "$tree/README.md" >harrow.txt
commands_of README.md '^harrow ' >>harrow.txt
expect "the README runs harrow" [ "$(wc -l <harrow.txt)" -ge 4 ]
while read -r command; do
    run_in home "$command"
    expect_status "$command" 0
done <harrow.txt
finish
