# Which cases a test tries. tests/run.sh sets these variables for the size of its run; a test that is started by hand
# has the size of `make check-all`. support.h has the first two for unit tests.
#
#     HARROW_TEST_SEED       the first seed of drawn cases (1)
#     HARROW_TEST_PERCENT    how many of them to try (100)
#     HARROW_TEST_DAY        1 to 7: which seventh of the weekly work to do (all of it)
# shellcheck shell=bash

require_number() { # name of a variable that may be unset, its greatest value
    [[ ${!1:-1} =~ ^[1-9][0-9]{0,8}$ ]] && [ "${!1:-1}" -le "$2" ] && return
    echo "$1 must be a number from 1 to $2, not '${!1}'" >&2
    exit 254
}
require_number HARROW_TEST_SEED 999999999
require_number HARROW_TEST_PERCENT 999999999
require_number HARROW_TEST_DAY 7

first_seed() { echo "${HARROW_TEST_SEED:-1}"; }

# Each of these takes the number of cases in `make check-all`.
rounds() { echo $((($1 * ${HARROW_TEST_PERCENT:-100} + 99) / 100)); }
last_seed() { echo $(($(first_seed) + $(rounds "$1") - 1)); }
seed_range() { echo "$(first_seed)..$(last_seed "$1")"; }

# Copies every seventh line of its input, so that seven days in a row copy each line once. With a pattern, it thins out
# only the lines that match.
# shellcheck disable=SC2120
due_today() {
    awk -v day="${HARROW_TEST_DAY:-0}" -v weekly="${1:-.}" '!day || $0 !~ weekly || count++ % 7 + 1 == day'
}
