#!/usr/bin/env bash
# Runs the tests in suites/ with the real tools, and stores what these write in recorded/. The tests use no network.
# It needs Node.js, and Debian's python3-pytest, golang-go, gotestsum, golang-github-stretchr-testify-dev, bats, perl,
# maven, junit4, libsurefire-java, libmaven-compiler-plugin-java and libmaven-resources-plugin-java.
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
out=$here/recorded work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"
cp -r "$here/suites/." "$work"
cd "$work" || exit
export GOPROXY=off GOFLAGS=-count=1 GOMAXPROCS=1

record() { "${@:2}" >"$out/$1" 2>&1; } # file, command

for suite in shop import exit; do
    record "pytest-$suite.txt" /usr/bin/python3 -m pytest -q "test_$suite.py" --junitxml="$out/pytest-$suite.xml"
done
for suite in shop late load; do
    record "node-$suite.txt" node --test --test-reporter=tap "$suite.test.js"
    record "node-$suite.xml" node --test --test-reporter=junit "$suite.test.js"
done
record bats.txt bats --tap shop.bats
record bats.xml bats --formatter junit shop.bats
for suite in shop bail dies unplanned; do record "perl-$suite.txt" perl "$suite.t"; done

cd "$work/go" || exit
record_go() { # name, packages
    record "go-$1.txt" go test -timeout 1s "${@:2}"
    record "go-$1-verbose.txt" go test -timeout 1s -v "${@:2}"
    record "go-$1-json.txt" go test -timeout 1s -json "${@:2}"
    record "gotestsum-$1.txt" gotestsum --junitfile "$out/gotestsum-$1.xml" -- -timeout 1s "${@:2}"
}
record_go shop ./pay
record_go ends ./broken ./exits ./hangs ./panics ./setup
cd "$work/gopath/src/shop" || exit
GO111MODULE=off GOPATH=$work/gopath:/usr/share/gocode record_go testify .

cd "$work/maven" || exit
cp -rL /usr/share/maven-repo "$work/repository" 2>/dev/null
maven=(mvn -B -o -q -Dmaven.repo.local="$work/repository" test)
"${maven[@]}" -Dsurefire.rerunFailingTestsCount=1 >/dev/null 2>&1
sed '/<properties>/,/<\/properties>/d' target/surefire-reports/TEST-ShopTest.xml >"$out/surefire.xml" # of the machine
"${maven[@]}" -Dtest=Exits 2>&1 | grep -v $'\tat ' >"$out/surefire-exits.txt"

sed -i "s|$work|/shop|g; s|$out|/shop|g; s|hostname=\"[^\"]*\"|hostname=\"host\"|" "$out"/*
{
    /usr/bin/python3 -m pytest --version
    echo "node $(node --version)"
    bats --version
    perl -MTest::More -e 'print "Test::More $Test::More::VERSION\n"'
    go version
    dpkg-query -W gotestsum libsurefire-java
} >"$out/versions" 2>&1
