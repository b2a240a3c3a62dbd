#!/usr/bin/env bash
# Checks the layers of docs/internals/architecture.md: includes point to lower layers only and never in circles, private
# headers stay in their directory, and protocol code sees nothing but base/ and its own interface. The last part plants
# each violation in a temporary tree and checks that it is found.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

# Each directory, and those that it may include.
layers='
base
history   base
checkers  history base
targets   base
nemesis   base
reports   history checkers base
harness   base history checkers nemesis targets reports
tests     base history checkers nemesis targets reports harness
'
# Each directory whose folders have an order, and those folders. A folder may include only those after it, and of the
# files at the top of the directory only the public header (run.h for harness/run) and tables (*.def).
declare -A ordered=(
    [harness]='cli search replay run script worlds kernel coverage'
    [harness/run]='store facts recovery drive result judge'
    [harness/kernel]='network files scheduling tracing core tcp'
)
protocol_libc='assert.h stdbool.h stddef.h stdint.h string.h'
# Offered by base/ but not to protocols: whatever allocates.
protocol_forbidden='x?(malloc|calloc|realloc)|free|xstrdup|xformat|arena_[a-z]+|buffer_[a-z]+|map64_put|heap_push'
# Invariants run in the simulator only, beside the replicas: these files may allocate and, as mutants.c, know the store.
observers='targets/protocols/([a-z]+/)?([a-z]+_)?invariants[.][ch]'

# Prints each quoted include in the tree $1 as "file line target", where target is resolved as the compiler does:
# first beside the file, then from the top. What is in neither place keeps a leading "?".
quoted_includes() {
    (cd "$1" && find . -path ./build -prune -o -name '*.[ch]' -print | sed 's|^\./||' | sort |
        xargs -r grep -En '^[[:space:]]*#[[:space:]]*include[[:space:]]*"' /dev/null |
        sed -E 's/^([^:]+):([0-9]+):[^"]*"([^"]+)".*/\1 \2 \3/' |
        while read -r file line target; do
            if [ -f "$(dirname "$file")/$target" ]; then
                target=$(realpath --relative-to=. "$(dirname "$file")/$target")
            elif [ ! -f "$target" ]; then
                target="?$target"
            fi
            echo "$file $line $target"
        done)
}

# The checks below read the output of quoted_includes and print one line per violation.

unknown_files() {
    awk '$3 ~ /^\?/ {print $1 ":" $2 ": includes \"" substr($3, 2) "\", which is not in the tree"}'
}

upward_includes() {
    awk -v layers="$layers" '
        BEGIN {
            lines = split(layers, line, "\n")
            for (i = 1; i <= lines; i++) {
                count = split(line[i], word, " ")
                for (j = 1; j <= count; j++) allowed[word[1], word[j]] = 1
                if (count) known[word[1]] = 1
            }
        }
        $3 ~ /^\?/ {next}
        {
            from = $1; sub("/.*", "", from)
            to = $3; sub("/.*", "", to)
            if (!(from in known)) print $1 ": is in no directory of the layers"
            else if (!((from, to) in allowed)) print $1 ":" $2 ": " from "/ may not include " $3
        }'
}

# For awk: sets `rank`, and defines folder_of, which is "" for a file at the top of the directory or outside it.
folder_ranks='
    BEGIN {for (i = split(folders, folder, " "); i; i--) rank[folder[i]] = i}
    function folder_of(path, part) {
        return index(path, top "/") == 1 && split(substr(path, length(top) + 2), part, "/") > 1 ? part[1] : ""
    }'

upward_includes_in() { # an ordered directory
    awk -v top="$1" -v folders="${ordered[$1]}" -v public="$1/${1##*/}.h" "$folder_ranks"'
        (from = folder_of($1)) != "" || (top == "harness" && $1 ~ /^harness\//) {
            is_shared = folder_of($3) == "" && ($3 == public || $3 ~ /\.def$/)
            if (!rank[from]) print $1 ": is in none of the folders of " top "/"
            else if (index($3, top "/") == 1 && !is_shared && rank[folder_of($3)] < rank[from])
                print $1 ":" $2 ": " top "/" from "/ may not include " $3
        }'
}

