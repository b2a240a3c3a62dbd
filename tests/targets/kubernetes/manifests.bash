# An image with BusyBox for the pods of these tests. Scripts stand in for the programs that fetch images.
# shellcheck shell=bash disable=SC2154 # lib.sh sets tree and unpacked
mkdir mocks tools
for tool in docker docker-compose podman skopeo; do install /dev/stdin mocks/$tool <<<$'#!/bin/sh\nexit 1'; done
export PATH=$PWD/mocks:$PATH XDG_CACHE_HOME=$PWD/cache HARROW_IMAGES=$PWD/app.tar

cp "$(PATH=$unpacked/usr/bin:$PATH command -v busybox)" tools # an installed one may need libraries
for name in cat grep hostname httpd id ls mkdir sleep sort sync timeout wc wget; do ln -s busybox "tools/$name"; done
"$tree/docs/examples/make-image.sh" app:latest app.tar --programs tools/busybox --copy tools:/usr/bin --folder /srv \
    --config '{"Entrypoint": ["sh", "-c"], "Cmd": ["echo default; sleep 999"], "Env": ["KEPT=image"]}'
