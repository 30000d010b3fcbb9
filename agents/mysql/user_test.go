package mysql

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/resources"
)

// As which user the server is started.

// newUnprivileged is a machine whose server runs as nobody, in a data directory that is still empty.
func newUnprivileged(t *testing.T) *machine {
	m := newMachine(t, "a")
	m.params["user"], m.params["group"], m.params["enable_creation"] = "nobody", "", "true"
	m.params["config"] = m.dir + "/my.cnf"
	m.writeFile("my.cnf", "[mysqld]\n!include "+m.dir+"/more.cnf\n")
	m.writeFile("more.cnf", "")
	m.shell(`rm -r data; mkdir data; chmod 755 .; chmod 644 *.cnf; chown nobody .`)
	return m
}

func (m *machine) shell(script string) {
	m.t.Helper()
	sh := exec.Command("sh", "-ec", script)
	sh.Dir = m.dir
	if out, err := sh.CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
}

// confine gives the server a stand-in for a security profile, under which root can only ask it questions.
func (m *machine) confine() {
	binary := m.params["binary"]
	m.params["binary"] = filepath.Join(m.dir, "usr/sbin", filepath.Base(binary))
	m.shell(fmt.Sprintf(`mkdir -p usr/sbin; ln -s %s/bin %[1]s/share usr`, filepath.Dir(filepath.Dir(binary))))
	const script = `#!/bin/sh
case "$(id -u) $*" in 0*--version | 0*--print-defaults) ;; 0*) echo started as root >&2; exit 1 ;; esac
exec %s "$@"
`
	if err := os.WriteFile(m.params["binary"], fmt.Appendf(nil, script, binary), 0o755); err != nil {
		m.t.Fatal(err)
	}
}

func TestServerIsStartedAsItsUser(t *testing.T) {
	both(t, func(t *testing.T) {
		m := newUnprivileged(t)
		m.confine()
		m.supervise()
		m.do(resources.ActionStart, resources.OK)
		m.writeFile("more.cnf", "[mysqld]\nmax_connections=77\n") // the monitor has the program test it
		m.do(resources.ActionMonitor, resources.OK)
		m.do(resources.ActionStop, resources.OK)

		m.shell("chown root data; chmod 700 data")
		m.says(resources.ActionStart, resources.ErrInstalled, "nobody may not enter the data directory")
	})
}

func TestOptionsThatOnlyRootCanReadApply(t *testing.T) {
	both(t, func(t *testing.T) {
		m := newUnprivileged(t)
		m.writeFile("more.cnf", "[mysqld]\nmax_connections=77\n")
		m.shell("chown root .; chmod 1777 .")
		for _, closed := range []string{"more.cnf", "my.cnf"} {
			m.shell("chmod 644 *.cnf; chmod 600 " + closed)
			m.do(resources.ActionStart, resources.OK)
			if got := m.word("SELECT @@max_connections"); got != "77" {
				t.Errorf("with a closed %s, max_connections is %s", closed, got)
			}
			m.do(resources.ActionStop, resources.OK)
		}
	})
}

func TestWhichOptionsNeedRoot(t *testing.T) {
	m := newUnprivileged(t)
	m.shell("chown root .")
	for options, wantRoot := range map[string]bool{
		"user=nobody user=daemon": false, "user=daemon": true, "memlock": true, "memlock=0": false, "chroot=/srv": true,
		"open_files_limit=1000": false, "open_files_limit=4000000000": true,
	} {
		m.writeFile("more.cnf", "[mysqld]\n"+strings.ReplaceAll(options, " ", "\n")+"\n")
		s, err := readServer(resources.Op{Params: m.params})
		as, _, unread := s.StartAs(t.Context())
		if err := errors.Join(err, unread); err != nil || (as == nil) != wantRoot {
			t.Errorf("%s: started as %v, %v", options, as, err)
		}
	}
}

func TestServersUserCannotAskForRoot(t *testing.T) {
	m := newUnprivileged(t)
	m.shell("chown root .; mkdir own; chown nobody own; echo '[mysqld]' >closed.cnf; echo port=1 >>closed.cnf; chmod 600 closed.cnf")
	m.writeFile("more.cnf", "!include "+m.dir+"/own/tls.cnf\n[mysqld]\nuser=nobody\n")
	for _, c := range []struct {
		change   string
		wantRoot bool
	}{
		{`printf '[mysqld]\nuser=root\n' >own/tls.cnf; chmod 644 own/tls.cnf`, false},
		{"chmod 0 own/tls.cnf", false},
		{`echo "!include $PWD/closed.cnf" >own/tls.cnf; chmod 644 own/tls.cnf`, false},
		{"ln -sf ../closed.cnf own/tls.cnf", false},
		{"rm own/tls.cnf; touch own/tls.cnf; chmod 600 my.cnf", true}, // only root can do that
	} {
		m.shell(c.change)
		s, err := readServer(resources.Op{Params: m.params})
		if as, _, _ := s.StartAs(t.Context()); err != nil || (as == nil) != c.wantRoot {
			t.Errorf("after %s: started as %v, %v", c.change, as, err)
		}
	}
}
