#!/usr/bin/env bash
# Checks the manual: its examples print what it shows, and its links and paths lead somewhere.
#
# An ordinary user runs each block marked "console": each line "$ COMMAND", in a folder that the blocks of one page
# share. The lines below a command are its output, in which "..." stands for any lines. "console etcd 3.4.23|3.5.16"
# needs one of these versions of that program. A block such as "lua NAME" is saved as the file NAME first. Other blocks
# are not run.
#
#     examples.sh                    the links, and the quick examples
#     examples.sh NAME...            the examples of other pages: readme, first-node, or golden for tests/docs/golden
#     examples.sh write [FILE...]    writes the output of each example that differs into its page
# Tier: check
# Tier: check golden
# Tier: weekly readme
# Tier: nightly first-node
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

excerpt_program=$tree/tests/docs/excerpt.awk
unset CI # the manual shows what a user sees
cp -r "$tree/docs" .
as_ordinary_user "the examples" || finish
export PATH=${harrow%/*}:/usr/local/bin:/usr/bin:/bin:$unpacked/usr/bin HOME=$temporary TMPDIR=$temporary

# Hides what differs between two runs with one seed: real time and the id of the run.
normalized() {
    sed -E '/^cpu  /d; s/seconds in [0-9.]+ s/seconds in T s/; s/-[0-9]{8}-[0-9]{6}-[0-9a-f]{4}/-ID/g; s/ +$//
        s/((seeds? from [0-9]+|runs? of [0-9]+ tests?|with [0-9]+ runs?) in) [0-9.]+ s/\1 T s/
        s/in T s: [0-9]+ per minute, [0-9]+ events\/s/in T s/; s/(ops\/run) +[0-9.]+ s/\1 T s/'
}

matches() { # expected, actual
    local pattern
    pattern=$(normalized <<<"$1" | sed -E 's/[][\\.*^$+?(){}|]/\\&/g; s/$/~/; s/^(\\\.){3}~$/(.*~)?/' | tr -d '\n')
    [[ $(normalized <<<"$2" | tr '\n' '~') =~ ^$pattern$ ]]
}

# Prints the actual output, cut like the expected one if that is possible, and else whole.
updated() { # expected, actual
    local actual excerpt
    actual=$(sed -E 's/ +$//' <<<"$2")
    excerpt=$(awk -f "$excerpt_program" <(printf '%s\n' "$1") - <<<"$actual")
    if matches "$excerpt" "$actual"; then printf '%s\n' "$excerpt"; else printf '%s\n' "$actual"; fi
}

can_simulate() { # program, version
    [[ $("$1" --version 2>&1) =~ $2 ]] && ! lacks programs >/dev/null
}

# The functions below also print the page as it should be, to file descriptor 3.
check_command() { # page, command, expected output
    local actual output=$3
    actual=$("${as[@]}" bash -c "$2" 2>&1 </dev/null) || true
    actual=${actual//"$PWD/"/}
    if matches "$3" "$actual"; then
        ok "$1: $2"
    elif $writes; then
        output=$(updated "$3" "$actual")
        ok "$1: $2 (written again)"
    else
        not_ok "$1: $2" "$(printf 'expected:\n%s\ngot:\n%s\n' "$3" "$actual")"$'\n''to accept this: make transcripts'
    fi
    printf '%s\n' "\$ $2${output:+$'\n'$output}" >&3
}

check_block() { # page, lines
    local page=$1 line command='' expected=''
    shift
    for line in "$@" '$ '; do
        if [[ $line == '$ '* ]]; then
            [ -z "$command" ] || check_command "$page" "$command" "${expected%$'\n'}"
            command=${line#'$ '} expected=''
        else
            expected+=$line$'\n'
        fi
    done
}

check_examples() { # page
    local line language='' name='' version lines=()
    cd "$("${as[@]}" mktemp -d)"
    ln -s ../docs docs
    while IFS= read -r line; do
        if [[ $line != '```'* ]]; then
            lines+=("$line")
            [ "$language" != console ] || continue
        elif [ "$line" != '```' ]; then
            read -r language name version <<<"${line#'```'}"
            lines=()
        else
            if [ "$language" != console ]; then
                [ -z "$name" ] || printf '%s\n' "${lines[@]}" | "${as[@]}" tee "$name" >/dev/null
            elif [ -z "$name" ] || can_simulate "$name" "$version"; then
                check_block "$1" "${lines[@]}"
            else
                skip "$1: the example needs $name $version in simulated time"
                printf '%s\n' "${lines[@]}" >&3
            fi
            language='' name=''
        fi
        printf '%s\n' "$line" >&3
    done <"$tree/$1" 3>"$temporary/page.md"
    ! $writes || cmp -s "$temporary/page.md" "$tree/$1" || cat "$temporary/page.md" >"$tree/$1"
}

prose() { awk '/^```/ {code = !code; next} !code' "$1"; }
anchors() { prose "$1" | sed -nE '/^#+ /{s/^#+ //; s/[^[:alnum:] _-]//g; s/ /-/g; s/.*/\L&/p}'; }

