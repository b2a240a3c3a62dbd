#!/usr/bin/env bash
# Shipped targets run in images that have neither Python nor Debian's paths.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "shipped targets in images" 'local|programs' || finish
export XDG_CACHE_HOME=$PWD/cache
make_image() { "$tree/docs/examples/make-image.sh" "$1" "$1.tar" "${@:2}"; }
go() { rm -rf store && run run s.lua --target "$1:image=$1.tar" --seed 1 --no-report; }
cat >s.lua <<'END'
return {
  nodes = 2, time = 2, min_ops = 1, workload = register { rate = 10, clients = 1 },
  nemesis = every { min = 1, max = 1, times = 1, duration = 0.5, fault = process.terminate(1) },
}
END

# In place of Java and MariaDB, a script prints how it was started.
printf '#!/bin/sh\necho "started with $*"\necho "WSREP: Recovered position: id:7" >&2\n' >mock
chmod +x mock
make_image zookeeper --copy mock:/usr/bin/java --copy mock:/apache/bin/zkServer.sh \
    --copy mock:/apache/lib/zookeeper-3.9.2.jar --config '{"Env": ["PATH=/usr/bin:/apache/bin"]}'
go zookeeper
expect_says "zookeeper takes the jars of the image" "$(cat store/*/n*/log)" ' -cp /apache/lib/\*:'
make_image mariadb --copy mock:/usr/bin/mariadbd --copy mock:/usr/bin/mariadb-install-db --copy mock:/usr/bin/rsync
go mariadb
expect_says "mariadb finds Galera's position without Python" "$(cat store/*/n*/log)" ' --wsrep-start-position=id:7$'

can postgres postgres || finish
server=$(command -v postgres || printf '%s\n' /usr/lib/postgresql/*/bin/postgres | tail -n 1)
home=$(dirname "$(dirname "$(realpath "$server")")")
version=${home##*/}
files=(--copy "$home/../../../share/postgresql/$version:/opt/share/postgresql/$version" --copy /usr/share/zoneinfo/UTC)
files+=(--programs locale)
for file in bin/{postgres,initdb} lib/{plpgsql,dict_snowball,libpqwalreceiver}.so; do
    files+=(--copy "$home/$file:/opt/lib/postgresql/$version/$file")
done
make_image postgres "${files[@]}" --config "{\"Env\": [\"PATH=/usr/bin:/opt/lib/postgresql/$version/bin\"]}"
go postgres
expect_status "postgres runs in an image" 0
expect_says "and stops cleanly, although it has a client" "$(cat store/*/n1/log)" 'database system is shut down'
finish
