package pair

import (
	"context"
	"database/sql"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lib/pq"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/line"
)

const (
	oldDatabase = `echo "listen_addresses = '*'" >/etc/postgresql/15/main/conf.d/lab.conf
		echo 'host all all 10.77.0.0/24 trust' >>/etc/postgresql/15/main/pg_hba.conf
		systemctl restart postgresql@15-main
		runuser -u postgres -- psql -c 'create table sales as select -n as n from generate_series(1, 1000) n'
		runuser -u postgres -- psql -c 'create table stock as select generate_series(1, 50000)' # outweighs the cache files of the other machine's idle server`
	oldShare = `install -d -m 777 /srv/share /srv/archive; echo old >/srv/share/letter; echo older >/srv/archive/letter
		setfacl -m u:postgres:r /srv/share/letter; setfattr -n user.colour -v red /srv/share/letter`
	wholeShare = "grep old /srv/share/letter; getfacl /srv/share/letter | grep user:postgres:r; getfattr -d /srv/share/letter | grep red"

	// nfsWriter keeps one file open and locked. The mount is synchronous, so a write that returns has been acknowledged.
	nfsWriter = `open(my $f, ">>", "/mnt/journal") or die "open: $!"; flock($f, 2) or die "lock: $!";
		for (my $n = 1; $n < 20000 && !-e "/run/enough"; $n++) {
			syswrite($f, "$n\n") or die "write $n: $!";
			open(my $count, ">", "/run/acknowledged"); print $count $n; close($count);
			select(undef, undef, undef, 0.3);
		}
		close($f) or die "close: $!";`
	bothReady = "sleep 3; [ $(grep -c ds:UpToDate/UpToDate /proc/drbd) = 2 ]; crm_resource --wait; crm health"
)

// services is a pair for docs/service.md, and its client.
type services struct {
	*machines
	client *lab.Node
	sales  sales
}

func newServices(t *testing.T) *services {
	t.Setenv("SYSTOLE_ROOT", lab.Root("service"))
	s := &services{machines: newMachines(t, "nfs-server")}
	s.DetectWithin = s.Lab.DetectWithin(3 * time.Second)
	s.client = s.add("c", "nfs-server")
	s.client.Kernel = append(s.client.Kernel, "systemd.mask=postgresql.service")
	for _, n := range s.Nodes {
		n.Kernel = append(n.Kernel, "systemd.mask=smbd.service", "systemd.mask=nmbd.service", "systemd.mask=samba-ad-dc.service")
	}
	return s
}

func (s *services) form() {
	s.boot("true" + offline)
	token := labcluster.Token(s.run(s.a, "crm cluster init --start"))
	s.run(s.b, "echo "+token+" | crm cluster join a --start")
}

// follow types a block of the page. Only its first command gets further arguments.
func (s *services) follow(heading string, block int, more string) {
	s.Helper()
	for _, c := range labcluster.Commands(s.recipe(heading)[block]) {
		if strings.HasPrefix(c.Command, "crm") {
			c.Command += " --yes " + more
		} else {
			c.Command += " -o sync"
		}
		s.run(s.node(c.On), c.Command)
		more = ""
	}
}

func (s *services) recipe(heading string) []string {
	blocks, err := labcluster.Recipes("../../../docs/service.md", heading)
	s.must(err)
	return blocks
}

