package foreign

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"systole/integration/namespaces/netlab"
)

// database is a replicated server in the promotable clone "db-clone". Its data is a list of numbers.
type database struct {
	*site
	// add is a script that appends the number %d; list prints all numbers.
	add, list string
	// everywhere says that every instance is promoted.
	everywhere bool
	// byStandby switches over by stopping the primary, not by banning its role.
	byStandby bool
	// repair returns the script that an administrator runs on a former primary before it returns. It may be nil.
	repair func(primary *netlab.Node) string

	written []string
}

// play takes the database through start, switchover, power cut and return. After each, every node must have all that was written.
func (d *database) play() {
	first := d.primary("start", 3, nil)
	d.exchange(first)

	away, back, left := "crm_resource --ban --promoted --resource db-clone --node "+first.Name, "crm_resource --clear --resource db-clone", 3
	if d.byStandby {
		away, back, left = "crm node standby "+first.Name, "crm node online "+first.Name, 2
	}
	d.sh(first, away)
	second := d.primary("switchover", left, first)
	d.sh(first, back)
	d.primary("end of the switchover", 3, nil)
	d.exchange(second)
	d.flawless()

	second = d.primary("before the power cut", 3, nil)
	second.PowerCut()
	third := d.primary("power cut", 2, second)
	d.exchange(third)

	if d.repair != nil {
		d.onBoot += d.repair(third)
	}
	d.restore(second)
	d.exchange(d.primary("return", 3, nil))
	d.flawless()
}

var instance = regexp.MustCompile(`(?m)is running on: (\w+)( Promoted)?`)

// primary waits until so many instances run and the right number of them is promoted, though not on the node but. It returns
// a promoted node.
func (d *database) primary(after string, instances int, but *netlab.Node) *netlab.Node {
	d.Helper()
	var promoted []*netlab.Node
	d.until(after, func() error {
		out, err := d.try(d.up()[0], "crm_resource --wait --timeout 30s; crm_resource --locate --resource db-clone")
		if err != nil {
			return err
		}
		found := instance.FindAllStringSubmatch(out, -1)
		promoted = nil
		for _, m := range found {
			if m[2] != "" {
				promoted = append(promoted, d.Node(m[1]))
			}
		}
		want := 1
		if d.everywhere {
			want = len(slices.DeleteFunc(d.up(), func(n *netlab.Node) bool { return n == but }))
		}
		if len(found) != instances || len(promoted) != want || slices.Contains(promoted, but) {
			return fmt.Errorf("want %d instances, %d of them promoted:\n%s", instances, want, out)
		}
		return nil
	})
	return promoted[0]
}

// exchange writes the next number on a primary, and reads all numbers on every node.
func (d *database) exchange(primary *netlab.Node) {
	d.Helper()
	next := len(d.written) + 1
	d.sh(primary, fmt.Sprintf(d.add, next))
	d.written = append(d.written, strconv.Itoa(next))
	for _, n := range d.up() {
		d.await(n, d.list, "^"+strings.Join(d.written, "\n")+"\n$")
	}
}

// monitors are frequent, because agents set their promotion scores in them.
const monitors = "op monitor interval=5s role=Promoted op monitor interval=6s role=Unpromoted"

func TestPostgreSQL(t *testing.T) {
	const (
		bin  = "/usr/lib/postgresql/15/bin"
		data = "/var/lib/postgresql/site"
		as   = "runuser -u postgres -- "
	)
	s := begin(t, agents+"heartbeat/pgsqlms", bin+"/postgres")
	s.onBoot = "install -d -o postgres /run/postgresql\n"
	copyFrom := func(address string) string {
		return fmt.Sprintf("rm -rf %s; %s pg_basebackup --checkpoint fast -h %s -D %[1]s; %[2]s touch %[1]s/standby.signal\n", data, as, address)
	}
	for _, n := range s.Nodes {
		s.sh(n, s.onBoot+"install -o postgres /dev/null /var/log/server.log")
		s.write(n, "/etc/postgresql/own.conf", fmt.Sprintf("primary_conninfo = 'host=10.77.0.100 application_name=%s'", n.Name))
		s.write(n, "/etc/postgresql/hba.conf", fmt.Sprintf(`local all all trust
			host replication all 10.77.0.100/32 reject
			host replication all %s/32 reject
			host replication all 10.77.0.0/24 trust`, n.Addr))
	}
	a := s.Nodes[0]
	s.sh(a, as+bin+"/initdb --no-sync "+data)
	s.write(a, data+"/postgresql.conf", `listen_addresses = '*'
		hba_file = '/etc/postgresql/hba.conf'
		include = '/etc/postgresql/own.conf'
		shared_buffers = 16MB
		wal_keep_size = 128MB
		wal_retrieve_retry_interval = 1s
		logging_collector = on
		log_directory = '/var/log'
		log_filename = 'server.log'`)
	control := as + bin + "/pg_ctl -t 300 -l /var/log/server.log -D " + data
	s.sh(a, control+" start; "+as+"psql -c 'create table t (n int)'")
	for _, n := range s.Nodes[1:] {
		s.sh(n, copyFrom("a"))
	}
	s.sh(a, control+" stop")
	s.configure(fenced + `
primitive db ocf:heartbeat:pgsqlms params bindir=` + bin + ` pgdata=` + data + ` ` + monitors + `
clone db-clone db meta promotable=true notify=true
primitive ip ocf:heartbeat:IPaddr2 params ip=10.77.0.100 cidr_netmask=24 op monitor interval=10s
colocation ip-with-primary inf: ip db-clone:Promoted
order promote-then-ip Mandatory: db-clone:promote ip:start symmetrical=false
order demote-then-no-ip Mandatory: db-clone:demote ip:stop symmetrical=false`)
	d := database{site: s, add: as + "psql -c 'insert into t values (%d)'", list: as + "psql -Atc 'select n from t order by n'"}
	// A primary that has crashed may be ahead of its successor, so it must be copied again.
	d.repair = func(primary *netlab.Node) string { return copyFrom(primary.Name) }
	d.play()
}

