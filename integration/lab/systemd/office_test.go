package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/console/chromium"
)

// officePair runs Debian's servers on a and b. Their client is c.
type officePair struct {
	*site
	t       *testing.T
	a, b, c *machine
}

// TestOffice adopts five services with incomplete lists of directories, does only what the commands advise, and cuts
// the power.
func TestOffice(t *testing.T) {
	p := newOfficePair(t)
	for _, v := range officeServices {
		run(t, p.a, v.setUp)
		p.client(v.write, "10.77.0.11", 1)
		run(t, p.a, "su - admin -c 'mkdir -p notes; date >>notes/today'")
		p.adopt(v)
	}
	p.showConsole("warnings", "would not fail over")
	p.followHealth()
	p.fixBrokersName()
	p.say(p.a, "crm cluster drill --yes dns")

	t.Log("a new mail user")
	run(t, p.a, "useradd -u 1002 late; install -o late -m 600 /dev/null /var/mail/late")
	p.say(p.a, "! crm health --check", "the user late does not exist")
	run(t, p.a, "crm cluster copy --yes")

	t.Log("a daemon behind an init script dies")
	run(t, p.a, "kill -9 $(</run/dhcpd.pid)")
	until(t, p.a, "kill -0 $(</run/dhcpd.pid)")
	run(t, p.a, "crm -w resource cleanup dhcp")

	t.Log("power cut")
	for _, v := range officeServices {
		p.client(v.write, v.address, 2)
	}
	p.say(p.a, "crm_resource --wait; crm health --check; crm status")
	p.a.switchOff()
	until(t, p.b, "{ crm health || true; } | grep 'is not responding'")
	run(t, p.b, "stonith_admin --confirm a")
	for _, v := range officeServices {
		p.client(v.read, v.address, 1)
		p.client(v.read, v.address, 2)
	}
	switchOn(t, p.a)
	until(t, p.b, "crm health --check")
	p.say(p.b, "crm health --check")
	p.showConsole("ok", "no problems")
	p.reinstallDatabase()
}

func newOfficePair(t *testing.T) officePair {
	t.Setenv("SYSTOLE_ROOT", lab.Root("office"))
	s := newSite(t, "a", "b", "c")
	p := officePair{s, t, s.machines[0], s.machines[1], s.machines[2]}
	run(t, p.c, "systemctl stop rabbitmq-server mariadb postgresql named")
	for _, m := range []*machine{p.a, p.b} {
		run(t, m, officeAccounts+"\ndpkg -i /root/build/*.deb\n"+slowMachines)
		run(t, m, "echo 'console = [::]:7738' >>/etc/systole/systole.conf")
	}
	run(t, p.b, "crm cluster join a --start <<< "+labcluster.Token(run(t, p.a, "crm cluster init --start")))
	until(t, p.a, "crm status | grep 'Pair: together'")
	run(t, p.a, "crm console passwd admin <<< "+consolePassword)
	return p
}

func (p officePair) say(m *machine, script string, words ...string) string {
	p.t.Helper()
	output := run(p.t, m, "exec 2>&1\n"+script)
	p.t.Logf("%s# %s\n%s", m.name, script, output)
	for _, word := range words {
		if !strings.Contains(output, word) {
			p.t.Fatalf("%q is missing", word)
		}
	}
	if strings.Contains(output, "/home/admin") {
		p.t.Error("the administrator's home is taken for a service's data")
	}
	return output
}

func (p officePair) client(script, address string, record int) {
	p.t.Helper()
	until(p.t, p.c, fmt.Sprintf("AT=%s N=%d\n%s", address, record, script))
}

// adopt overlooks the warnings of the plan, as a script does.
func (p officePair) adopt(v officeService) {
	apply := template + "--apply name=" + v.name
	answers := fmt.Sprintf(" %s from=a address=%s storage=shared:%s", v.answers, v.address, p.loopDisk(p.t))
	// The machines share a kernel, so one's look at the disk can make it seem busy to the other.
	p.say(p.a, "for try in 1 2 3; do "+apply+answers+" && exit; done; false", v.forgotten)
	p.say(p.b, apply, "crm cluster drill "+v.name)
}

