#!/usr/bin/env bash
# Each defect of the toy store is caught by the check that defects.txt names.
#     defects.sh sample|all [PATTERN]
# The pattern selects rows. `all` also checks that each run is valid without its defect.
# Tier: ci sample
# Tier: weekly includes-lower all
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
part=${1:-sample}
declare -A targets=([s]=toy.lua [c]=with-client.lua [n]=toy.py) controlled=()
as=(timeout 300) # a defect can make the nodes flood each other

rows() { grep -Ev '^(#|$)' "$here/defects.txt"; }

# Runs the current row with a defect. Sets $found to the verdicts of the run and of the row's check.
try() { # defect
    local scenario=("$here/defects.lua" --set "workload=$workload" --set "fault=$fault" --set "check=$check")
    [ "$check" != expectations ] || scenario=("$here/expectation.lua")
    run run "${scenario[@]}" --target "$here/toy/$target:bug=$1" --seed 1 --no-report --json
    found=$(jq -r --arg c "$check" '[.verdict, (.checks[] | select(.name == $c).verdict)] | join(" ")' out.txt || true)
}
evidence() { grep -E '^(harrow|replay|  [a-z_-]+ +(valid|invalid|unknown) )' err.txt || cat err.txt; }

check_row() {
    local what="$target, $workload"
    [ "$fault" = - ] || what+=", $fault"
    try "$defect"
    case $result in
    valid) expect "the correct toy is valid ($what)" [ "$found" = "valid valid" ] ;;
    invalid) expect "$check catches $defect ($what)" [ "$found" = "invalid invalid" ] ;;
    unknown) expect "$check is unknown with $defect ($what)" says "$found" '^(unknown|invalid) unknown$' ;;
    absent) expect "$check is absent without evidence ($what)" [ "$found" = valid ] ;;
    *) not_ok "the row of $defect has a result" ;;
    esac
    expect_same_again "the stored facts of $defect give the same results ($what)"
    # Rows that differ only in a check that the scenario need not ask for have the same correct run.
    ! says "$(sed -n '/^local checks/,/^}/p' "$here/defects.lua") expectations" "\<$check\>" || what+=", $check"
    [ "$part" = all ] && [ "$defect" != none ] && [ -z "${controlled[$what]:-}" ] || return 0
    controlled[$what]=1
    try none
    expect "the correct toy is valid ($what)" [ "${found%% *}" = valid ]
}

expect_none "the toy has each defect of the table" \
    "$(rows | while read -r defect _; do grep -q "\"$defect\"" "$here/toy/toy.py" || echo "$defect"; done)"
[ -x /usr/bin/python3 ] || { skip "the defects of the toy: python3 is not installed"; finish; }
can "the defects of the toy" 'local|programs' || finish
while read -r defect forms workload fault check result; do
    [ "$part" = all ] || forms=${forms//[a-z]/}
    [[ -z $forms || $fault != power-* ]] || can "$defect" fuse || continue
    for form in $(fold -w 1 <<<"${forms,,}"); do
        target=${targets[$form]}
        check_row
    done
done < <(rows | grep -E -- "${2:-.}")
finish
