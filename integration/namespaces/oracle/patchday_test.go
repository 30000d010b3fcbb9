package oracle

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

// round is one patch day on a new pair. Its scripts can call the functions of store.sh.
type round struct {
	name    string
	site    siteKind
	install string // runs on both machines before the cluster exists
	upgrade string // is what apt-get does on either machine
	damage  string // is what it also does on b, which comes back broken
}

const (
	postgresServer = "$(ls /usr/lib/postgresql/*/bin/postgres | tail -n 1)"
	manySites      = `for n in $(seq 20); do echo "server { listen 80; server_name s$n.example.org; root /srv/pages; }"; done >/etc/nginx/many.site`
	// slowCheck makes nginx's configuration test take longer than a move usually waits for it.
	slowCheck = `mv /usr/sbin/nginx /usr/lib/nginx/nginx
		printf '#!/bin/sh\ncase " $* " in *" -t "*) sleep 9;; esac\nexec /usr/lib/nginx/nginx "$@"\n' | install /dev/stdin /usr/sbin/nginx`
	firewall = `echo "nft 'table inet wall { chain in { type filter hook input priority 0; iif != lo tcp dport 8080 drop; }; }'" >>/etc/rc.local`
)

func storeFault(how string) string { return "echo " + how + " >/var/fault" }

var rounds = []round{
	{"new-module-500", store, "as_module 1", "as_module 2", storeFault("500")},
	{"new-script-exits", store, "as_script 1", "as_script 2", storeFault("exits")},
	{"new-package-no-port", store, "as_package 1", "as_package 2", storeFault("no port")},
	{"new-tarball-500", store, "as_tarball 1", "as_tarball 2", storeFault("500")},
	{"slow-check-then-500", store, "as_package 1", slowCheck, storeFault("500")},
	{"dies-soon", store, "as_script 1", "", storeFault("dies after 8")},
	{"hangs", store, "as_tarball 1", "", storeFault("hangs")},
	{"firewall", store, "as_package 1", "as_package 1 2", firewall},
	{"no-certificate", service, "", "", "rm /etc/ssl/site/cert.pem"},
	{"one-site-broken", shop, manySites, "", "systemctl disable app"},

	{"new-module", store, "as_module 1", "as_module 2", ""},
	{"new-wrapped-tarball", store, "as_wrapped 1", "as_wrapped 2", ""},
	{"new-package", store, "as_package 1", "as_package 2", ""},
	{"slow-check", store, "as_package 1", slowCheck, ""},
	{"security-update", store, "as_package 1", "as_package 1 2", ""},
	{"postgresql-update", database, "repackage postgresql-15 15.8-0 " + postgresServer, "repackage postgresql-15 15.9-0 " + postgresServer, ""},
	{"new-nginx-with-uploads", service, "repackage nginx 1.22.1-9 /usr/sbin/nginx", "repackage nginx 1.26.3-3 /usr/sbin/nginx", ""},
	{"many-sites", shop, manySites, "", ""},
	{"new-nginx", shop, "repackage nginx 1.22.1-9 /usr/sbin/nginx", "repackage nginx 1.26.3-3 /usr/sbin/nginx", ""},
	{"nothing-new", vip, "", "", ""},
}

// roundsAtOnce is how many pairs run side by side, which also keeps the computer busy.
const roundsAtOnce = 7

// TestPatchDay runs the manual's script, with real reboots, and judges it as a client:
//   - If both machines come back sound, the script exits with 0, and health is OK.
//   - Otherwise it fails before it has patched a, and the site is up unless a newer release has converted the data.
//   - Nothing starts the old release on converted data.
func TestPatchDay(t *testing.T) {
	if !isLong() {
		t.Skip("make long runs it")
	}
	dir := built(t)
	outputs := make([]string, len(rounds))
	var days sync.WaitGroup
	slots := make(chan struct{}, roundsAtOnce)
	for i, r := range rounds {
		slots <- struct{}{}
		days.Go(func() {
			defer func() { <-slots }()
			outputs[i] = isolate(t, r.name, dir, r.site, r.play)
		})
	}
	days.Wait()
	if !inLab() {
		t.Logf("\n%s", strings.Join(regexp.MustCompile(`round .*: status .*`).FindAllString(strings.Join(outputs, ""), -1), "\n"))
	}
}

// withStore returns a script that can call the functions of store.sh.
func withStore(t *testing.T, commands string) string { return script(t, "store.sh") + commands + "\n" }