# Every part of the kernel sees kernel.h, which declares functions of all parts. So this reads the sources in the tree
# $1, and finds each function that is defined above a part which calls or declares it.
# shellcheck disable=SC2016
upward_calls_in_kernel() {
    (cd "$1" && find harness/kernel -name '*.[ch]' | sort |
        xargs awk -v top=harness/kernel -v folders="${ordered[harness/kernel]}" "$folder_ranks"'
            {
                defines = FILENAME ~ /\.c$/ && /^[a-z]/ && !/^static/ && !/;$/
                for (rest = $0; match(rest, /[a-z_0-9]+\(/); rest = substr(rest, RSTART + RLENGTH)) {
                    name = substr(rest, RSTART, RLENGTH - 1)
                    if (defines) home[name] = FILENAME
                    else if (/^static/) is_static[FILENAME, name] = 1
                    else used[FILENAME, name] = FNR
                    defines = 0
                }
            }
            END {
                for (use in used) {
                    split(use, key, SUBSEP)
                    if (!(key[2] in home) || use in is_static) continue
                    if (rank[folder_of(home[key[2]])] + 0 < rank[folder_of(key[1])] + 0)
                        print key[1] ":" used[use] ": may not call " key[2] " of " home[key[2]]
                }
            }')
}

# A header named internal.h or *_internal.h is private to its directory and those below; tests may include it, too.
private_includes() {
    awk '
        $3 ~ /[_\/]internal\.h$/ && $1 !~ /^tests\// {
            from = $1; sub("/[^/]*$", "", from)
            to = $3; sub("/[^/]*$", "", to)
            if (index(from "/", to "/") != 1) print $1 ":" $2 ": includes the private header " $3
        }'
}

# Circles of files, and circles of directories that do not contain one another.
circles() {
    local includes
    includes=$(cat)
    {
        awk '$3 !~ /^\?/ {print $1, $3}' <<<"$includes" | tsort 2>&1 >/dev/null || true
        awk '
            $3 !~ /^\?/ && $1 !~ /^tests\// {
                from = $1; sub("/[^/]*$", "/", from)
                to = $3; sub("/[^/]*$", "/", to)
                if (index(from, to) != 1 && index(to, from) != 1) print from, to
            }' <<<"$includes" | tsort 2>&1 >/dev/null || true
    } | sed -n 's/^tsort: /in a circle: /p' | grep -v 'input contains a loop' || true
}

# What protocol code in the tree $1 includes or calls, but may not. Takes the includes from standard input.
protocol_reach() {
    local folder=targets/protocols
    awk -v folder="$folder/" -v observers="$observers" '
        index($1, folder) == 1 && $3 !~ /^\?/ && !($1 ~ "^(" observers "|.*/(rules|mutants)[.]c)$" &&
            $3 == "targets/kv/kv.h") {
            own = $1; sub("/[^/]*$", "/", own)
            if (index($3, "base/") != 1 && index($3, own) != 1 && $3 !~ ("^" folder "[^/]*$"))
                print $1 ":" $2 ": protocol code may not include " $3
        }'
    [ -d "$1/$folder" ] || return 0
    { grep -rEn '^[[:space:]]*#[[:space:]]*include[[:space:]]*<' "$1/$folder" || true; } |
        sed -E 's|^.*/(targets/protocols/[^:]+):([0-9]+):[^<]*<([^>]+)>.*|\1 \2 \3|' |
        awk -v libc="$protocol_libc" -v observers="^$observers$" '
            BEGIN {split(libc, header, " "); for (i in header) allowed[header[i]] = 1}
            $1 ~ observers && $3 ~ /^std(io|lib)\.h$/ {next}
            !($3 in allowed) {print $1 ":" $2 ": protocol code may not include <" $3 ">"}'
    { grep -rEn --include='*.[ch]' "(^|[^A-Za-z0-9_])($protocol_forbidden)\(" "$1/$folder" || true; } |
        grep -Ev "(^|/)$observers:" |
        sed -E 's|^.*/(targets/protocols/[^:]+:[0-9]+):.*|\1: protocol code may not allocate|'
}