// mariadb gives each node an empty server with more settings, and returns it as a database. All begin at the same GTID, like
// copies of one server: ocf:heartbeat:mariadb promotes no server that has none.
func mariadb(s *site, settings string) *database {
	s.onBoot = "install -d -o mysql /run/mysqld\n"
	for i, n := range s.Nodes {
		s.write(n, "/etc/mysql/my.cnf", `[client]
			socket = /run/mysqld/mysqld.sock
			[mysqld]
			skip-name-resolve
			log-error = /var/log/server.log
			innodb-buffer-pool-size = 16M
			innodb-log-file-size = 8M
			innodb-use-native-aio = 0`)
		s.write(n, "/tmp/first.sql", `flush privileges;
			insert into mysql.gtid_slave_pos values (0, 1, 9, 1);
			create database site;
			create table site.t (n int primary key);
			grant all on *.* to copy@'%' identified by 'secret';
			grant all on *.* to copy@localhost identified by 'secret';`)
		s.sh(n, s.onBoot+`install -o mysql /dev/null /var/log/server.log
			rm -rf /var/lib/mysql
			mariadb-install-db --user=mysql --datadir=/var/lib/mysql --skip-test-db --extra-file=/tmp/first.sql`)
		s.sh(n, fmt.Sprintf("cat >>/etc/mysql/my.cnf <<END\nserver-id = %d\n%s\nEND", i+1, settings))
	}
	return &database{site: s, add: "mariadb -e 'insert into site.t values (%d)'", list: "mariadb -Ne 'select n from site.t order by n'"}
}

func TestMariaDB(t *testing.T) {
	d := mariadb(begin(t, agents+"heartbeat/mariadb", "/usr/sbin/mariadbd"), "log-bin = binlog\nlog-slave-updates\nrelay-log = relay")
	d.byStandby = true // the agent gives a score to one server only, and may choose the banned one again
	d.configure(fenced + `
primitive db ocf:heartbeat:mariadb params node_list="a b c" log=/var/log/server.log \
	replication_user=copy replication_passwd=secret test_user=copy test_passwd=secret ` + monitors + `
clone db-clone db meta promotable=true notify=true`)
	d.play()
}

// The agent recovers the position of a server that has crashed without passing the address of the cluster, so my.cnf must have it.
func TestGalera(t *testing.T) {
	const provider = "/usr/lib/galera/libgalera_smm.so"
	d := mariadb(begin(t, agents+"heartbeat/galera", "/usr/sbin/mariadbd", provider, "/usr/bin/rsync"), `binlog-format = ROW
		wsrep-on = ON
		wsrep-cluster-address = gcomm://a,b,c
		wsrep-provider = `+provider+`
		wsrep-provider-options = gcache.size=16M;evs.suspect_timeout=PT10S;evs.inactive_timeout=PT30S
		wsrep-node-address = $(hostname -i)`)
	d.everywhere = true
	d.configure(fenced + `
primitive db ocf:heartbeat:galera params wsrep_cluster_address="gcomm://a,b,c" log=/var/log/server.log ` + monitors + `
clone db-clone db meta promotable=true promoted-max=3`)
	d.play()
}

func TestRedis(t *testing.T) {
	s := begin(t, agents+"heartbeat/redis", "/usr/bin/redis-server")
	for _, n := range s.Nodes {
		s.sh(n, "install -o redis /dev/null /var/log/server.log")
		s.write(n, "/etc/redis/redis.conf", "protected-mode no\ndir /var/lib/redis\nlogfile /var/log/server.log\nrepl-diskless-sync-delay 0")
	}
	s.configure(fenced + `
primitive db ocf:heartbeat:redis params wait_last_known_master=true ` + monitors + `
clone db-clone db meta promotable=true notify=true`)
	d := database{site: s, add: "redis-cli -e rpush t %d", list: "redis-cli -e lrange t 0 -1"}
	d.play()
}

// The dampening is longer than the interval of the monitor, which repeats the value meanwhile.
func TestPing(t *testing.T) {
	s := begin(t, agents+"pacemaker/ping", "/usr/bin/ping")
	gateway := netlab.ClientPrefix.Addr().String()
	s.configure(fenced + `
primitive ping ocf:pacemaker:ping params host_list=` + gateway + ` multiplier=1000 dampen=5s attempts=1 op monitor interval=2s
clone pings ping
primitive ip ocf:heartbeat:IPaddr2 params ip=10.77.0.100 cidr_netmask=24 op monitor interval=10s
location connected ip rule -inf: not_defined pingd or pingd lte 0
location first ip 2000: a
location second ip 1000: b`)
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	serves := func(n *netlab.Node) {
		t.Helper()
		s.await(n, "ip -brief address show eth0", "10.77.0.100")
	}
	serves(a)
	s.sh(a, "ip route add blackhole "+gateway)
	serves(b)
	s.flawless()
	b.PowerCut()
	serves(c)
	s.restore(b)
	serves(b)
	s.sh(a, "ip route delete blackhole "+gateway)
	serves(a)
	s.flawless()
}
