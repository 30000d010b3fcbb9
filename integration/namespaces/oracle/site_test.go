package oracle

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// siteKind is a template with what runs behind it.
type siteKind string

const (
	vip      siteKind = "vip"      // nginx runs on both machines, and its front page is checked
	shop     siteKind = "shop"     // the same with the template's defaults, and a PHP application that is served by name
	service  siteKind = "service"  // nginx runs on one machine, with its uploads on a shared disk
	database siteKind = "database" // PostgreSQL runs on one machine, on a shared disk
	store    siteKind = "store"    // nginx and the server of store.sh run on one machine, on a shared disk
	lvsPair  siteKind = "lvs-pair" // nginx runs on two real servers, with direct routing
)

// site is a pair with a template, and its client.
type site struct {
	client
	t       *testing.T
	kind    siteKind
	pair    []*machine
	servers []*machine // the real servers of lvs-pair
}

// newSite returns a site that serves its client and is OK. Each machine of the pair runs the script prepare before it joins.
func newSite(t *testing.T, k siteKind, prepare string) *site {
	s := &site{t: t, kind: k}
	lab := newLab(t)
	var apply, install string
	switch k {
	case vip:
		s.addServers(lab, page, securePage)
		apply = "vip service=nginx check=/"
	case shop:
		s.addServers(lab, shopPage, secureShopPage)
		apply, install = "vip service=nginx", script(t, "shop.sh")
	case service:
		s.addServers(lab, page, securePage, upload)
		apply = "service name=web from=a units=nginx dirs=/srv/uploads check=/ port=80 storage=shared:" + attachDisk(t, lab.Dir+"/disk", "64M", s.pair)
	case database:
		s.addServers(lab, query)
		apply = "service name=pg from=a units=" + postgres + " dirs=/var/lib/postgresql,/etc/postgresql storage=shared:" + attachDisk(t, lab.Dir+"/disk", "200M", s.pair)
		install = script(t, "database.sh")
	case store:
		s.addServers(lab, page, storePage)
		apply = "service name=store from=a units=nginx,store dirs=/var/lib/store check=/ port=8080 storage=shared:" + attachDisk(t, lab.Dir+"/disk", "64M", s.pair)
	case lvsPair:
		s.addDirectors(lab)
		apply = "lvs-pair check=/ servers=10.77.0.13,10.77.0.14"
	}
	t.Cleanup(lab.Close)
	for _, m := range slices.Concat(s.servers, s.pair) {
		m.boot()
		m.run(install + "\nmkdir /root/etc; cp -a /etc/nginx /etc/ssl /etc/passwd /root/etc")
	}
	s.form(prepare)
	for _, m := range s.pair {
		// The machines share a kernel, so the disk seems to be in use while the other one inspects it.
		m.until("crm template " + apply + " --apply --yes tiebreaker=none address=" + address)
	}
	if !within(timeout, s.served) {
		t.Fatalf("the new site serves no client: %v\n%s", s.visit(), s.pair[0].health(plain).text)
	}
	if a := s.awaitOK(); !a.ok {
		t.Fatalf("the new site is not OK:\n%s", a.text)
	}
	return s
}