// TestServices takes PostgreSQL and an NFS server into a pair and out again, while clients write.
func TestServices(t *testing.T) {
	s := newServices(t)
	for n, sizes := range map[*lab.Node][]int{s.a: {136, 40}, s.b: {128, 48}} {
		for i, size := range sizes {
			disk, err := s.Lab.SharedDisk(fmt.Sprint(n.Name, "-", i), size)
			s.must(err)
			n.Disks = append(n.Disks, disk)
		}
	}
	s.form()
	s.addFenceDevice()
	s.run(s.a, "echo "+line.SwitchPassword+setPassword+"\n"+oldDatabase+"\n"+oldShare)

	stop := s.sales.write(t, s.a.Addr.String())
	s.follow("PostgreSQL", 0, "storage=/dev/ubdb")
	stop()
	stop = s.sales.write(t, "10.77.0.21")
	s.follow("An NFS server", 0, "storage=/dev/ubdc")
	s.run(s.client, "cat >writer <<'END'\n"+nfsWriter+"\nEND\nsystemd-run --unit=writer perl /root/writer")
	s.served("the setup")

	s.follow("PostgreSQL", 1, "")
	s.served("the drill")

	s.run(s.a, "for name in pg files; do mountpoint /srv/systole/$name || { crm -w resource move $name a; crm -w resource clear $name; }; done")
	s.a.PowerCut()
	s.until(s.b, "sleep 1; mountpoint /srv/share; systemctl is-active postgresql@15-main")
	s.kept(s.b, wholeShare)
	s.must(s.a.Boot(t.Context()))
	s.served("the power cut")

	upgrade := "DEBIAN_FRONTEND=noninteractive dpkg --force-unsafe-io -i " + s.repacked("postgresql-common", "postgresql-15", "nfs-common", "nfs-kernel-server")
	s.run(s.a, upgrade+"; if pgrep -x 'postgres|nfsd'; then exit 1; fi")
	s.run(s.b, upgrade+"; systemctl is-active postgresql@15-main; systemctl reload postgresql")
	s.run(s.b, "if crm_mon -1 --failcounts | grep 'files.*fail-count'; then exit 1; fi; crm resource cleanup pg") // dpkg is slow here
	s.served("the upgrade")

	s.run(s.b, "install -d /srv/archive; echo newer >/srv/archive/letter")
	s.run(s.a, strings.TrimSpace(s.recipe("Change a service")[0])+" --yes") // on the standby
	s.served("the update")

	narrow := "crm template service --update --yes name=files"
	s.run(s.b, narrow+" --dry-run clients=10.77.0.200 2>&1 | grep 'lose access.*"+s.client.Addr.String()+"'")
	s.run(s.b, narrow+" clients="+s.client.Addr.String()+"; if grep /24 /var/lib/nfs/etab; then exit 1; fi")
	s.run(s.a, narrow)
	s.served("the change of clients")

	s.run(s.client, "touch /run/enough")
	s.until(s.client, "umount /mnt")
	version := s.run(s.a, "cibadmin --query | grep -om1 ' epoch=\"[0-9]*' | tr -dc 0-9")
	s.follow("Back to one machine", 0, "")
	stop()
	s.refused(s.a, "crm configure rollback "+version, "would mount /var/lib/postgresql")
	for _, n := range []*lab.Node{s.a, s.b} { // both halves of the mirror have the new name
		s.kept(n, "mkdir /run/half; mount -t ext4 -o ro /dev/ubdb /run/half; cd /run/half\n"+
			"test -d returned-to-a/var/lib/postgresql/15; test ! -e files; cd /; umount /run/half")
	}
	s.run(s.a, "crm template service --remove --keep-storage --yes name=files")
	s.run(s.b, "crm template service --remove --yes name=files; if crm configure show | grep -v drill- | grep -E 'pg|files' || pgrep -x postgres; then exit 1; fi")
	s.run(s.a, "systemctl disable systoled")
	s.powerOff(s.a)
	s.must(s.a.Boot(t.Context()))
	s.until(s.a, "sleep 1; systemctl is-active postgresql@15-main")
	// These machines have no udev, so systemd never learns of the disk in /etc/fstab.
	s.run(s.a, "systemctl is-enabled nfs-server; mount --all")
	s.until(s.a, "sleep 1; systemctl start nfs-server")
	s.kept(s.a, wholeShare+"; grep newer /srv/archive/letter; test -d /var/lib/postgresql.before-pg/15")
	s.run(s.client, "mount -t nfs4 a:/srv/share /mnt; ls /mnt/journal; umount /mnt")
	s.kept(s.a, "seq "+s.run(s.client, "cat /run/acknowledged")+" | cmp - /srv/share/journal")
	s.must(s.sales.check(t, s.a.Addr.String()))
}

// served waits until the pair is whole and both clients write. The NFS client must have seen no error, and still hold its lock.
func (s *services) served(after string) {
	s.Helper()
	s.until(s.a, bothReady)
	s.until(s.client, "touch /run/before; sleep 2; [ /run/acknowledged -nt /run/before ] || ! systemctl is-active writer")
	s.kept(s.client, "systemctl status --no-pager writer; if dmesg | grep -i 'lost.*lock\\|lock reclaim failed'; then exit 1; fi")
	locks := 0
	for _, n := range []*lab.Node{s.a, s.b} {
		output, _ := s.try(n, "cat /proc/fs/nfsd/clients/*/states")
		locks += strings.Count(output, "type: lock")
	}
	if locks != 1 {
		s.Errorf("after %s, the server knows of %d locks", after, locks)
	}
	s.Logf("%s: the database's client has waited %.1f s", after, s.sales.outage().Seconds())
	s.must(s.sales.check(s.T, "10.77.0.21"))
	s.Lab.Recovered()
}

