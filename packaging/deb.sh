#!/usr/bin/env bash
# Builds the Debian packages in FOLDER/deb from the source archive in FOLDER.
#
#     packaging/deb.sh VERSION FOLDER
set -euo pipefail

rm -rf "$2/deb"
mkdir "$2/deb"
tar -xzf "$2/harrow-$1.tar.gz" -C "$2/deb"
(
    cd "$2/deb/harrow-$1"
    cp -r packaging/debian .
    printf 'harrow (%s) unstable; urgency=medium\n\n  * Built from the source archive.\n\n -- %s  %s\n' \
        "$1" "$(sed -n 's/^Maintainer: //p' debian/control)" "$(date -R)" >debian/changelog
    MAKEFLAGS='' dpkg-buildpackage --build=binary --no-sign
)
ls "$2"/deb/*.deb