var advisedUpdate = regexp.MustCompile(`crm template service --update name=\w+ dirs=\S+`)

// followHealth answers each warning once.
func (p officePair) followHealth() {
	output := p.say(p.a, "! crm health --check", "/home/clerk/mail", "/var/lib/bind", "/var/lib/php/sessions",
		"/etc/default/isc-dhcp-server", "crm cluster copy")
	p.say(p.a, "! crm cluster drill --yes dns", "would not fail over")
	for _, command := range advisedUpdate.FindAllStringSubmatch(output, -1) {
		p.say(p.a, command[0]+" --yes")
	}
	p.say(p.a, "crm cluster copy --yes; crm_resource --wait; crm health --check")
}

func (p officePair) fixBrokersName() {
	p.say(p.a, "! crm cluster drill --yes queue", "rabbit@b", "host name")
	p.say(p.a, "! crm health --check", "Data under the host name")
	recipe, err := labcluster.Recipes("../../../docs/service.md", "Data under the host name")
	must(p.t, err)
	p.say(p.a, "crm -w resource maintenance queue on\n"+recipe[0]+"\ncrm -w resource maintenance queue off")
	p.say(p.a, "crm cluster drill --yes queue")
}

func (p officePair) reinstallDatabase() {
	// Debian's server listens only on loopback, of which health would warn.
	p.everywhere(p.t, `printf '[mysqld]\nbind-address = 0.0.0.0\n' >/etc/mysql/mariadb.conf.d/90-listen.cnf`)
	// The first boot has enabled the socket, which would start the server in place of the cluster.
	p.everywhere(p.t, "systemctl disable --now mariadb.socket; systemctl restart mariadb")
	p.adopt(officeService{name: "db", address: "10.77.0.26", answers: "units=mariadb"})
	p.say(p.a, "crm health --check; mariadb -e 'create database kept'")
	run(p.t, p.a, "cd /root; bash -s mariadb-server <<'END'\n"+repackScript+"\nEND")
	p.say(p.a, "DEBIAN_FRONTEND=noninteractive apt-get install -y --allow-downgrades --reinstall /root/*.deb",
		"not starting it")
	until(p.t, p.a, "mariadb kept -e 'select 1'; crm health --check")
	if status := p.say(p.a, "crm_mon -1 --failcounts"); strings.Contains(status, "fail-count") {
		p.t.Error("the reinstallation has counted as a failure")
	}
}

const consolePassword = "only-in-this-test"

// showConsole looks for a text and for each service's address, and leaves screenshots in the lab's directory.
func (p officePair) showConsole(name, text string) {
	t := p.t
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	page, err := chromium.Open(ctx, t.TempDir())
	must(t, err)
	defer page.Close()
	must(t, page.Go("https://10.77.0.12:7738/"))
	must(t, page.Await(ctx, `document.activeElement?.name === "name"`))
	must(t, errors.Join(page.Type("admin"), page.Press("Tab"), page.Type(consolePassword), page.Press("Enter")))

	const shows = "document.body.innerText.toLowerCase().includes(%q)"
	must(t, page.Await(ctx, fmt.Sprintf(shows, text)))
	dir := filepath.Join(os.Getenv("SYSTOLE_LAB_DIR"), t.Name())
	must(t, os.MkdirAll(dir, 0o755))
	views := map[string]chromium.View{"desktop": {Width: 1280, Height: 1100}, "phone": {Width: 390, Height: 1600, Phone: true}}
	for device, view := range views {
		must(t, page.Show(view))
		for _, v := range officeServices {
			must(t, page.Await(ctx, fmt.Sprintf(shows, v.address)))
		}
		must(t, page.Shot(filepath.Join(dir, name+"-"+device+".png")))
	}
}