# Code that runs in the simulator takes the time from the simulator only.
simulated_clocks() {
    awk -v simulated='^(base/|harness/worlds/sim/|nemesis/[^/]*$|targets/(kv|wal|protocols)/)' '
        $3 == "base/clock.h" && $1 != "base/clock.c" && $1 ~ simulated {
            print $1 ":" $2 ": runs in the simulator and may not include " $3
        }'
}

# The judge reads only facts. Since includes point down, it could reach the runner only through harness/run/.
judge_reach() {
    awk '$1 ~ /^harness\/run\/judge\// && $3 !~ /^harness\/run\/judge\// && $3 ~ /^(harness\/run|targets)\// {
        print $1 ":" $2 ": the judge reads only facts and may not include " $3
    }'
}

includes=$(quoted_includes .)
expect_none "layers: quoted includes name files of the tree" "$(unknown_files <<<"$includes")"
expect_none "layers: includes point to lower layers" "$(upward_includes <<<"$includes")"
for directory in "${!ordered[@]}"; do
    expect_none "layers: includes point down in $directory/" "$(upward_includes_in "$directory" <<<"$includes")"
done
expect_none "layers: calls point down in harness/kernel/" "$(upward_calls_in_kernel .)"
expect_none "layers: private headers stay in their directory" "$(private_includes <<<"$includes")"
expect_none "layers: no includes in circles" "$(circles <<<"$includes")"
expect_none "layers: protocols see base/ and what is common to all of them" "$(protocol_reach . <<<"$includes")"
expect_none "layers: simulated code reads no clock" "$(simulated_clocks <<<"$includes")"
expect_none "layers: the judge sees neither the runner nor the target" "$(judge_reach <<<"$includes")"

plant() { # file, text
    mkdir -p "$temporary/$(dirname "$1")"
    printf '%b\n' "$2" >"$temporary/$1"
}
plant base/base.h '#include "history/history.h"'
plant history/history.h '#include "base/base.h"'
plant history/history_internal.h ''
plant checkers/search.c '#include "history/history_internal.h"\n#include "nowhere.h"'
plant nemesis/a.h '  #  include "b.h"'
plant nemesis/b.h '#include "nemesis/a.h"'
plant targets/kv/kv.h '#include "targets/wal/wal.h"'
plant targets/wal/wal.h '#include "targets/kv/kv_types.h"'
plant targets/kv/kv_types.h ''
plant targets/protocols/protocol.h '#include "base/base.h"'
plant targets/protocols/raft/raft.c '#include "targets/protocols/protocol.h"\n#include <time.h>\n#include <string.h>'
plant targets/protocols/paxos/paxos.c '#include "targets/kv/kv.h"\nvoid *p = malloc(1);'
plant targets/protocols/raft/invariants.c '#include <stdlib.h>\nvoid *p = malloc(1);\n#include <time.h>'
plant base/clock.h ''
plant nemesis/disk.c '#include "base/clock.h"'
plant nemesis/switch/wait.c '#include "base/clock.h"'
plant harness/run/run.h '#include "harness/script/script.h"'
plant harness/script/script.h '#include "base/base.h"'
plant harness/kernel/tcp.c '#include "harness/run/run.h"'
plant harness/kernel/internal.h ''
plant harness/kernel/files/files.h '#include "harness/kernel/internal.h"'
plant harness/kernel/files/io.c 'void file_read(void) {\n    thread_stop();\n}'
plant harness/kernel/tracing/tracer.c '#include "harness/kernel/files/files.h"\nvoid thread_stop() {\n    file_read();'
plant harness/attic/old.c '#include "base/base.h"'
plant harness/run/judge/judge.h '#include "harness/run/run.h"'
plant harness/run/internal.h ''
plant harness/run/recovery/recovery.h '#include "harness/run/internal.h"'
plant harness/run/drive/loop.c '#include "harness/run/recovery/recovery.h"'
plant attic/old.c '#include "base/base.h"'

