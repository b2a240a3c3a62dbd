#!/usr/bin/env bash
# Runs the formatter, the linter and the type checker of each given language on its library in targets/clients, its
# project and its test program. Each tool must also refuse a planted mistake. As in lint.sh, only the version that the
# tree is checked with may judge. With `fix` before the languages, it formats the files and generates the .d.ts files.
# Tier: ci no-coverage python
# Tier: nightly go java typescript
# shellcheck disable=SC2317
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

clients=$tree/targets/clients programs=$tree/tests/targets/clients/programs settings=$tree/tests/project/clients
export GOPROXY=off GOTOOLCHAIN=local

has() { # tool, pattern of its version
    if ! command -v "$1" >/dev/null; then
        skip "lint: $1 is not installed"
    elif [[ -n ${2:-} && ! $("$1" --version 2>&1) =~ (^|[\ v])$2 ]]; then
        skip "lint: the tree is checked with $1 $2, this is another version"
    else
        return 0
    fi
    return 1
}

# Runs a command on the copy of the files in this directory, and then again with a line added to one of them.
judge() { # file, line with a mistake, command...
    expect_none "lint: $language: $3 accepts the files" "$("${@:3}" 2>&1 || echo "status $?")"
    cp "$1" "$temporary/saved"
    printf '%s\n' "$2" >>"$1"
    expect_found "lint: $language: $3 finds a planted mistake" "${1##*/}" "$("${@:3}" 2>&1 || true)"
    cp "$temporary/saved" "$1"
}

lint_python() {
    cp -r "$clients"/{python/harrow_client,projects/python/*.py} "$programs"/{conformance,../mock}.py .
    ! has black 23 || judge client.py 'x=1' black --quiet --diff --line-length 120 .
    ! has pyflakes3 2.5 || judge client.py 'print(tmie)' pyflakes3 .
    ! has mypy 1.0 || judge client.py 'ok(node=1.5)' mypy --strict --no-error-summary .
}
fix_python() { black --quiet --line-length 120 "$clients" "$programs/.."; }

lint_go() {
    has go || return 0
    cp -r "$clients"/projects/go/* "$programs/conformance.go" . && cp -r "$clients/go" harrow
    judge client/main.go 'var  x = 1' gofmt -l .
    judge client/main.go 'func f() { log.Printf("%d", "") }' go vet ./... harrow
}
fix_go() { gofmt -w "$clients" "$programs"; }

run_checkstyle() { checkstyle -c "$settings/checkstyle.xml" "$@" 2>&1 | sed '/^Starting audit\|^Audit done\|^log4j/d'; }
lint_java() {
    cp "$clients"/{java/src/main/java/harrow,projects/java}/*.java "$programs"/*.java "$tree/.clang-format" .
    cp "$tree"/docs/examples/ledger/*.java .
    mkdir built && cp "$tree"/docs/examples/{kafka,ratis/src}/*.java built # these need Maven to compile
    ! has clang-format-22 || judge Client.java 'class  A {}' clang-format-22 --dry-run ./*.java built/*
    ! has checkstyle 8.36 || judge Client.java 'class lower {}' run_checkstyle ./*.java built/*
    ! has javac 25 || judge Client.java 'class A { List raw; }' javac -Xlint:all -Werror -d classes ./*.java
}
fix_java() { find "$clients" "$programs" "$tree/docs/examples" -name '*.java' -exec clang-format-22 -i {} +; }

# Debian's tools are too old for Node.js 26, so npm installs them. The project's package.json pins TypeScript.
install_typescript() {
    has node 26 && has npm || return 1
    cp "$clients"/projects/typescript/*.{ts,json} "$programs"/*.js "$settings/biome.json" .
    cp -r "$clients/typescript" harrow
    npm install --loglevel=error --prefer-offline --ignore-scripts --no-audit @biomejs/biome@2.6.13 >/dev/null ||
        { not_ok "lint: typescript: npm installs the tools" && return 1; }
    PATH=$PWD/node_modules/.bin:$PATH
}
run_biome() { biome check --error-on-warnings --colors=off "$@" 2>&1 | sed '/^Checked [0-9]* files/d'; }
check_javascript() { tsc --ignoreConfig --strict --checkJs --target esnext --module nodenext --types node "$@"; }
declare_types() { rm harrow/*.d.ts && check_javascript --declaration --emitDeclarationOnly harrow/*.js; }
lint_typescript() {
    install_typescript || return 0
    judge client.ts "ok('single')" run_biome
    judge client.ts 'serve({ read: () => 1 });' tsc
    judge conformance.js 'serve({ read: () => 1 });' check_javascript --noEmit ./*.js
    expect_none "lint: typescript: the library's types are right, and its .d.ts files have them ('fix' writes them)" \
        "$(declare_types 2>&1 && diff -r "$clients/typescript" harrow 2>&1 || echo "status $?")"
}
fix_typescript() {
    install_typescript || return 0
    run_biome --write
    declare_types
    cp ./*.ts "$clients/projects/typescript" && cp ./*.js "$programs" && cp harrow/* "$clients/typescript"
}

action=lint
[ "${1:-}" != fix ] || { action=fix && shift; }
[ $# -gt 0 ] || set -- python go java typescript
for language; do
    mkdir "$temporary/$language" && cd "$temporary/$language"
    "${action}_$language"
done
finish
