# Adds the programs that .ci/deps has unpacked to PATH, after the installed ones. Source it in the top folder.
# shellcheck shell=bash
unpacked=$PWD/build/unpacked
for folder in "$unpacked"/usr/{bin,sbin,lib/postgresql/*/bin}; do
    [[ ! -d $folder || :$PATH: == *":$folder:"* ]] || PATH+=:$folder
done
