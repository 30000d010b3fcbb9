package chaos

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) { lab.Main(m) }

var address = netip.MustParseAddr("10.77.0.100")

// waitTimeout is how long each wait may take on the reference machine.
const waitTimeout = time.Minute

// prepare prepares each machine: it writes the database's configuration, which must use little memory here, and makes w a
// witness.
const prepare = `mkdir -p /run/mysqld && chown mysql /run/mysqld && cat > /etc/chaos.cnf <<'END'
[mariadbd]
user = mysql
datadir = /data/mysql
socket = /run/mysqld/chaos.sock
pid-file = /run/mysqld/chaos.pid
log-error = /data/mysql/error.log
bind-address = 0.0.0.0
skip-name-resolve
innodb_flush_log_at_trx_commit = 1
innodb_buffer_pool_size = 32M
innodb_buffer_pool_size_max = 64M
innodb_log_file_size = 8M
END
if [ "$(hostname)" = w ]; then echo 'witness = yes' >> /etc/systole/systole.conf; fi
touch /lab/$(hostname)/told && chmod 666 /lab/$(hostname)/told && ln -s /lab/$(hostname)/told ` + diary

// database creates the file system and the database on $disk, once.
const database = `mkdir -p /data && mkfs.ext4 -q -L chaos $disk && mount $disk /data &&
mariadb-install-db --defaults-file=/etc/chaos.cnf --auth-root-authentication-method=socket --skip-test-db >/dev/null &&
mariadbd --defaults-file=/etc/chaos.cnf --bootstrap <<'END' && umount /data
CREATE DATABASE chaos;
CREATE TABLE chaos.history (id BIGINT PRIMARY KEY, node VARCHAR(64) NOT NULL);
FLUSH PRIVILEGES;
CREATE USER chaos@'10.77.0.0/255.255.255.0' IDENTIFIED BY 'chaos';
GRANT ALL ON chaos.* TO chaos@'10.77.0.0/255.255.255.0';
END`

// service configures the database with its disk and its address.
const service = `primitive data ocf:systole:Filesystem \
	params device=DISK directory=/data fstype=ext4 options=noatime \
	op monitor interval=10s timeout=60s op start timeout=60s op stop timeout=60s
primitive db ocf:systole:mysql \
	params binary=/usr/sbin/mariadbd config=/etc/chaos.cnf datadir=/data/mysql pid=/run/mysqld/chaos.pid socket=/run/mysqld/chaos.sock \
	op monitor interval=5s timeout=60s op start timeout=120s op stop timeout=120s
primitive ip ocf:systole:IPaddr2 \
	params ip=10.77.0.100 cidr_netmask=24 nic=eth0 \
	op monitor interval=10s timeout=60s
group store data db ip
rsc_defaults resource-stickiness=100
`

// storage is the kind of disk for the database: one that both machines can write, or one for each, mirrored by DRBD.
type storage struct {
	device   string
	mirrored bool
	// crm is the configuration that this kind of disk needs.
	crm string
}

var (
	shared = storage{device: "/dev/ubdb"}
	mirror = storage{device: "/dev/drbd0", mirrored: true, crm: `primitive disk ocf:systole:drbd \
	params drbd_resource=site \
	op start timeout=240s op stop timeout=100s op promote timeout=90s op demote timeout=90s \
	op monitor interval=20s role=Promoted timeout=60s op monitor interval=21s role=Unpromoted timeout=60s
clone disks disk \
	meta promotable=true promoted-max=1 promoted-node-max=1 clone-max=2 clone-node-max=1 interleave=true
location not-w disks -inf: w
colocation store-with-promoted inf: store disks:Promoted
order promote-then-store Mandatory: disks:promote store:start
`}
)

// mirrorConfig returns a script that writes DRBD's configuration: that of the example, with the names of these machines.
func mirrorConfig() (string, error) {
	text, err := os.ReadFile("../../../conf/examples/ha-lamp/files/site.res")
	names := strings.NewReplacer("store-a", "a", "store-b", "b", "10.77.0.15", "10.77.0.11", "10.77.0.16", "10.77.0.12")
	return `
echo 'global { usage-count no; }' > /etc/drbd.d/global_common.conf
ln -sf /lab/bin/drbd-fence-peer /lab/bin/drbd-unfence-peer /usr/sbin/
cat > /etc/drbd.d/site.res <<'END'
` + names.Replace(string(text)) + "END", err
}

// seed creates the database, as an administrator does before the cluster manages it.
func (s site) seed() {
	s.Helper()
	a, b := s.Nodes[0], s.Nodes[1]
	each := func(script string) {
		for _, n := range s.Nodes[:2] {
			s.run(n, script)
		}
	}
	if !s.mirrored {
		s.run(a, "disk="+s.device+"\n"+database)
		s.run(b, "mkdir -p /data")
		return
	}
	each("mkdir -p /data && drbdadm create-md --force site && drbdadm up site")
	s.eventually("the mirror is connected", func() bool { return s.run(a, "drbdadm cstate site") == "Connected" })
	s.run(a, "crm cluster mirror protect site a b")
	s.run(a, "drbdadm -- --clear-bitmap new-current-uuid site && drbdadm primary site\ndisk="+s.device+"\n"+database+"\ndrbdadm secondary site")
	each("drbdadm down site")
}

