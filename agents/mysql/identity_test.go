package mysql

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/disk"
	"systole/resources"
)

// but is the same resource with other values of some parameters.
func (m *machine) but(pairs ...string) *machine {
	other := *m
	other.params = maps.Clone(m.params)
	for i := 0; i < len(pairs); i += 2 {
		other.params[pairs[i]] = pairs[i+1]
	}
	return &other
}

func TestAnotherServerIsNotTheResource(t *testing.T) { both(t, testAnotherServerIsNotTheResource) }

func testAnotherServerIsNotTheResource(t *testing.T) {
	foreign, m := newMachine(t, "a"), newMachine(t, "a")
	foreign.do(resources.ActionStart, resources.OK)
	for _, c := range []struct {
		m    *machine
		says string
	}{
		{m.but("pid", foreign.params["pid"], "socket", foreign.params["socket"]), foreign.params["datadir"]},
		{m.but("pid", foreign.params["pid"]), foreign.params["datadir"]},
		{m.but("socket", foreign.params["socket"]), "another program is listening on"},
	} {
		c.m.probe(resources.NotRunning) // and not an error, which a stop and a fencing might follow
		c.m.says(resources.ActionMonitor, resources.NotRunning, c.says, "mariadb.socket")
		c.m.says(resources.ActionStart, resources.ErrInstalled, c.says)
		c.m.do(resources.ActionStop, resources.OK)
		foreign.do(resources.ActionMonitor, resources.OK)
		if !disk.Exists(foreign.params["pid"]) {
			t.Fatal("the other server's pid file is gone")
		}
	}

	// The resource's own server is not as configured: it fails, and may be stopped.
	config := filepath.Join(m.dir, "my.cnf")
	if err := os.WriteFile(config, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	m.do(resources.ActionStart, resources.OK)
	m.but("socket", foreign.params["socket"]).says(resources.ActionMonitor, resources.ErrGeneric, "is answering on")
	m.but("config", config).says(resources.ActionMonitor, resources.ErrGeneric, "instead of "+config)
	m.but("config", config).says(resources.ActionStart, resources.ErrGeneric, "instead of "+config)
	data := m.params["datadir"]
	if os.Rename(data, data+".old") != nil || os.Mkdir(data, 0o700) != nil {
		t.Fatal("the data cannot be moved")
	}
	m.says(resources.ActionMonitor, resources.ErrGeneric, "has been moved")
	m.op.Timeout = 2 * time.Second
	m.do(resources.ActionStop, resources.OK)
	m.probe(resources.NotRunning)
}

// systemd would start the distribution's server for a connection to mariadb.socket.
func TestSocketOfAnotherIsNotWoken(t *testing.T) {
	path := filepath.Join(socketDir(t), "sock")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	if !dbserver.Listens(path) {
		t.Error("it was not noticed")
	}
	l.SetDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := l.Accept(); err == nil {
		t.Error("a connection was made")
	}
	l.SetUnlinkOnClose(false)
	if l.Close(); dbserver.Listens(path) {
		t.Error("a stale file counts")
	}
}

// Neither waits for the end of its time, and neither is shown as a time-out.
func TestStartThatCannotSucceed(t *testing.T) {
	m := newMachine(t, "a")
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	options := strings.Replace(m.params["additional_parameters"], "--skip-networking", "--bind-address=127.0.0.1 --port="+port, 1)
	for says, m := range map[string]*machine{"Bind on TCP/IP port": m.but("additional_parameters", options), "Access denied": m.but("test_user", "nobody")} {
		if res := m.says(resources.ActionStart, resources.ErrGeneric, says); res.Status != resources.StatusDone {
			t.Errorf("%+v", res)
		}
		m.kill()
	}
}

func TestCreationObeysTheSettings(t *testing.T) {
	long(t)
	both(t, func(t *testing.T) {
		m := newMachine(t, "a")
		m.params["enable_creation"], m.params["config"], m.params["datadir"] = "true", filepath.Join(m.dir, "my.cnf"), socketDir(t)
		m.params["log"] = filepath.Join(m.params["datadir"], "error.log")
		if err := os.WriteFile(m.params["config"], []byte("[mysqld]\ninnodb_page_size=8k\nlog-bin=b\nlog-error="+m.params["log"]+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		m.but("additional_parameters", "--nonsense").says(resources.ActionStart, resources.ErrGeneric, "nonsense") // and leaves nothing
		m.params["additional_parameters"] += " --lower-case-table-names=1"
		m.do(resources.ActionStart, resources.OK)
		if got := m.word("SELECT CONCAT(@@innodb_page_size, ' ', @@lower_case_table_names)"); got != "8192 1" {
			t.Errorf("it has %s", got)
		}
		if at, err := m.session().Logged(t.Context()); err != nil || at.String() != "" {
			t.Errorf("its log begins with %q, %v", at, err)
		}
	})
}

func TestRootHasAPassword(t *testing.T) {
	long(t)
	m := newMachine(t, "a")
	m.do(resources.ActionStart, resources.OK)
	m.exec("ALTER USER root@localhost IDENTIFIED BY 'unknown'")
	m.probe(resources.OK)
	m.do(resources.ActionStop, resources.OK)
	m.do(resources.ActionStart, resources.OK)
	m.do(resources.ActionMonitor, resources.OK)
	m.but("test_passwd", "wrong").says(resources.ActionMonitor, resources.ErrGeneric, "Access denied")
}
