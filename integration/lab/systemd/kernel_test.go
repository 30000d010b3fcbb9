package systemd

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"systole/integration/lab"
)

// TestOwnKernel plays, on a cluster of one node, what a container cannot: lack of memory, and an NFS mount at shutdown.
func TestOwnKernel(t *testing.T) {
	debian, deb := material(t)
	l := lab.New(t)
	n, server := l.Node("a"), l.Node("nfs")
	n.Root, n.Memory, n.Modules, server.Modules = debian, 512, []string{"nfsv4"}, []string{"nfsd"}
	// Debian has enabled every unit that it installed.
	php, _ := filepath.Glob(debian + "/lib/systemd/system/php*-fpm.service")
	for _, unit := range append(php, "apache2.service", "mariadb.service", "nginx.service", "nfs-server.service") {
		n.Kernel = append(n.Kernel, "systemd.mask="+filepath.Base(unit))
	}
	inside, err := l.Put(deb)
	if err := errors.Join(err, n.WithDisk(512), l.Boot(t.Context())); err != nil {
		t.Fatal(err)
	}
	run(t, server, `mkdir /srv/site; mount -t nfsd nfsd /proc/fs/nfsd
		exportfs -o rw,fsid=0,no_root_squash,no_subtree_check '*:/srv/site'
		rpc.mountd -N 2 -N 3; rpc.nfsd -N 3 -G 10 -L 10; echo Y > /proc/fs/nfsd/v4_end_grace || true`)
	run(t, n, "dpkg -i "+inside+"; echo 'detect-within = "+l.DetectWithin(2*time.Second).String()+`' >> /etc/systole/systole.conf
		crm cluster init --bind `+n.Addr.String()+"; systemctl enable --now systoled")
	until(t, n, "crm configure property stonith-enabled=false accept-unfenced-data=$(date -I)")
	run(t, n, script+"crm -w configure primitive slow lsb:slow "+timeouts)

	t.Run("lack of memory", func(t *testing.T) { lackOfMemory(t, n) })
	t.Run("shutdown with NFS", func(t *testing.T) { shutdownWithNFS(t, n, server) })
}

// script is an LSB script. Its service stays in the daemon's control group, and takes 8 s to stop. Then it writes a file.
const script = `cat > /etc/init.d/slow <<'END'
#!/bin/sh
case $1 in
start) setsid sh -c 'sleep 1000 & echo $! > /run/slow.worker; exec sleep 1000' > /dev/null 2>&1 & echo $! > /run/slow.pid ;;
status) [ -e /run/slow.pid ] || exit 3 ;;
stop) [ ! -e /run/slow.pid ] || { sleep 8; echo acknowledged > /srv/site/last; kill $(cat /run/slow.pid); rm /run/slow.pid; } ;;
esac
END
chmod 755 /etc/init.d/slow
`

// lackOfMemory has the kernel kill a worker of a native agent's service, and one of a script's. Nothing else may end.
func lackOfMemory(t *testing.T, n *lab.Node) {
	run(t, n, "crm -w configure primitive php ocf:systole:php-fpm params config=$(echo /etc/php/*/fpm/php-fpm.conf) "+timeouts)
	const survivors = "sleep 2; systemctl show -P ActiveState -P MainPID systoled; pgrep --oldest php-fpm; cat /run/slow.pid; crm_mon -1 | grep -c Started"
	before := run(t, n, survivors)
	for _, worker := range []string{"pgrep --newest php-fpm", "cat /run/slow.worker"} {
		pid := run(t, n, "pid=$("+worker+"); echo 1000 > /proc/$pid/oom_score_adj; echo f > /proc/sysrq-trigger; echo $pid")
		until(t, n, "dmesg | grep 'Killed process "+pid+" '")
		if after, err := try(t, n, survivors); after != before {
			t.Fatalf("daemon, servers and started resources were\n%s\nand after the death of %q are\n%s\n%v", before, worker, after, err)
		}
	}
}

// shutdownWithNFS powers off under a service that writes to an NFS mount while it stops.
func shutdownWithNFS(t *testing.T, n, server *lab.Node) {
	run(t, n, `mkdir -p /srv/site; crm -w configure <<END
primitive files ocf:systole:Filesystem params device=`+server.Addr.String()+`:/ directory=/srv/site fstype=nfs4 `+timeouts+`
order files-first Mandatory: files slow
commit
END
mountpoint /srv/site; /etc/init.d/slow status; rm -f /srv/site/last
systemctl poweroff --no-block`)
	if err := n.AwaitOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	if last, err := try(t, server, "cat /srv/site/last"); last != "acknowledged" {
		t.Errorf("the service's last write is not on the NFS server: %v", err)
	}
}