// site is a cluster with the database, and the monitors that check it.
type site struct {
	*testing.T
	*labcluster.Cluster
	storage
	wire    *netlab.Wire
	history *history
	twice   *mounts
}

// newSite boots two machines with the storage and a witness, and begins to write to the database.
// conf is one more line for systole.conf.
func newSite(t *testing.T, l *lab.Lab, of storage, fencing, conf string) site {
	c := &labcluster.Cluster{Lab: l, Prepare: prepare + "\necho '" + conf + "' >> /etc/systole/systole.conf"}
	s := site{T: t, Cluster: c, storage: of, history: newHistory()}
	if of.mirrored {
		config, err := mirrorConfig()
		s.must(err)
		c.Prepare += l.WithLongerTimeouts(config)
	}
	var disk string
	for i, name := range []string{"a", "b", "w"} {
		n := l.Node(name)
		n.Modules = []string{"softdog"}
		if i < 2 {
			if disk == "" || of.mirrored {
				var err error
				disk, err = l.SharedDisk(name+"-data", 160)
				s.must(err)
			}
			n.Memory, n.Disks = 512, []string{disk}
		}
		if of.mirrored {
			n.Modules = append(n.Modules, "drbd")
		}
		c.Nodes = append(c.Nodes, n)
	}
	s.wire, s.twice = l.Wire(address), &mounts{nodes: c.Nodes[:2]}
	s.must(c.Form(t.Context()))
	s.seed()
	s.must(c.Configure(t.Context(), c.Nodes[0], fencing+strings.ReplaceAll(service, "DISK", of.device)+of.crm))
	s.watch()
	s.served(time.Now())
	return s
}

// watch runs the monitors until the test ends.
func (s site) watch() {
	ctx, stop := context.WithCancel(s.Context())
	done := make(chan struct{}, 3)
	for _, f := range []func(context.Context) error{s.wire.Run, s.history.write, s.twice.sample} {
		go func() {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				s.Error(err)
			}
			done <- struct{}{}
		}()
	}
	s.Cleanup(func() {
		stop()
		for range cap(done) {
			<-done
		}
		s.oneOwner() // also if the story has ended halfway
	})
}

// judge fails the test if a monitor has seen two owners, or if acknowledged rows are lost.
func (s site) judge() {
	s.Helper()
	s.oneOwner()
	ctx, cancel := context.WithTimeout(s.Context(), s.Lab.Long(waitTimeout))
	defer cancel()
	lost, err := s.history.lost(ctx)
	s.must(err)
	if len(lost) > 0 {
		lab.Broken(s, fmt.Sprintf("%d acknowledged rows are lost, the first is %d", len(lost), lost[0]))
	}
}

func (s site) oneOwner() {
	for _, v := range slices.Concat(s.wire.Violations(), s.twice.found()) {
		lab.Broken(s, v)
	}
}

// sound stops the service and checks the file system.
func (s site) sound() {
	s.Helper()
	owner := s.owner()
	s.run(owner, "crm -w resource stop store")
	if _, err := owner.Shell(s.Context(), "e2fsck -fn "+s.device); err != nil {
		s.must(fmt.Errorf("file system check: %w", lab.Damage(err)))
	}
}

// longer is long enough for the cluster to notice any fault and to act.
func (s site) longer() time.Duration { return 8*s.DetectWithin + labcluster.RideOut }

// owner returns the machine that answers for the database's address now.
func (s site) owner() (owner *lab.Node) {
	s.Helper()
	asked := time.Now()
	s.eventually("somebody has the address", func() bool {
		name, at := s.wire.Owner()
		i := slices.IndexFunc(s.Nodes, func(n *lab.Node) bool { return n.Name == name })
		if i >= 0 {
			owner = s.Nodes[i]
		}
		return i >= 0 && at.After(asked)
	})
	return owner
}

// served waits until the database has acknowledged a row after since.
func (s site) served(since time.Time) {
	s.Helper()
	s.eventually("the database takes rows", func() bool { return s.history.last().After(since) })
}

func (s site) must(err error) {
	s.Helper()
	if err != nil {
		s.logState()
		s.Lab.GiveUp(s.T, "%v", err)
	}
}

// logState logs the state of the cluster, to explain a failure.
func (s site) logState() {
	for _, n := range s.Nodes {
		ctx, cancel := context.WithTimeout(s.Context(), s.Lab.Long(5*time.Second))
		out, err := n.Run(ctx, "crm", "status")
		cancel()
		s.Logf("crm status on %s: %v\n%s", n.Name, err, out)
	}
	for _, c := range s.Lab.Switch.Calls("off", "reboot", "on") {
		s.Log(c)
	}
}

func (s site) run(n *lab.Node, script string) string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), s.Lab.Long(waitTimeout))
	defer cancel()
	out, err := n.Shell(ctx, script)
	s.must(err)
	return strings.TrimSpace(out)
}

func (s site) eventually(what string, holds func() bool) {
	s.Helper()
	within := s.Lab.Long(waitTimeout)
	if !waittest.Within(within, 200*time.Millisecond, holds) {
		s.logState()
		s.Lab.GiveUp(s.T, "not within %v: %s", within, what)
	}
}