includes=$(quoted_includes "$temporary")
expect_found "layers finds an include that is not in the tree" '^checkers/search.c:2: .*nowhere.h' \
    "$(unknown_files <<<"$includes")"
expect_found "layers finds an include that points up" '^base/base.h:1: ' "$(upward_includes <<<"$includes")"
expect_found "layers finds a file outside the layers" '^attic/old.c: ' "$(upward_includes <<<"$includes")"
findings=$(upward_includes_in harness <<<"$includes")
expect_found "layers finds an include that points up in harness/" '^harness/kernel/tcp.c:1: ' "$findings"
expect_found "layers finds a new folder in harness/" '^harness/attic/old.c: ' "$findings"
expect_none "layers allows includes that point down in harness/" "$(grep '^harness/run' <<<"$findings" || true)"
findings=$(upward_includes_in harness/run <<<"$includes")
expect_found "layers finds an include that points up in harness/run/" '^harness/run/drive/loop.c:1: ' "$findings"
expect_found "layers finds an include of the top of harness/run/" '^harness/run/recovery/recovery.h:1: ' "$findings"
findings=$(upward_includes_in harness/kernel <<<"$includes")
expect_found "layers finds an include that points up in the kernel" '^harness/kernel/tracing/tracer.c:1: ' "$findings"
expect_found "layers finds an include of the top of the kernel" '^harness/kernel/files/files.h:1: ' "$findings"
findings=$(upward_calls_in_kernel "$temporary")
expect_found "layers finds a call that points up in the kernel" '^harness/kernel/tracing/tracer.c:3: ' "$findings"
expect_none "layers allows calls that point down in the kernel" "$(grep thread_stop <<<"$findings" || true)"
expect_found "layers finds an include of a private header" '^checkers/search.c:1: ' "$(private_includes <<<"$includes")"
expect_found "layers finds a circle of files" 'circle: nemesis/[ab].h' "$(circles <<<"$includes")"
expect_found "layers finds a circle of folders" 'circle: targets/(kv|wal)/' "$(circles <<<"$includes")"
expect_found "layers finds a clock in the simulator" '^nemesis/disk.c:1: ' "$(simulated_clocks <<<"$includes")"
expect_none "layers allows the clock where time is real" "$(simulated_clocks <<<"$includes" | grep switch || true)"
expect_found "layers finds a judge that sees the runner" '^harness/run/judge/judge.h:1: ' \
    "$(judge_reach <<<"$includes")"
findings=$(protocol_reach "$temporary" <<<"$includes")
expect_found "layers finds a protocol that reads the time" '^targets/protocols/raft/raft.c:2: .*<time.h>' "$findings"
expect_found "layers finds a protocol that includes the store" '^targets/protocols/paxos/paxos.c:1: ' "$findings"
expect_found "layers finds a protocol that allocates" '^targets/protocols/paxos/paxos.c:2: .*allocate' "$findings"
expect_found "layers finds an invariant that reads the time" '^targets/protocols/raft/invariants.c:3: ' "$findings"
expect_none "layers lets invariants allocate" "$(grep 'invariants.c:[12]:' <<<"$findings" || true)"
expect_none "layers reports no code that follows the rules" \
    "$(grep -E 'protocol.h:|raft.c:[13]|kv_types' <<<"$findings" || true)"
finish
