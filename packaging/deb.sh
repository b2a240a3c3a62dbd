#!/usr/bin/env bash
# Builds the Debian packages in FOLDER/deb from the source archive in FOLDER. Debian requires a maintainer with an
# address. That is whoever builds them: DEBFULLNAME and DEBEMAIL, or else the user's account on this machine.
#
#     packaging/deb.sh VERSION FOLDER
set -euo pipefail

user=$(id -un 2>/dev/null || true)
maintainer="${DEBFULLNAME:-$user} <${DEBEMAIL:-$user@localhost}>"

rm -rf "$2/deb"
mkdir "$2/deb"
tar -xzf "$2/harrow-$1.tar.gz" -C "$2/deb"
(
    cd "$2/deb/harrow-$1"
    cp -r packaging/debian .
    control=$(<debian/control)
    printf '%s\n' "${control/@MAINTAINER@/"$maintainer"}" >debian/control
    printf 'harrow (%s) unstable; urgency=medium\n\n  * Built from the source archive.\n\n -- %s  %s\n' \
        "$1" "$maintainer" "$(date -R)" >debian/changelog
    MAKEFLAGS='' dpkg-buildpackage --build=binary --no-sign
)
ls "$2"/deb/*.deb
