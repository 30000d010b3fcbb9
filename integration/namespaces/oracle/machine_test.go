package oracle

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// timeout bounds each command, and each wait for which nothing is promised. It allows for a busy computer.
const timeout = 3 * time.Minute

// machine is a node with a disk of its own. It boots systemd if it has a control group, and otherwise only runs /etc/rc.local.
type machine struct {
	*netlab.Node
	t      *testing.T
	root   string
	cgroup string
}

// newMachine makes a machine that is off.
func newMachine(t *testing.T, lab *netlab.Lab, name string, number int, detectWithin time.Duration) *machine {
	node, err := lab.Add(name, number)
	must(t, err)
	m := &machine{Node: node, t: t, root: filepath.Join(node.Dir, "root")}
	if out, err := exec.Command("bash", "-e", "install.sh", m.root, os.Getenv(dirEnv)+"/usr", detectWithin.String()).CombinedOutput(); err != nil {
		t.Fatalf("install %s: %v: %s", name, err, out)
	}
	m.append("/etc/hostname", name+"\n")
	return m
}

// append adds text to a file on the machine's disk.
func (m *machine) append(name, text string) {
	f, err := os.OpenFile(m.root+name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(m.t, err)
	_, err = f.WriteString(text)
	must(m.t, errors.Join(err, f.Close()))
}

func (m *machine) boot() {
	if m.cgroup == "" {
		m.Binds = map[string]string{}
		for _, dir := range []string{"/etc", "/root", "/srv", "/usr", "/var"} {
			m.Binds[dir] = m.root + dir
		}
		must(m.t, m.Boot())
		m.run(". /etc/rc.local")
		return
	}
	must(m.t, os.MkdirAll(m.cgroup, 0o755))
	must(m.t, m.Boot())
	_, err := m.Spawn(nil, "console.log", nscluster.BootSystemd(m.Name, m.root, m.cgroup)...)
	must(m.t, err)
	m.until("systemctl is-active multi-user.target")
}

// try runs a script as root, up to its first command that fails.
func (m *machine) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	argv := []string{"env", "-i", "HOME=/root", "TMPDIR=/root", "PATH=/usr/sbin:/usr/bin", "OWN=" + m.Addr.String(), "sh", "-ec", script}
	if m.cgroup != "" {
		argv = append([]string{"sh", "-c", `exec nsenter --all --target "$(pgrep --oldest --exact systemd)" "$@"`, "-"}, argv...)
	}
	return m.Run(ctx, nil, argv...)
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatalf("%s# %s\n%s", m.Name, script, describe(out, err))
	}
	return out
}

// until repeats a script until it succeeds.
func (m *machine) until(script string) (out string) {
	m.t.Helper()
	var err error
	if !within(timeout, func() bool { out, err = m.try(script); return err == nil }) {
		m.t.Fatalf("not within %v: %s# %s\n%s", timeout, m.Name, script, describe(out, err))
	}
	return out
}

// describe returns the output of a command, or why there is none.
func describe(out string, err error) string {
	if out == "" && err != nil {
		return err.Error()
	}
	return strings.TrimSpace(out)
}

// within reports whether a condition comes to hold. Its pauses grow, so that a long wait costs little processor time.
func within(limit time.Duration, holds func() bool) bool {
	for began := time.Now(); !holds(); time.Sleep(time.Second/2 + time.Since(began)/5) {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}
