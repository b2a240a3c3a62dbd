#!/usr/bin/env bash
# Runs the examples of docs/guides/ci.md, and the steps of action.yml. The action gets a small source tree, whose
# .ci/deps installs nothing, and whose Makefile only wraps the program under test.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

/usr/bin/python3 -c 'import yaml' 2>/dev/null || { skip "the CI guide: python3-yaml is not installed"; finish; }
guide=$tree/docs/guides/ci.md action=$temporary/action

mkdir -p "$action"/{.ci,base,checkers,harness,history,nemesis,reports,scenarios,targets} installed tools work/chaos
(cd "$tree" && cp --parents action.yml base/build.sh packaging/Containerfile "$action")
printf '#!/bin/sh\necho "deps $*"\n' >"$action/.ci/deps"
printf '#!/bin/sh\nexec "%s" "$@"\n' "$harrow" >installed/harrow
printf 'build/harrow:\n\t@echo compiling && install -D ../installed/harrow $@\n' >"$action/Makefile"
touch "$action/compiler.mk"
chmod +x "$action/.ci/deps" installed/harrow
# The jobs must not find a harrow that this machine has.
find /usr/bin/ -mindepth 1 -maxdepth 1 ! -name harrow -exec ln -s -t tools {} +
path=$temporary/tools
cd work

scenario() { echo "return { time = 2, min_ops = 1, workload = register { clients = 2, rate = 50 }, ${1:-} }"; }
job() {
    rm -rf "$action/build" ../artifacts results harrow.xml
    capture env PATH="$path" MAKEFLAGS= /usr/bin/python3 "$tree/tests/docs/ci_job.py" "$1" "$guide" "$action"
}
expect_job() { # what; the status and the steps of the build
    job github
    expect "GitHub: $1" [ "$status $(grep -Ex 'deps build|compiling' out.txt | xargs)" = "$2" ]
}

check_cache() {
    local file tool
    echo 'mistake' >chaos/s.lua # so that each job ends at once
    expect_job "the first job builds harrow" "254 deps build compiling"
    expect_job "the next one only installs the packages, although the first has failed" "254 deps build"
    chmod -x ../cache/*/harrow
    expect_job "a cached program that does not start is built again" "254 deps build compiling"
    rm -r ../cache
    job github
    for file in harness/new.c Makefile compiler.mk; do
        echo >>"$action/$file"
        expect_job "a change of $file causes a build" "254 deps build compiling"
    done

    mkdir ../uname ../sha256sum
    printf '#!/bin/sh\necho riscv64\n' >../uname/uname
    printf '#!/bin/sh\n/usr/bin/sha256sum "$@" | sed /os-release/s/^/0/\n' >../sha256sum/sha256sum
    chmod +x ../uname/uname ../sha256sum/sha256sum
    for tool in uname:architecture sha256sum:distribution; do
        path=$temporary/${tool%:*}:$path expect_job "so does another ${tool#*:}" "254 deps build compiling"
    done
}

check_artifact() {
    local disk=harrow-results/run/n1/disk
    mkdir -p $disk/10.0.0.1:80
    touch $disk/{plain,10.0.0.1:80/log,.hidden,'a?','a\b'} $disk/$'a\n\xff'
    ln -s missing $disk/link
    scenario >chaos/s.lua
    expect_job "the example passes" "0 deps build"
    expect "GitHub: it has a summary, and uploads plain files as they are" \
        stat --printf= summary.md ../artifacts/harrow/{junit.xml,run/n1/disk/plain}
    (cd ../artifacts/harrow && tar -xf other-files.tar && rm other-files.tar) || true
    expect "GitHub: the artifact has all other files in an archive" \
        diff -r --no-dereference harrow-results ../artifacts/harrow
}

check_installed() {
    local system command path=$temporary/installed:$path
    expect_job "an installed harrow is used" "0 "
    for system in GitLab Jenkins; do
        job "${system,,}"
        expect_status "$system: the example passes" 0
    done

    mkdir speed && scenario >speed/s.lua
    command=$(grep '^    harrow test speed' "$guide")
    capture env PATH="$path" sh -ec "$command; test -s speed/baseline.json; $command"
    expect_status "the baseline is recorded, and then met" 0
}

check_expectations() {
    local line
    while read -r line; do
        scenario "$line" >chaos/s.lua
        run test chaos --seeds 1
        expect_status "$line" 0
    done <<<"$(grep '^    expect = ' "$guide")"
}

check_cache
check_artifact
check_installed
check_expectations
finish