// repacked returns package files for what the machines have installed, since they cannot reach a mirror.
func (s *services) repacked(packages ...string) (files string) {
	const repack = `mount --bind "$2" "$1/root"; mount -t tmpfs tmp "$1/tmp"; chroot "$1" env TMPDIR=/tmp bash -s "$3" <../systemd/repack.sh`
	dir := s.TempDir()
	for _, name := range packages {
		if out, err := exec.Command("unshare", "--mount", "sh", "-ec", repack, "-", s.a.Root, dir, name).CombinedOutput(); err != nil {
			s.Fatalf("%v: %s", err, out)
		}
		file, err := s.Lab.Put(filepath.Join(dir, name+".deb"))
		s.must(err)
		files += " " + file
	}
	return files
}

// TestServiceOnNFS keeps PostgreSQL on another machine's export. The power fails during the first copy.
func TestServiceOnNFS(t *testing.T) {
	s := newServices(t)
	s.form()
	s.run(s.client, "mkdir /srv/pg; echo '/srv/pg *(rw,async,no_root_squash,no_subtree_check)' >>/etc/exports; exportfs -r")
	s.run(s.a, oldDatabase+"; sync")
	stop := s.sales.write(t, s.a.Addr.String())
	apply := labcluster.Commands(s.recipe("PostgreSQL")[0])[0].Command + " --yes storage=" + s.client.Addr.String() + ":/srv/pg"
	s.run(s.a, "systemd-run "+apply)
	s.until(s.client, "test -d /srv/pg/incoming/var")
	s.a.PowerCut()
	s.must(s.a.Boot(t.Context()))
	s.until(s.a, "sleep 1; systemctl is-active postgresql@15-main; crm status | grep 'Pair: together'")
	s.follow("PostgreSQL", 0, "")
	stop()
	s.run(s.b, "crm -w resource move pg b; systemctl is-active postgresql@15-main")
	s.must(s.sales.check(t, "10.77.0.21"))
}

// sales is a client of the database. It is safe for concurrent use.
type sales struct {
	mu           sync.Mutex
	acknowledged []int64
	last         time.Time
	longest      time.Duration
}

func openSales(host string) *sql.DB {
	db, _ := sql.Open("postgres", "user=postgres sslmode=disable connect_timeout=10 host="+host) // it only fails for an unknown driver
	return db
}

// write inserts rows until it is stopped. Each has its own goroutine, because a connection to a dead machine hangs.
func (s *sales) write(t *testing.T, host string) (stop func()) {
	ctx, stop := context.WithTimeout(t.Context(), time.Hour)
	db := openSales(host)
	db.SetMaxOpenConns(8)
	insert := func(n int64) {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if _, err := db.ExecContext(ctx, "insert into sales values ($1)", n); err == nil {
			s.note(n)
		}
	}
	go func() {
		defer db.Close()
		for ctx.Err() == nil {
			go insert(time.Now().UnixMilli() % (1 << 30))
			time.Sleep(500 * time.Millisecond)
		}
	}()
	return stop
}

func (s *sales) note(n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.acknowledged != nil {
		s.longest = max(s.longest, time.Since(s.last))
	}
	s.acknowledged = append(s.acknowledged, n)
	s.last = time.Now()
}

// outage is the longest time without a write since the last call.
func (s *sales) outage() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	longest := max(s.longest, time.Since(s.last))
	s.longest = 0
	return longest
}

func (s *sales) check(t *testing.T, host string) error {
	s.mu.Lock()
	want := s.acknowledged
	s.mu.Unlock()
	db := openSales(host)
	defer db.Close()
	var old, found int
	const query = "select count(*) filter (where n < 0), count(distinct n) filter (where n = any($1)) from sales"
	if err := db.QueryRowContext(t.Context(), query, pq.Array(want)).Scan(&old, &found); err != nil {
		return err
	}
	t.Logf("%s has %d old rows, and %d of %d acknowledged ones", host, old, found, len(want))
	if old != 1000 || found != len(want) || found == 0 {
		return lab.Damage(fmt.Errorf("rows are missing on %s", host))
	}
	return nil
}
