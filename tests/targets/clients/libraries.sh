#!/usr/bin/env bash
# The library of a language, as `harrow target new --client` copies it: against a mock of harrow (mock.py), and in its
# project under harrow.
# Tier: check python
# Tier: nightly go
# Tier: nightly java
# Tier: nightly typescript
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

language=${1:-python} here=$tree/tests/targets/clients
declare -A tools=([python]=python3 [go]=go [java]=javac [typescript]=node)
command -v "${tools[$language]}" >/dev/null || { skip "$language: ${tools[$language]} is not installed" && finish; }
export GOPROXY=off GOTOOLCHAIN=local

if [ "$language" = python ]; then
    expect_refused "an unknown language" 'takes python, go, java or typescript' target new a --client cobol
    expect_refused "a project with an image" 'leave out --image' target new a --client go --image b
    expect_refused "--client with check" 'is for .target new' target check a.lua --client go
    expect_refused "a project in a missing directory" 'cannot create a/b: No such' target new a/b --client go
    expect "these write nothing" [ ! -e a ]
    mkdir taken
    expect_refused "an existing directory" 'taken exists already' target new taken --client go
fi

run target new my-store --client "$language"
expect_said "$language: it writes a project" 0 '^  cd my-store$' '^  harrow target check my-store.lua'
build=$(sed -n '/^  cd /d; /^  harrow /d; s/^  //p' out.txt)
cd my-store
case $language in
python) cp "$here/programs/conformance.py" . && program=(python3 -B conformance.py) ;;
go) mkdir conformance && cp "$here/programs/conformance.go" conformance && program=(bin/conformance) ;;
java) cp "$here/programs/Conformance.java" . && program=(java -cp classes Conformance) ;;
typescript) cp "$here"/programs/*.js . && program=(node conformance.js) ;;
esac
if [ -n "$build" ]; then
    capture bash -c "$build"
    expect_status "$language: the printed command builds it" 0
fi
python3 "$here/mock.py" "$language" "${program[@]}" || not_ok "$language: the library conforms"
[ "$language" != typescript ] || node numbers.js || not_ok "$language: numbers are exact"

can "$language: the project" programs || finish
cat >kill.lua <<'END'
return {
  nodes = 1, time = 4, min_ops = 20,
  workload = register { clients = 5, rate = 20 },
  nemesis = function(cluster) sleep(1.5) cluster:during(process.kill(1), 0.5) end,
  checks = { linearizable() },
}
END
run run kill.lua --target ./my-store.lua --seed 1 --no-report
expect_said "$language: the project is valid, although its server is killed" 0 'linearizable +valid'
run replay last
expect_status "$language: the run replays with the same hash" 0
finish
