#!/bin/bash
# repack PACKAGE makes /root/PACKAGE.deb from an installed package, so that a machine can upgrade it without a mirror.
set -euo pipefail
tree=$(mktemp -d)
dpkg --listfiles "$1" | sed -n 's,^/,,p' | grep -vxE 'lib|bin|sbin' | tar -C / --no-recursion -T - -c | tar -C "$tree" -x
mkdir -m 755 "$tree/DEBIAN"
for file in /var/lib/dpkg/info/"$1".*; do
	cp "$file" "$tree/DEBIAN/${file##*.}"
done
rm "$tree/DEBIAN/list"
dpkg --status "$1" | grep -E '^(Package|Version|Architecture|Maintainer|Depends|Provides|Description):' >"$tree/DEBIAN/control"
dpkg-deb -Znone --build "$tree" "/root/$1.deb"
rm -r "$tree"
