#!/bin/sh
# init.sh is the first process of a node. It sets up the node's file systems and
# then starts machine.sh. At the beginning the root is the root of this computer,
# read-only (hostfs). The node gets its own root, a tmpfs, because NFS cannot
# export hostfs. Directories that programs change are overlays, on the node's
# disk if it has one. The node can write only to its disks and to /lab, and
# must never change other files of this computer.
#
# The lab passes settings on the kernel's command line, which become environment
# variables: LAB_NODE is the node's name, LAB_SHARE the directory of this computer
# that the node sees as /lab, LAB_NETS the addresses of eth0, eth1 ..., LAB_DISK
# the block device, LAB_KERNEL the directory of the kernel's modules, LAB_MODULES
# those to load, LAB_ROOT the directory of a system to run in place of this computer's.
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
mount -n -t proc proc /proc
release=$(uname -r)
modules=$LAB_KERNEL/$release
root=/mnt
mount -n -t tmpfs -o size=90%,mode=755 tmpfs $root
insmod $modules/kernel/fs/overlayfs/overlay.ko
cd $root || exit 1
mkdir -p proc sys dev run tmp lab srv mnt media outside
for link in bin sbin lib lib64; do ln -s usr/$link $link; done
# The disk has the same path before and after pivot_root, so that the mount table names the overlays' layers correctly.
if [ -n "$LAB_DISK" ]; then
	mount -n -t ext4 -o noatime,noinit_itable /dev/$LAB_DISK /media || { echo "lab: /dev/$LAB_DISK cannot be mounted"; exit 1; }
else
	mount -n --bind media /media
fi
mkdir -p /media/srv
mount -n --bind /media/srv srv
for dir in usr etc var opt root home; do
	mkdir -p $dir /media/upper/$dir /media/overlay/$dir
	mount -n -t overlay overlay -o lowerdir=$LAB_ROOT/$dir,upperdir=/media/upper/$dir,workdir=/media/overlay/$dir $root/$dir ||
		echo "lab: no overlay on /$dir"
done
mount -n --move /media media
mount -n --move /proc proc
mount -n -t sysfs sysfs sys
mount -n -t devtmpfs dev dev
mkdir -p dev/pts dev/shm
mount -n -t devpts -o gid=5,mode=620,ptmxmode=666 devpts dev/pts
mount -n -t tmpfs tmpfs dev/shm
mount -n -t tmpfs -o mode=755 tmpfs run
mount -n -t tmpfs -o mode=1777 tmpfs tmp
mount -n -t cgroup2 cgroup2 sys/fs/cgroup
mkdir -p run/lock lib/modules/$release
mount -n -t hostfs -o "$LAB_SHARE" none lab
mount -n -t hostfs -o $modules none lib/modules/$release
pivot_root . outside || exit 1
exec chroot . /bin/sh /lab/machine.sh </dev/console >/dev/console 2>&1
