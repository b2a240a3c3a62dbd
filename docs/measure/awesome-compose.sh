#!/usr/bin/env bash
# Counts the files of docker/awesome-compose that harrow loads as targets, for docs/results.md. Needs docker-compose 2
# or later. One small image stands in for all images, so nothing is downloaded. No service starts.
set -euo pipefail
clone=$(realpath -e "${1:?give a clone of awesome-compose}")
tree=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
cd "$work"

mkdir mocks image
for tool in docker podman skopeo; do install /dev/stdin mocks/$tool <<<$'#!/bin/sh\nexit 1'; done
export PATH=$work/mocks:$PATH XDG_CACHE_HOME=$work/cache HARROW_IMAGES=$work/images.tar DOCKER_HOST=unix://$work/none
mapfile -t files < <(find "$clone" -name '*compose.y*ml' | sort)

"$tree/docs/examples/make-image.sh" stand-in:1 /dev/stdout --config '{"Cmd": ["sh"]}' | tar -x -C image
for file in "${files[@]}"; do docker-compose -f "$file" config --images; done | sed '/:/!s/$/:latest/' >tags
jq --rawfile tags tags '.[0].RepoTags = ($tags | split("\n")[:-1] | unique)' image/manifest.json >manifest.json
mv manifest.json image
(cd image && tar -cf "$HARROW_IMAGES" -- *)

for file in "${files[@]}"; do
    if "$tree/build/harrow" draw --target "$file" --seed 1 >output 2>&1; then
        echo accepted
    else
        cat output >&2
        echo refused
    fi
done | sort | uniq -c
