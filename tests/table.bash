# Reads the table of a comparison or a sweep in out.txt. Source it after program.bash.
# shellcheck shell=bash disable=SC2034

unwrapped() { tr -s ' \n' ' ' <out.txt; }
blocks() { awk '/^[^ []/ { title = $0; next } /^  .*[^ ]  +[-(0-9]/ && title { print title; title = "" }' out.txt |
    sed 's/  .*//' | paste -sd '|'; }

# row BLOCK LABEL: prints the cells of a row, and then the texts of its own footnotes and of those of its block.
row() {
    awk -v block="$1" -v label="  $2 " '
        /^[^ ]/ { title = $0; note = /^\[/ ? substr($1, 2) + 0 : 0 }
        note { text[note] = text[note] " " $0 }
        !found && index(title "  ", block "  ") == 1 && index($0, label) == 1 {
            found = substr($0, length(label))
            if (match(title, /\[[0-9,]+\]/)) numbers = substr(title, RSTART + 1, RLENGTH - 2)
            if (match(found, /\[[0-9,]+\]/)) numbers = substr(found, RSTART + 1, RLENGTH - 2) "," numbers
            sub(/\[[0-9,]+\]/, "", found)
        }
        END {
            count = split(numbers, own, ",")
            for (i = 1; i <= count; i++) found = found text[own[i]]
            print found
        }' out.txt | tr -s ' ' | sed 's/^ //; s/ $//'
}
expect_row() { # WHAT BLOCK LABEL PATTERN
    if says "$(row "$2" "$3")" "$4"; then ok "$1"; else not_ok "$1" "no '$4' in: $(row "$2" "$3")"$'\n'"$(evidence)"; fi
}

# in_terminal COLUMNS ARGUMENTS...: like `run`, but outside CI and with a terminal of this width.
in_terminal() {
    local command=("${harrow:?}" "${@:2}")
    capture env -u CI NO_COLOR=1 SHELL="$BASH" script -qec "stty cols $1 rows 30; ${command[*]@Q}" /dev/null
    sed -i 's/.*\r\(.\)/\1/; s/\r$//; s/\x1b\[[0-9;]*[A-Za-z]//g' out.txt # the line of progress is overwritten
    out=$(<out.txt)
}
