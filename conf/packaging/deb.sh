#!/bin/sh
# Makes a Debian package of an installed tree, with dpkg-deb and nothing else:
#
#   make package
#
# usage: deb.sh TREE VERSION GOARCH DIRECTORY
set -eu
[ $# -eq 4 ] || { sed -n '2,6p' "$0" >&2; exit 64; }
tree=$1 version=$2 arch=$3 out=$4
case $arch in # where Debian's name differs from Go's
386) arch=i386 ;;
arm) arch=armhf ;;
ppc64le) arch=ppc64el ;;
esac
here=$(dirname "$0")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -a "$tree/." "$work/"
"$here/complete.sh" "$work"
# As a conffile, an edited systole.conf would stop each upgrade that changes a comment in it. postinst copies this sample instead.
install -d "$work/usr/share/systole"
mv "$work/etc/systole/systole.conf" "$work/usr/share/systole/"
install -D -m 755 "$here/crmsh-generator" "$work/lib/systemd/system-generators/systole-crmsh"
install -D -m 644 "$here/lintian-overrides" "$work/usr/share/lintian/overrides/systole"
install -m 644 "$here/copyright" "$work/usr/share/doc/systole/"

# The project has no mail address. Whoever distributes the package can set MAINTAINER='Name <address>'.
maintainer=${MAINTAINER:-Systole <>}
changed=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct 2>/dev/null || date +%s)}
case $version in
*-*) changelog=changelog.Debian.gz ;;
*) changelog=changelog.gz ;;
esac
gzip -9n >"$work/usr/share/doc/systole/$changelog" <<CHANGELOG
systole ($version) unstable; urgency=medium

  * The changes are listed in /usr/share/doc/systole/CHANGELOG.md.

 -- $maintainer  $(date -uR -d "@$changed")
CHANGELOG

install -d "$work/DEBIAN"
(cd "$work" && find lib usr -type f -print0 | sort -z | xargs -0 md5sum) >"$work/DEBIAN/md5sums"
(cd "$work" && find etc -type f | sort | sed 's,^,/,') >"$work/DEBIAN/conffiles"

# Every name that other packages may have too, and where theirs goes.
files=$(cd "$work" && find usr/sbin usr/lib/pacemaker usr/share/pacemaker usr/share/man/man8 usr/share/bash-completion/completions/crm \
	! -type d ! -name 'systole*' | sort | sed -E 's,.*,/& /&.distrib,; s,(/[^ ]*/)crm(\.8\.gz)? .*,\1crm\2 \1crmsh\2,')
for script in preinst postinst prerm postrm; do
	sed -e "/^@REFUSE_OLD@/{r $here/refuse-old" -e 'd}' "$here/$script" | sed "s/@OLDEST@/$(cat "$here/../release/OLDEST")/g" |
		awk -v files="$files" '$0 == "@FILES@" { $0 = files } { print }' >"$work/DEBIAN/$script"
	chmod 755 "$work/DEBIAN/$script"
done
install -m 644 "$here/triggers" "$work/DEBIAN/"
cat >"$work/DEBIAN/control" <<CONTROL
Package: systole
Version: $version
Architecture: $arch
Maintainer: $maintainer
Section: admin
Priority: optional
Depends: passwd
Recommends: resource-agents, fence-agents
Provides: pacemaker (= 2.1.5), pacemaker-cli-utils (= 2.1.5)
Installed-Size: $(du -sk "$work" | cut -f1)
Description: Linux-HA cluster resource manager
 Systole is a high availability cluster manager. It starts services in order,
 monitors them, and fails them over to another node. It reads and writes the
 CIB of Heartbeat and Pacemaker, and provides tools with the same names, so
 crmsh and pcs work with it. If other packages have installed programs with
 those names, this package diverts them.
CONTROL
chmod -R u+w,go=rX "$work" # whatever the umask was
mkdir -p "$out"
dpkg-deb --root-owner-group --build "$work" "$out/systole_${version}_$arch.deb"
