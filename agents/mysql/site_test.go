package mysql

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// What a site's own settings and servers do to the agent.

// configured is the same resource with a configuration file.
func (m *machine) configured(lines string) *machine {
	m.t.Helper()
	file := filepath.Join(socketDir(m.t), "my.cnf")
	if err := os.WriteFile(file, []byte("[mysqld]\n"+lines+"\n"), 0o644); err != nil {
		m.t.Fatal(err)
	}
	return m.but("config", file)
}

func TestServerOnOurDataIsOurs(t *testing.T) {
	both(t, func(t *testing.T) {
		m := newMachine(t, "a")
		pid, socket := m.params["pid"]+"2", m.params["socket"]+"2"
		other := m.but("datadir", m.dir, "additional_parameters", // which outweigh the parameters
			m.params["additional_parameters"]+" --pid_file "+pid+" --socket="+socket+" --datadir="+m.params["datadir"])
		other.do(resources.ActionStart, resources.OK)
		text, _ := os.ReadFile(pid)
		process := "process " + strings.TrimSpace(string(text))
		for _, m := range []*machine{m, m.but("pid", pid), m.but("socket", socket)} {
			m.says(resources.ActionMonitor, resources.ErrGeneric, process)
			m.says(resources.ActionStart, resources.ErrGeneric, process)
		}
		other.do(resources.ActionMonitor, resources.OK)
		m.do(resources.ActionStop, resources.OK)
		other.probe(resources.NotRunning)
	})
}

// As in a container: the same path, and other data.
func TestServerUnderOtherMountsIsNotOurs(t *testing.T) {
	long(t)
	m, other := newMachine(t, "a"), newMachine(t, "a")
	if out, err := exec.Command("unshare", "--mount", "true").CombinedOutput(); err != nil {
		t.Skipf("needs a mount namespace: %v: %s", err, out)
	}
	p := other.params
	server := exec.Command("unshare", "--mount", "sh", "-c", fmt.Sprintf("mount --bind %s %s && exec %s --no-defaults --user=root --datadir=%[2]s --socket=%[4]s --pid-file=%s %s",
		p["datadir"], m.params["datadir"], p["binary"], p["socket"], p["pid"], p["additional_parameters"]))
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Wait()
	defer server.Process.Kill()
	other.await("it listens", func(ctx context.Context, _ *session.Session) (bool, error) { return disk.Exists(p["pid"]), ctx.Err() })
	m.probe(resources.NotRunning)
	m.do(resources.ActionStop, resources.OK)
	other.word("SELECT 1")
}

func TestDatadirOfTheFileIsOverruled(t *testing.T) {
	m := newMachine(t, "a").configured("datadir=/srv/x")
	m.do(resources.ActionValidateAll, resources.OK)
	delete(m.params, "datadir") // only to be validated
	m.says(resources.ActionValidateAll, resources.ErrGeneric, "/srv/x", "/var/lib/mysql")
	m.but("additional_parameters", "-h /srv/y").do(resources.ActionValidateAll, resources.OK)
	m.configured("datadir=/var/lib/mysql/").do(resources.ActionValidateAll, resources.OK)
}

func TestCreationByTheScript(t *testing.T) {
	long(t)
	m := newMachine(t, "a")
	m.params["enable_creation"], m.params["datadir"] = "true", socketDir(t)
	m.params["additional_parameters"] += " --init-connect='SET NAMES utf8mb4'"
	m.configured("sql_safe_updates=1").says(resources.ActionStart, resources.ErrGeneric, "ERROR: 1175")
	m.do(resources.ActionStart, resources.OK)
}

func TestClosedPrimaryNamesTheSetting(t *testing.T) {
	long(t)
	for option, says := range map[string]string{"--port=33307": "port=33307", "--skip-networking": "skip-networking"} {
		c := newClone(t, "a", "b")
		a, b := c.machines["a"], c.machines["b"]
		for _, m := range c.machines {
			m.params["additional_parameters"] += " " + option
			m.refuses(says)
			m.ranBefore()
			m.do(resources.ActionStart, resources.OK)
		}
		c.running("a")
		a.do(resources.ActionPromote, resources.OK)
		c.running("a", "b")
		a.says(resources.ActionMonitor, resources.DegradedPromoted, says)
		b.says(resources.ActionMonitor, resources.Degraded, says)
		a.kill()
		b.kill()
	}
}

func TestStatementFormatAndCrowd(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c := newClone(t, "a")
		c.running("a")
		a := c.machines["a"]
		a.params["additional_parameters"] += " --binlog-format=STATEMENT --transaction-isolation=READ-COMMITTED --max-connections=10"
		a.do(resources.ActionStart, resources.OK)
		a.do(resources.ActionPromote, resources.OK)
		for range 20 { // more than there is room for, also after the agent's own have ended
			_, _ = a.session().Value(t.Context(), "SELECT 1")
		}
		a.says(resources.ActionMonitor, resources.DegradedPromoted, "max_connections")
		alone := a.but()
		alone.op.Meta = nil
		alone.says(resources.ActionMonitor, resources.Degraded, "max_connections")
		alone.do(resources.ActionStart, resources.OK)
		c.put(c.kept, "a", "db-lineage", fmt.Sprint(c.note("a"), "b:1")) // a member that does not run
		a.says(resources.ActionMonitor, resources.ErrGeneric, "Too many connections")
	})
}
