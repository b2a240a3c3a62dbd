#!/usr/bin/env bash
# Every check is caught failing, and is not valid without evidence. The list of checks comes from the program and its
# sources, so a new check fails this test until checks.txt or defects.txt has its rows.
#     checks.sh table     each check has its rows, and the histories and named tests are as they say
#     checks.sh runs      the rows that run a scenario
# Tier: check table
# Tier: ci runs
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
here=$tree/tests/trust
mapfile -t sources < <(find "$tree"/{harness,nemesis,targets} -name '*.c')
mapfile -t scripts < <(find "$tree"/{base,harness,nemesis,reports,scenarios,targets} -name '*.lua')

rows() { grep -Ev '^(#|$)' "$here/checks.txt" | sed -z 's/\n  */ /g'; }
rows_of_kind() { rows | awk -v kind="$1" '$(kind == "history" ? 2 : 3) == kind'; }

# Prints the first group of each match in the files, also where a match spans lines.
matches() { perl -0777 -ne 'BEGIN { $pattern = shift } print "$1\n" while /$pattern/g' "$@"; } # pattern, files...

makes_result='(?:check_result_new|check_result_valid|check_note)\(\s*'

all_checks() {
    "$harrow" models --json | jq -r '.[].name'
    matches "$makes_result"'"([^"]+)"' "${sources[@]}"
    matches '(?:judge_failures|run_add_unknown|result_start)\(\s*\w+,\s*"([^"]+)"' "${sources[@]}"
    matches '(?:out->name = xstrdup\(|, CHECK_\w+, )"([^"]+)"' "${sources[@]}"
    matches '\nSERVICE_CHECK\(\w+, (\w+)' "$tree/base/builtin_checks.def"
    matches 'const char name\[\] = "([^"]+)"' "$tree"/harness/run/judge/*.c
    matches '(?<![\w."])check(?:\(\s*| )"([^"]+)"' "${scripts[@]}" | tr ' ' _
    printf '%s\n' lua-function lua-model # a scenario gives these their names
}

# Prints "CHECK VERDICT" for each row of both tables.
claims() {
    rows | awk '{ sub(/:.*/, "", $1) } $2 == "history" { print $1, "invalid"; $2 = "unknown" } { print $1, $2 }'
    awk '!/^(#|$)/ { print $5, $6 }' "$here/defects.txt"
}

# Prints what the claims on standard input lack for the checks, and the claims about other checks.
gaps() { # checks
    awk 'NR == FNR { exists[$1]; next }
        !($1 in exists) { print "there is no check " $1 }
        { seen[$1, $2 == "absent" ? "unknown" : $2] }
        END {
            for (check in exists) {
                if (!((check, "invalid") in seen)) print check " is never caught failing"
                if (!((check, "unknown") in seen)) print check " is never tried without evidence"
            }
        }' <(echo "$1") - | sort -u
}

# Writes the four histories of each row, as MODEL.right, .wrong, .fail and .info.
write_histories() {
    rows_of_kind history | perl -ne '
        my ($model, $text) = /^([^ :]+)\S* history (.*)/;
        $text =~ tr/\x27/"/;
        for my $form (qw(right wrong fail info)) {
            open my $file, ">", "$model.$form" or die;
            my $second = 0;
            for (split /; */, $text =~ s/<(.*?)\|(.*?)>/$form eq "wrong" ? $2 : $1/ger) {
                my ($process, $f, $key, $argument, $result) = split;
                my $type = $form =~ /fail|info/ ? $form : $result eq "fail" ? "fail" : "ok";
                my $rest = ($process =~ s/!// ? q("final":true,) : "") . ($key eq "-" ? "" : qq("key":"$key",));
                $process = $second if $form eq "info"; # a process ends with its timeout
                $result = $argument if $type ne "ok";
                my $event = qq({"process":$process,"type":"%s","f":"$f",$rest"value":%s,"time":$second.%d}\n);
                printf $file $event x 2, "invoke", $argument, 0, $type, $result, 1;
                $second++;
            }
        }'
}

check_table() {
    local checks planted model form statuses check verdict file text
    checks=$(all_checks | sort -u)
    expect_none "each of the $(wc -l <<<"$checks") checks has its rows" "$(claims | gaps "$checks")"
    # k->name and own_rule are the names that a scenario gives to its checks in Lua. The others replace a result.
    local named='"|name,|k->name,|own_rule,|k->result.name,|out->name,'
    expect_none "each built-in check gets its name where all_checks looks" \
        "$(matches "(?<!check_result )($makes_result(?!$named)\\S+)" "${sources[@]}")"
    planted=$({ claims && echo "old invalid"; } | gaps "$checks"$'\n'new)
    for text in 'new is never caught failing' 'new is never tried without evidence' 'there is no check old'; do
        expect_found "a gap is reported: $text" "^$text$" "$planted"
    done

    write_histories
    while read -r model _; do
        statuses=''
        for form in right wrong fail info; do
            "$harrow" check "${model%%:*}.$form" --model "$model" --quiet && statuses+=0 || statuses+=$?
        done >out.txt 2>err.txt </dev/null
        status=$statuses
        expect "$model: valid, invalid, and unknown after failures and after timeouts" [ "$statuses" = 0122 ]
    done < <(rows_of_kind history)

    while read -r check verdict _ file text; do
        if [[ $text == *"$check"* ]] && grep -qF -- "$text" "$tree/tests/$file"; then
            ok "$check is $verdict in $file"
        else
            not_ok "$check is $verdict in $file" "the text must name the check and be in that file: $text"
        fi
    done < <(rows_of_kind test)
    expect_none "each row has a known kind, and each 'never' a reason" \
        "$(rows | awk '$2 != "history" && ($3 !~ /^(run|test|never)$/ || NF < ($3 == "never" ? 6 : 4))')"
}

check_runs() {
    local check verdict words arguments name
    cp -r "$here/cases.lua" "$here/expectation.lua" "$here/toy" .
    ln -s "$tree/tests/targets/protocols/planted" planted
    while read -r check verdict _ words; do
        if [[ $words == *toy/toy.* && ! -x /usr/bin/python3 ]]; then
            skip "$check is $verdict: python3 is not installed"
            continue
        fi
        [[ $words != *toy/* ]] || can "$check is $verdict" 'local|programs' || continue
        read -ra arguments <<<"$words"
        [[ $words == *planted/* || $words == *--seed* ]] || arguments+=(--seed 1)
        run run "${arguments[@]}" --no-report --verbose
        name=${check/lua-model/linearizable}
        expect "$check is $verdict: $words" says "$out" "^  ${name//_/[_ ]} +$verdict "
    done < <(rows_of_kind run)
}

case ${1:-table} in
table) check_table ;;
runs) check_runs ;;
*) not_ok "the part is table or runs" ;;
esac
finish