// newLab returns a network with the client's address. The disks of its machines will be in memory.
func newLab(t *testing.T) *netlab.Lab {
	dir := filepath.Join(os.Getenv(dirEnv), "lab")
	must(t, syscall.Mount("disks", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	lab, err := netlab.New(dir)
	must(t, err)
	must(t, exec.Command("ip", "address", "replace", clientAddress+"/32", "dev", "lo").Run())
	return lab
}

// postgres is the database's unit, in a script.
const postgres = "postgresql@$(ls /usr/lib/postgresql | tail -n 1)-main"

func script(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}

// addMachines makes machines that are off, and the client.
func (s *site) addMachines(lab *netlab.Lab, names string, detectWithin time.Duration, requests []request) (all []*machine) {
	var files map[string][]byte
	s.client, files = newClient(s.t, requests)
	for i, name := range strings.Fields(names) {
		m := newMachine(s.t, lab, name, i+1, detectWithin)
		for path, content := range files {
			m.append(path, string(content))
		}
		all = append(all, m)
	}
	return all
}

func (s *site) addServers(lab *netlab.Lab, requests ...request) {
	cgroups, err := nscluster.MountCgroups(filepath.Join(lab.Dir, "cgroup"))
	must(s.t, err)
	s.t.Cleanup(func() { must(s.t, nscluster.RemoveCgroups(cgroups)) })
	s.pair = s.addMachines(lab, "a b", 3*time.Second, requests)
	for _, m := range s.pair {
		m.cgroup = filepath.Join(cgroups, m.Name)
	}
}

// attachDisk gives some machines the same blank disk, and returns its name.
func attachDisk(t *testing.T, image, size string, machines []*machine) string {
	out, err := exec.Command("sh", "-ec", `truncate -s "$1" "$0"; losetup --find --show "$0"`, image, size).Output()
	must(t, err)
	device := strings.TrimSpace(string(out))
	held, err := os.Open(device) // the kernel detaches it when it is closed, also if the test is killed
	must(t, err)
	t.Cleanup(func() { held.Close() })
	must(t, exec.Command("losetup", "--detach", device).Run())
	for _, m := range machines {
		m.append("/etc/rc.local", "mknod "+device+" b $(tr : ' ' </sys/class/block/"+filepath.Base(device)+"/dev)\n")
	}
	return device
}

// addDirectors makes machines without systemd, whose boot would take too long in User-Mode Linux.
func (s *site) addDirectors(lab *netlab.Lab) {
	all := s.addMachines(lab, "a b r1 r2", 5*time.Second, []request{page, page, page, page})
	s.pair, s.servers = all[:2], all[2:]
	for _, m := range s.pair {
		m.append("/etc/rc.local", "ln -sf /usr/sbin/iptables-legacy /etc/alternatives/iptables\n") // this kernel has no other
		m.append("/etc/rc.local", "[ ! -e /var/lib/systole/identity.json ] || "+startDaemon+"\n")
	}
	for _, m := range s.servers {
		m.append("/etc/rc.local", "ip address add "+address+"/32 dev lo; nginx\n")
	}
}

// startDaemon starts the daemon on a machine without systemd.
const startDaemon = "setsid --fork systoled >>/root/systoled.log 2>&1"

func (s *site) form(prepare string) {
	start := "systemctl start nginx; systemctl enable --now systoled"
	switch s.kind {
	case database:
		start = "systemctl enable --now systoled"
	case store:
		start = "systemctl start store; " + start
	case lvsPair:
		start = startDaemon
	}
	a, b := s.pair[0], s.pair[1]
	a.run(prepare + "\ncrm cluster init --bind $OWN; " + start)
	b.append("/root/token", a.until("crm cluster token --quiet"))
	b.run(prepare + "\ncrm cluster join " + a.Addr.String() + " </root/token; " + start)
	s.awaitPair()
}

func (s *site) awaitPair() {
	for _, m := range s.pair {
		m.until("crm cluster status | grep together")
	}
}

// roles returns first the machine that has the address. If none has it, the order means nothing.
func (s *site) roles() (active, standby *machine) {
	a, b := s.pair[0], s.pair[1]
	if out, _ := b.Run(s.t.Context(), nil, "ip", "-o", "address", "show", "to", address); out != "" {
		return b, a
	}
	return a, b
}

// The two ways to ask for the health.
const (
	plain = "crm health"
	check = "crm health --check"
)

// answer is what crm health has said.
type answer struct {
	ok, critical bool
	text         string
}

func (m *machine) health(command string) answer {
	out, err := m.try(command)
	exit, _ := errors.AsType[*netlab.ExitError](err)
	return answer{err == nil, exit != nil && exit.Code == 2, m.Name + "# " + command + "\n" + describe(out, err)}
}

func (a answer) headline() string { return strings.Split(a.text, "\n")[1] }

// printed returns the command in the answer that begins with prefix, or "".
func (a answer) printed(prefix string) string {
	return regexp.MustCompile(prefix + `[^"\n]*`).FindString(a.text)
}

// awaitOK waits until both machines say OK, and returns the last answer. It runs crm resource cleanup whenever the answer prints that.
func (s *site) awaitOK() (last answer) {
	within(timeout, func() bool {
		last = s.pair[0].health(check)
		if last.ok {
			last = s.pair[1].health(plain)
		} else if cleanup := last.printed("crm resource cleanup"); cleanup != "" {
			s.t.Log(describe(s.pair[0].try("set -x; " + cleanup)))
		}
		if !last.ok {
			s.t.Log(last.headline())
		}
		return last.ok
	})
	return last
}