broken_links() { # pages
    local page link file
    for page; do
        while read -r link; do
            file=$(dirname "$page")/${link%%#*}
            [[ $link != '#'* ]] || file=$page
            if [ ! -e "$file" ]; then
                echo "$page: $link: no such file"
            elif [[ $link == *'#'* ]] && ! grep -qx -- "${link#*#}" <<<"$(anchors "$file")"; then
                echo "$page: $link: no such heading"
            fi
        done < <(prose "$page" | grep -oP '\]\(\K(?!https?:)[^)]+' | sort -u)
    done
}

missing_files() { # paths on standard input
    local path
    sort -u | while read -r path; do [ -e "$path" ] || echo "$path"; done
}

cd "$tree"
pages=(README.md CHANGELOG.md CONTRIBUTING.md docs/*.md docs/{start,guides,reference,internals}/*.md)
golden_pages=(tests/docs/golden/*.md)
declare -A slow_pages=([readme]=README.md [first-node]=docs/start/first-node.md)
# The reader of add-a-protocol.md creates files and rebuilds harrow; add_protocol.sh tests that page.
mapfile -t runnable_pages < <(printf '%s\n' "${pages[@]}" | grep -v add-a-protocol)

writes=false
case ${1-} in
'') ;;
write)
    writes=true
    [ $# -gt 1 ] || set -- write "${golden_pages[@]}" "${runnable_pages[@]}"
    for page in "${@:2}"; do check_examples "$page"; done
    ;;
golden) for page in "${golden_pages[@]}"; do check_examples "$page"; done ;;
*) for name; do check_examples "${slow_pages[$name]}"; done ;;
esac
[ $# -eq 0 ] || finish

cd "$temporary"
printf '%s\n' '# A b' '[1](#a-b) [2](#a-c) [3](none.md)' >planted.md
expect "broken links are found" [ "$(broken_links planted.md | cut -d ' ' -f 2 | xargs)" = '#a-c: none.md:' ]
expect "... stands for any lines" matches $'a\n...\nd' $'a\nb\nc\nd'
for actual in $'a.\nb\nc' $'ab\nb' 'a.'; do
    expect_none "other output is refused" "$(! matches $'a.\nb' "$actual" || echo "$actual")"
done
cat >shown.md <<'END'
Text
```console
$ printf '%s\n' one 'rate 2 of 9' two three 'verdict valid'
...
rate 1 of 9
...
verdict unknown
$ echo new; echo lines
old
$ true
```
END
tree=$temporary writes=true check_examples shown.md >/dev/null
cd "$temporary"
expect_same "a page is written again, and keeps its cuts" "$(grep -v '^\$ printf' shown.md | paste -sd '|')" \
    $'Text|\x60\x60\x60console|...|rate 2 of 9|...|verdict valid|$ echo new; echo lines|new|lines|$ true|\x60\x60\x60'

cd "$tree"
expect_none "all links lead to a file or a heading" "$(broken_links "${pages[@]}" docs/bugs/*/*.md)"
expect_none "the index links to every page" "$(
    for page in docs/results.md docs/{start,guides,reference,internals}/*.md; do
        grep -qF "(${page#docs/}" docs/README.md || echo "$page"
    done
)"
expect "the README has at most 100 lines" [ "$(wc -l <README.md)" -le 100 ]
mapfile -t sources < <(tree_files | grep -Ev '^tests/(corpus|inputs|samples)/')
expect_none "the pages that code and messages name exist" "$(
    grep -IohE 'docs/[a-z/-]+\.md' "${sources[@]}" | missing_files
)"

pages=("${runnable_pages[@]}")
expect_none "the source files that the manual names exist" "$(
    grep -ohP '\x60\K(base|checkers|harness|history|nemesis|reports|targets|tests)/[\w/.-]*(?=\x60)' "${pages[@]}" |
        missing_files
)"
for page in "${pages[@]}"; do
    [[ " ${slow_pages[*]} " == *" $page "* ]] || check_examples "$page"
done
finish
