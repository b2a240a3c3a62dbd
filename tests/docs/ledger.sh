#!/usr/bin/env bash
# The example docs/examples/ledger does what its README says. The argument is the number of seeds of the corrected
# ledger. HARROW names the program, and HARROW_JDBC_DRIVER may name the driver's jar file.
# Tier: nightly 5
# Tier: weekly includes-lower 50
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

driver=${HARROW_JDBC_DRIVER:-/usr/share/java/postgresql.jar}
can "the ledger" programs || finish
if ! { command -v javac && [ -f "$driver" ] && compgen -G '/usr/lib/postgresql/*/bin/initdb'; } >/dev/null; then
    skip "the ledger: PostgreSQL, its JDBC driver or javac is not installed"
    finish
fi

chmod go+rx . # PostgreSQL does not run as root
cp "$tree"/docs/examples/ledger/*.{java,lua} .
expect "the programs compile without a warning" \
    javac -Xlint:all -Werror -sourcepath "$tree/targets/clients/java/src/main/java" -d classes ./*.java
planted=./ledger.lua:driver=$driver corrected=./ledger.lua:driver=$driver:locking=for-update

run hunt transfers.lua --target "$planted" --seeds 1..5 -j 1 --no-coverage --no-report
expect_said "a hunt finds the lost update, and shrinks the fault away" 1 'transfers add up to' 'nemesis = \{\}'
run shrink last --write lost-update.lua --runs 20 --no-report
expect_status "shrinking writes a regression test" 0
run test lost-update.lua --target "$planted"
expect_said "which fails" 1 'transfers add up to'
run test lost-update.lua --target "$corrected"
expect_status "and passes with the correction" 0

run test transfers.lua --target "$corrected" --seeds "1..${1:-5}"
expect_status "the corrected ledger passes" 0
finish
