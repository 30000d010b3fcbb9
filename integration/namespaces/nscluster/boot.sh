#!/bin/sh
# boot.sh NAME ROOT CGROUP runs in a node of netlab. It boots ROOT with the node's network, and exits when
# that system is off: with status 133 if it asked for a reboot.
set -e
ip route add default via 10.77.0.1 # the test, which forwards nothing
echo 1 >"$3/cgroup.procs" # systemd-nspawn begins its paths at the group of process 1
echo 0 >"$3/cgroup.procs"
exec unshare --cgroup sh -ec '
	mount -t tmpfs cover /sys/fs/cgroup
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	mkdir -p /sys/fs/cgroup/machine
	echo 0 >/sys/fs/cgroup/machine/cgroup.procs
	export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
	exec systemd-nspawn --quiet --boot --machine="$1" --directory="$2" --register=no --keep-unit --console=pipe \
		--capability=CAP_NET_ADMIN,CAP_IPC_LOCK --link-journal=no --resolv-conf=off --timezone=off' - "$@"
