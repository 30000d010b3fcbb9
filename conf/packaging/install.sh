#!/usr/bin/env bash
# Installs and removes Systole without a package, for the Makefile. It lists what it installs, and removes nothing else.
#
# usage: DESTDIR=… PREFIX=… install.sh check PROGRAMS | install TREE | uninstall
set -euo pipefail
umask 022
prefix=${PREFIX%/}
list=$prefix/share/systole/installed # one path a line; a directory ends with a slash
installed=$(cat "$DESTDIR$list" 2>/dev/null || true)

fail() { echo "$*" >&2; exit 1; }
is_private() { [[ -z $DESTDIR && $EUID != 0 ]]; }
has_systemd() { [[ -z $DESTDIR && $EUID == 0 && -d /run/systemd/system ]]; }
is_ours() { [[ $'\n'$installed$'\n' == *$'\n'$1$'\n'* ]]; }

check() {
	[[ $prefix =~ ^(/[[:alnum:]_.+-]+)+$ ]] || fail "nothing was installed: PREFIX must be an absolute path without spaces or special characters, such as /usr/local"
	for program in systoled crm systole-tools; do
		[[ -x $1/$program ]] || fail "nothing was installed: $1/$program is missing; run \"make build\" first"
	done
	if has_systemd; then sed "s/@OLDEST@/$(cat conf/release/OLDEST)/g" conf/packaging/refuse-old | sh -e; fi
	[[ -z $(find agents cmd conf crm resources -name '*.go' ! -name '*_test.go' -newer "$1/crm" -print -quit) ]] ||
		echo "warning: the sources are newer than $1/crm; run \"make build\" and install again" >&2
}

# has_ipvsadm says whether the original is installed, which ours must neither replace nor shadow.
has_ipvsadm() {
	for program in "$DESTDIR"{"$prefix",/usr,}/sbin/ipvsadm; do
		[[ ! -e $program || $(readlink "$program") == crm ]] || return 0
	done
	return 1
}

# wanted prints the paths of a tree that are to be installed, each directory before its contents.
wanted() {
	find "$1" -mindepth 1 \( -type d -printf '/%P/\n' -o -printf '/%P\n' \) | while read -r path; do
		if is_private && [[ $path != "$prefix"/* ]]; then continue; fi
		if [[ $path == */sbin/ipvsadm || $path == */ipvsadm.8 ]] && has_ipvsadm; then continue; fi
		if [[ $path == */ && -d $DESTDIR$path ]] && ! is_ours "$path"; then continue; fi
		echo "$path"
	done
}

# need_access fails unless all paths on standard input can be created and removed.
need_access() {
	while read -r path; do
		parent=$DESTDIR${path%/*}
		[[ -z $parent || $parent == /* ]] || parent=$PWD/$parent
		while [[ ! -e $parent/ ]]; do parent=${parent%/*}; done
		[[ -w $parent/ ]] || fail "nothing was changed: cannot write to $parent/; use sudo, or another PREFIX"
	done
}

remove() {
	local files=() directories=()
	while read -r path; do
		case $path in
		*/) [[ ! -d $DESTDIR$path ]] || directories=("$DESTDIR$path" "${directories[@]}") ;;
		*/sbin/ipvsadm) [[ $(readlink "$DESTDIR$path") != crm ]] || files+=("$DESTDIR$path") ;;
		*) files+=("$DESTDIR$path") ;;
		esac
	done
	rm -f "${files[@]}"
	((${#directories[@]} == 0)) || rmdir --ignore-fail-on-non-empty "${directories[@]}"
}

install_tree() {
	install -D /dev/null "$1$list"
	paths=$(wanted "$1")
	need_access <<<"$paths"
	echo "$paths" >"$1$list"
	chmod -R u+w,go=u-w "$1"
	chmod 644 "$1$list"
	remove < <(grep -svxFf "$1$list" "$DESTDIR$list")
	mkdir -p "$DESTDIR$prefix"
	# tar replaces a running program instead of overwriting it. It gets no existing directory of the system, so their modes and links stay.
	sed 's,^/,,' "$1$list" | tar -C "$1" --no-recursion -cf - -T - | tar -C "$DESTDIR/" --keep-directory-symlink --no-same-owner -xf -
	if has_systemd; then
		systemd-sysusers systole.conf
		systemd-tmpfiles --create systole.conf
		systemctl daemon-reload
	fi
	echo "Systole is installed in $DESTDIR$prefix."
	if is_private; then echo "The systemd units were left out: only root can install a cluster node."; fi
	if has_systemd && systemctl is-active --quiet systoled; then echo 'Run "systemctl reload systoled" to use the new daemon.'; fi
}

uninstall() {
	[[ -e $DESTDIR$list ]] || fail "nothing was removed: $DESTDIR$list is missing; use the same PREFIX as for \"make install\""
	need_access <<<"$installed"
	if has_systemd && [[ $(systemctl show -p ExecStart systoled) == *"path=$prefix/sbin/systoled "* ]]; then
		! systemctl is-active --quiet systoled || fail 'nothing was removed: systoled is running; first run "crm cluster stop", or "crm cluster leave" to leave the cluster for good'
		sh "$(dirname "$0")/prerm" remove
	fi
	remove <<<"$installed"
	if has_systemd; then systemctl daemon-reload; fi
	echo "Systole is removed from $DESTDIR$prefix; /etc/systole and /var/lib/systole are kept."
}

case $1 in
check) check "$2" ;;
install) install_tree "$2" ;;
uninstall) uninstall ;;
esac