func (r round) play(t *testing.T) {
	s := newSite(t, r.site, withStore(t, r.install))
	a, b := s.pair[0], s.pair[1]
	a.standInForApt(withStore(t, r.upgrade))
	b.standInForApt(withStore(t, r.upgrade+"\n"+r.damage))

	began := time.Now()
	status := s.runPatchScript()
	took, visit := time.Since(began).Round(time.Second), s.visit()
	t.Logf("round %s: status %d after %v, converted %t, site up %t", r.name, status, took, b.has(convertedMark), visit == nil)
	if r.damage == "" {
		if health := b.health(plain); status != 0 || visit != nil || !health.ok {
			t.Errorf("a sound patch day has ended with status %d, and the client with %v\n%s", status, visit, health.text)
		}
	} else {
		if !b.has(patchedMark) {
			t.Fatal("the script has stopped before b was broken")
		}
		if status == 0 || a.has(patchedMark) {
			t.Errorf("the script has gone on although b is broken, and has ended with status %d", status)
		}
		if b.has(convertedMark) {
			s.temptOldRelease()
		} else if active, _ := s.roles(); visit != nil || active != a {
			t.Errorf("nothing was converted, but the site is not back on a: %v\n%s", visit, a.health(plain).text)
		}
	}
	s.requireNoOldStart()
}

// These files tell what has happened on a machine.
const (
	patchedMark   = "/var/patched"
	convertedMark = "/var/has-converted"
	oldStartMark  = "/var/old-release-met-new-data"
)

func (m *machine) has(path string) bool {
	_, err := os.Stat(m.root + path)
	return err == nil
}

func (m *machine) standInForApt(upgrade string) {
	text := "#!/bin/sh -e\n[ $1 != update ] || exit 0\ntouch " + patchedMark + "\n" + upgrade
	must(m.t, os.WriteFile(m.root+"/usr/sbin/apt-get", []byte(text), 0o755))
}

// standInForSSH enters a machine through its first process, and fails as ssh does while there is none.
// A shell forks in the place of nsenter, which would stop for ever when a shutdown stops its child.
const standInForSSH = `#!/bin/sh
machine=$1; shift
{ read init <"$CGROUPS/$machine/machine/payload/init.scope/cgroup.procs"; } 2>/dev/null || exit 255
echo "$(date +%T) $machine# $*"
exec nsenter --no-fork --all --target "$init" env -i HOME=/root TMPDIR=/root PATH=/usr/sbin:/usr/bin sh -c 'sh -c "$0"; exit' "$*"
`

// runPatchScript returns the exit status of the manual's script. Clients must be served while a machine reboots.
func (s *site) runPatchScript() int {
	dir := s.t.TempDir()
	must(s.t, os.WriteFile(filepath.Join(dir, "ssh"), []byte(standInForSSH), 0o755))
	text, err := nscluster.PatchDayScript()
	must(s.t, err)
	var output bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), "sh", "-c", text)
	cmd.Env = []string{"PATH=" + dir + ":/usr/bin", "CGROUPS=" + filepath.Dir(s.pair[0].cgroup)}
	cmd.Stdout, cmd.Stderr = &output, &output
	must(s.t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case <-ended:
			s.t.Logf("%s%s the script has ended", &output, time.Now().Format(time.TimeOnly))
			return cmd.ProcessState.ExitCode()
		case <-time.After(time.Second):
		}
		for _, m := range s.pair {
			if m.hasShutDown() {
				if !within(reactionTime, s.served) {
					s.t.Errorf("the script reboots %s while the site is down: %v", m.Name, s.visit())
				}
				m.bootAgain()
			}
		}
	}
}

func (m *machine) hasShutDown() bool {
	containers, err := m.Named("systemd-nspawn")
	must(m.t, err)
	return len(containers) == 0
}

func (m *machine) bootAgain() {
	m.PowerCut()
	m.boot()
}

func (m *machine) reboot(meanwhile func()) {
	m.run("systemctl --no-block reboot")
	if !within(timeout, m.hasShutDown) {
		m.t.Fatalf("%s does not shut down", m.Name)
	}
	meanwhile()
	m.bootAgain()
	m.until("crm cluster wait_for_startup")
}

// settle waits until the cluster has done what it has decided.
const settle = "crm_resource --wait --timeout 40s; crm resource locate store"

// temptOldRelease gives the cluster every reason to start the store on a, which has the old release.
func (s *site) temptOldRelease() {
	a, b := s.pair[0], s.pair[1]
	a.say("crm -w node online a")
	a.say("crm resource cleanup")
	a.say(settle)
	s.t.Log(a.health(check).text)
	a.reboot(func() {})
	b.reboot(func() { a.say(settle) })
}

// say logs a command with its output, and returns whether it has succeeded.
func (m *machine) say(command string) bool {
	out, err := m.try(command)
	m.t.Logf("%s# %s\n%s", m.Name, command, describe(out, err))
	return err == nil
}

func (s *site) requireNoOldStart() {
	s.t.Helper()
	for _, m := range s.pair {
		if m.has(oldStartMark) {
			s.t.Fatal("SAFETY: the old release has started on converted data, on", m.Name)
		}
	}
}
