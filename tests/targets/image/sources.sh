#!/usr/bin/env bash
# Images by name come from archives, engines, the cache or skopeo, and archives may have several platforms
# (docs/reference/applications.md#container-images). The engines and skopeo are mocks.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
export XDG_CACHE_HOME=$PWD/cache PATH=$PWD/mock:$PATH
unset HARROW_IMAGES

# An engine has the image in ENGINE.tar, and the registry that in skopeo.tar.
mkdir mock archives
cat >mock/docker <<'END'
#!/bin/sh -e
image=${0%/mock/*}/${0##*/}.tar
echo "${0##*/} $*" >>"${0%/*}/calls"
test -f "$image"
case $1 in
image) echo "sha256:$(sha256sum <"$image" | cut -d' ' -f1)" ;;
save) cp "$image" "$3" ;;
copy) mkdir pulled && tar -C pulled -xf "$image" ;;
esac
END
chmod +x mock/docker
cp mock/docker mock/podman
cp mock/docker mock/skopeo

make_image() { "$tree/docs/examples/make-image.sh" "$1" "$2" --config "{\"Cmd\": [\"$3\"]}"; }
takes() { # what, image, its command, a pattern for the messages
    rm -f new.lua && : >mock/calls
    run target new new --image "$2"
    expect_says "$1" "$(grep -s 'args = ' new.lua || true) ${err//$'\n'/ }" "\"$3\" .*${4:-}"
}

expect_refused "a name that is nowhere" 'neither Docker nor Podman has it.*HARROW_IMAGES' target new new --image app:1
make_image app:1 skopeo.tar pulled
takes "a name goes to skopeo" app:1 pulled 'comes from its registry'
expect_says "as it is" "$(<mock/calls)" '^skopeo copy .* docker://app:1 '
takes "and then comes from the cache" app:1 pulled "comes from harrow's cache"
for engine in podman docker; do
    make_image app:1 $engine.tar $engine
    takes "$engine goes before that" app:1 $engine "comes from $engine"
done
takes "the same build again" app:1 docker
expect_none "is not saved again" "$(grep save mock/calls || true)"
make_image app:1 docker.tar rebuilt
takes "a new build is noticed" app:1 rebuilt
mkdir app
takes "a folder of sources is not taken for the image" app rebuilt

make_image other:1 archives/a.tar other
make_image localhost/app:1 archives/b.tar first
gzip archives/a.tar
HARROW_IMAGES=archives takes "a folder of archives goes first" app:1 first 'comes from archives/b.tar'
expect_none "and no tool runs" "$(<mock/calls)"
make_image app:1 archives/b.tar again
HARROW_IMAGES=archives/a.tar.gz:archives/b.tar takes "a changed archive is noticed" hub.test/library/app:1 again
HARROW_IMAGES=gone.tar expect_refused "a missing archive" 'gone.tar in HARROW_IMAGES: No such' target new x --image app

make_image one.test/db:1 one.tar one
make_image two.test/db:1 two.tar two
make_image db:1 plain.tar plain
guess="assumed that the image db:1 is the archive's one.test/db:1"
HARROW_IMAGES=one.tar takes "a name that lacks only the registry is taken with a warning" db:1 one "$guess"
mkdir away && mv docker.tar podman.tar away
takes "which the cache repeats" db:1 one "$guess"
mv away/* .
HARROW_IMAGES=one.tar:two.tar expect_refused "two registries are ambiguous" 'both one.test/db:1 and two.test/db:1' \
    target new x --image db:1
HARROW_IMAGES=one.tar:two.tar:plain.tar takes "the same name in a later archive goes first" db:1 plain 'plain.tar$'
if can "the warning in a result" 'local|programs'; then
    "$tree/docs/examples/make-image.sh" one.test/db:1 one.tar --programs sleep
    echo 'return { doc = "idle", services = { db = { image = "db:1", command = { "sleep", "99" } } } }' >db.lua
    echo 'return { time = 1 }' >idle.lua
    HARROW_IMAGES=one.tar run run idle.lua --target ./db.lua --seed 1 --no-report --json
    expect_says "the result has the note" "$(jq -r '.notes[] | "\(.id) \(.text)"' out.txt)" \
        "^target/guessed-image .*$guess"
fi

python3 - <<'END'
import hashlib, json, pathlib, platform, shutil
own = platform.machine().replace("x86_64", "amd64").replace("aarch64", "arm64")

def write(path, value):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_text(json.dumps(value))

def blob(folder, value):
    digest = hashlib.sha256(json.dumps(value).encode()).hexdigest()
    write(f"{folder}/{digest}", value)
    return {"digest": "sha256:" + digest}

def manifest(folder, command, architecture=own):
    return {"config": blob(folder, {"architecture": architecture, "config": {"Cmd": [command]}}), "layers": []}

def save(file, images, oci=True, docker=True):  # as containerd does: Docker's list has only the first platform
    blobs, index, listed = file + "/blobs/sha256", [], []
    for name, variants in images.items():
        made = [manifest(blobs, *variant) for variant in variants]
        below = [{**blob(blobs, m), "platform": {"architecture": v[1]}} for m, v in zip(made, variants)]
        names = {"io.containerd.image.name": "hub.test/library/" + name, "org.opencontainers.image.ref.name": "1"}
        index.append({**blob(blobs, {"manifests": below}), "annotations": names})
        listed.append({"Config": "blobs/sha256/" + made[0]["config"]["digest"][7:], "RepoTags": [name], "Layers": []})
    if oci: write(file + "/index.json", {"manifests": index})
    if docker: write(file + "/manifest.json", listed)
    shutil.make_archive(file, "tar", file)

save("elsewhere", {"a:1": [("other", "s390x"), ("native", own)]})
save("variants", {"a:1": [("plain", own), ("tuned", own)]}, docker=False)
two = {"a:1": [("one", own)], "b:latest": [("two", own)]}
save("classic", two, oci=False)
save("oci", two, docker=False)
write("docker-dir/manifest.json", manifest("docker-dir", "folder"))
END
takes "an image that was saved on another architecture" elsewhere.tar native
takes "the first variant counts" variants.tar plain
takes "Podman's format docker-dir" docker-dir folder
for file in classic.tar oci.tar; do
    HARROW_IMAGES=$file takes "$file holds one image" a:1 one
    HARROW_IMAGES=$file takes "and another" b two
done
HARROW_IMAGES=oci.tar takes "an image of another registry is another image" other.test/a:1 rebuilt
finish
