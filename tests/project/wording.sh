#!/usr/bin/env bash
# Keeps unclear words, banners and a few bad habits out of the code and the docs. Each rule is also tried on planted
# violations, and on lines that it must accept. With arguments, only files whose paths start with one of them are read.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

# Words that the project does not use, as patterns, each with what to write instead. They are also found inside names.
replaced_words='
foreign|external|adapters?              third-party
virtual[ _-](time|host|kernel|clock)s?  simulated
luck                                    random
zoo                                     catalogue_id
putted                                  written
conjured                                fabricated
doors?                                  entry_point
tired?                                  throttle
restless                                busy_polling
naps?                                   short_sleep
go_on                                   resume, continue
taped|retold|retell|teller              a word for what the code does
'
# Names that belong to others: SQLite, shellcheck, ZooKeeper, and a key that 0.7.0 printed.
others_names="foreign_keys|external-sources|zoo[.]cfg|[\"\`]zoo[\"\`]"
# Elle calls a read external if it does not follow an access to the same key in its own transaction.
# Compose has the keys `external` and `external_links`.
external_terms='^(checkers/transactions/[^:]*|targets/compose/keys[.]lua):[0-9]+:.*external'

# Each rule takes file names and prints "file:line: ..." for each violation.
# shellcheck disable=SC2317
{
    words() {
        local pattern instead
        while IFS=$'\t' read -r pattern instead; do
            pattern="(^|[^a-z])($pattern)([^a-z]|\$)"
            grep -IEinH "$pattern" "$@" | sed -E "s/$others_names//g; \\,$external_terms,s/external//g" |
                grep -Ei "^[^:]+:[0-9]+(:.*)?$pattern" | sed "s/\$/  (write: $instead)/" || true
        done < <(sed -E '/^$/d; s/  +/\t/' <<<"$replaced_words")
    }
    tell_names() { grep -IEinH '(^|[^a-z_])(tell|told)_[a-z]|(^|[^a-z])tell\(' "$@"; }
    file_names() {
        printf '%s:\n' "$@" | grep -E '(^|[/_])(foreign|external|adapter|virtual|tell|retold|taped|usual)[/_.]'
    }
    banners() { grep -EnH '^[[:space:]]*(/\*|--|#) *([-=*#]{3,} +[^ ]|[-=*#]{8,}|.* [-=]{8,}( \*/)?$)' "$@"; }
    ignored_results() {
        local statement_start='^ *((if|for|while) \(.*\) |else |(case .*|default): )?(\(void\) ?)?'
        grep -EnH "$statement_start"'(fwrite|ptrace)\(.*(\);|,)( */\*.*)?$' "$@"
    }
    # Code asks what a world can do (base/cluster/cluster.h), so that a new world is one row of a table.
    world_names() {
        grep -EnH '(cmp|equal)\((.*[^-])?world|world[a-z_]*(\(\))? *[=~]= *"|world[a-z_]*\[0\] *[=!]= *'\' "$@" |
            grep -v '^base/cluster/cluster\.c:'
    }
    # Code asks what a target can do (targets/target.h). Only the cluster picks a driver.
    target_kinds() {
        grep -EnH '\bDRIVER_[A-Z]|target(_of\(.*\))?->(protocol|driver)\b' "$@" |
            grep -Ev '^harness/worlds/cluster/(cluster_world\.c|bundled\.c)'
    }
    small_arrays() {
        grep -EnH '\[[^]]*\bMEMBERS_MAX\b' "$@"
    }
}

prefixes=$(IFS='|' && echo "$*")
mapfile -t all < <(tree_files | grep -E "^($prefixes)" |
    grep -Ev '^tests/(corpus|inputs|samples)/|^tests/project/wording\.sh$|\.svg$' | sort)

check() { # rule, what holds, pattern of the files that it applies to
    local files
    mapfile -t files < <(printf '%s\n' "${all[@]}" | grep -E "$3" || true)
    expect_none "wording: $2 (${#files[@]} files)" "$("$1" /dev/null "${files[@]}" || true)"
}
check words "no replaced words" .
check tell_names "functions describe, report or print; they do not tell" .
check file_names "no replaced words in the names of files" .
check banners "no banners" '\.([ch]|def|lua|sh|bash|awk|css|js|yml)$|^\.ci/|^Makefile$'
check ignored_results "no result of fwrite or ptrace is ignored" '\.[ch]$'
check world_names "only base/cluster/cluster.c compares the name of a world" \
    '^(base|checkers|harness|history|nemesis|reports|targets)/.*\.([ch]|lua)$'
check target_kinds "nothing outside targets/ asks for the kind of a target" '^(harness|nemesis|reports)/.*\.[ch]$'
check small_arrays "an array by node holds NODES_MAX (base/cluster/cluster.h)" '\.[ch]$'

cd "$temporary"
try() { # rule, file, line
    mkdir -p "$(dirname "$2")"
    printf '%s\n' "$3" >"$2"
    "$1" "$2" || true
}
rejects() { expect_found "wording: $1 rejects $2: $3" "^$2:" "$(try "$@")"; }
accepts() { expect_none "wording: $1 accepts $2: $3" "$(try "$@")"; }

for word in Foreign external adapters 'virtual time' luck zoo putted conjured door tire restless NAP go_on taped; do
    rejects words a.md "${word}_ns"
done
rejects words a.c 'sql("PRAGMA foreign_keys=ON"); /* of a foreign target */'
rejects words checkers/transactions/a.c '/* an external read by an adapter */'
accepts words checkers/transactions/a.c '/* an external read */'
accepts words a.c 'sql("PRAGMA foreign_keys=ON"); /* the entire snapshot of ZooKeeper: zoo.cfg, "zoo" */'
rejects tell_names a.c 'tell_cycle(c);'
rejects tell_names a.c 'finding_tell(f);'
rejects tell_names a.lua 'local told_ns'
accepts tell_names a.c 'ftell(f); /* tells the caller */'
rejects file_names history/retold.c ''
rejects file_names targets/foreign/http.c ''
accepts file_names history/formats/jsonl_fast_path.c ''
rejects banners a.c '/* --- waiting --- */'
rejects banners a.c '/* waiting ---------------- */'
rejects banners a.lua '-- --- waiting ---'
rejects banners a.sh '    # === waiting ==='
accepts banners a.lua '--- Returns a --flag.'
rejects ignored_results a.c '    fwrite(data, 1, size, f);'
rejects ignored_results a.c '    if (stopped(t)) ptrace(PTRACE_CONT, tid, NULL, 0); /* why */'
rejects ignored_results a.c '    (void)ptrace(PTRACE_CONT, tid,'
accepts ignored_results a.c '    if (ptrace(PTRACE_CONT, tid, NULL, 0)) fail(t);'
accepts ignored_results a.c '    if (f) return fwrite(data, 1, size, f) == sizeof(x);'
rejects target_kinds a.c 'if (t->driver == DRIVER_NODE_PROGRAM)'
rejects target_kinds a.c 'if (!o->target->protocol)'
accepts target_kinds a.c 'if (r->target->routed)'
rejects small_arrays a.c 'uint32_t cut[MEMBERS_MAX];'
accepts small_arrays a.c 'uint32_t cut[NODES_MAX];'
rejects world_names a.c 'if (strcmp(o->world, "sim") == 0)'
rejects world_names a.c 'if (strcmp(world, "sim") == 0)'
rejects world_names a.lua 'if run.world ~= "local" then'
accepts world_names base/cluster/cluster.c 'if (strcmp(world, "sim") == 0)'
accepts world_names a.c 'if (strcmp(flag, "--world") == 0)'
finish
