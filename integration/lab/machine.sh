#!/bin/sh
# machine.sh is started by init.sh, in the node's own root. It sets up the network and
# starts the guest program, which runs the test's commands.
# Programs in /lab/bin take precedence over those of this computer.
export PATH=/lab/bin:$PATH
echo "$LAB_NODE" >/proc/sys/kernel/hostname
echo "$LAB_NODE" >/etc/hostname
echo "127.0.0.1 localhost $LAB_NODE" >/etc/hosts
ln -sf /lab/guest /usr/sbin/fence_lab
{
	echo "link set lo up"
	n=0
	for address in $(echo "$LAB_NETS" | tr , ' '); do
		echo "link set vec$n name eth$n"
		echo "addr add $address dev eth$n"
		echo "link set eth$n up"
		n=$((n + 1))
	done
} | ip -batch -
[ -z "$LAB_MODULES" ] || modprobe -a $(echo "$LAB_MODULES" | tr , ' ')
# Give the kernel's thread that handles received packets a real-time priority. Otherwise a
# program that computes delays them for seconds, as the node has only one processor.
for process in /proc/[0-9]*; do
	{ read -r name <$process/comm; } 2>/dev/null && [ "$name" = ksoftirqd/0 ] && chrt -f -p 1 ${process#/proc/}
done
# This file has what a test wants done at each boot.
[ ! -e /etc/lab-boot ] || sh /etc/lab-boot
if [ -n "$LAB_ROOT" ]; then
	# The guest program is a unit that outlives all others, and no login prompt takes its console.
	printf '[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/lab/guest /dev/tty1\n' >/etc/systemd/system/lab-guest.service
	ln -sf ../lab-guest.service /etc/systemd/system/multi-user.target.wants/
	ln -sf /dev/null /etc/systemd/system/getty.target
	exec /lib/systemd/systemd
fi
/lab/guest /dev/tty1 &
# The first process must wait for orphaned processes, or they remain as zombies.
while :; do wait; sleep 1; done
