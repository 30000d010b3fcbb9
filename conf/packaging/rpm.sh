#!/bin/sh
# Makes an RPM package of an installed tree, with rpmbuild:
#
#   make rpm
#
# usage: rpm.sh TREE VERSION GOARCH DIRECTORY
set -eu
[ $# -eq 4 ] || { sed -n '2,6p' "$0" >&2; exit 64; }
tree=$1 version=$2 arch=$3 out=$(cd "$4" && pwd)
case $arch in # where RPM's name differs from Go's
amd64) arch=x86_64 ;;
arm64) arch=aarch64 ;;
386) arch=i686 ;;
arm) arch=armv7hl ;;
esac
here=$(dirname "$0")
command -v rpmbuild >/dev/null || { echo 'rpm.sh: rpmbuild is not installed: apt-get install rpm, or dnf install rpm-build' >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tree"
cp -a "$tree/." "$work/tree/"
"$here/complete.sh" "$work/tree"
mkdir -p "$work/tree/usr/lib/systemd" # /lib is a link there
mv "$work/tree/lib/systemd/system" "$work/tree/usr/lib/systemd/"
rm -r "$work/tree/lib"
mkdir -p "$work/tree/usr/libexec"
cp -a "$work/tree/usr/lib/pacemaker" "$work/tree/usr/libexec/" # where pcs on RHEL looks for the daemons

{
	cat <<-SPEC
		Name: systole
		Version: $version
		Release: 1
		Summary: Linux-HA cluster resource manager
		License: Apache-2.0
		AutoReqProv: no
		Requires: /bin/sh, /usr/sbin/useradd, /usr/sbin/groupadd
		Provides: pacemaker = 2.1.5, pacemaker-cli = 2.1.5, corosync = 3.1.7
		Conflicts: pacemaker, pacemaker-cli, pacemaker-schemas, corosync, crmsh
		%description
		Systole is a high availability cluster manager. It starts services in order,
		monitors them, and fails them over to another node. It reads and writes the
		CIB of Heartbeat and Pacemaker, and provides tools with the same names.
		%install
		mkdir -p %{buildroot}
		cp -a $work/tree/. %{buildroot}/
		%pre
		$(sed -e "s/@OLDEST@/$(cat "$here/../release/OLDEST")/g" -e 's/%/%%/g' "$here/refuse-old")
		%post
		$(sed 1d "$here/postinst")
		%preun
		[ "\$1" = 0 ] || exit 0
		set -- remove
		$(sed 1d "$here/prerm")
		%triggerpostun -- ipvsadm
		[ -e /usr/sbin/ipvsadm ] || [ ! -e /usr/sbin/crm ] || ln -sf crm /usr/sbin/ipvsadm
		%files
	SPEC
	(cd "$work/tree" && find . -type d -path '*/systole*' | sed 's,^\.,%dir ,')
	(cd "$work/tree" && find . ! -type d | sed -E 's,^\.(.*)$,"\1",; s,^"/etc/,%config(noreplace) &,')
} >"$work/systole.spec"
rpmbuild -bb --quiet --target "$arch-linux" --buildroot "$work/root" --define "_topdir $work" --define "_rpmdir $out" \
	--define '_rpmfilename %{name}-%{version}-%{release}.%{arch}.rpm' --define 'debug_package %{nil}' --define '__os_install_post %{nil}' \
	"$work/systole.spec"
ls "$out/systole-$version-1.$arch.rpm"
