package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// rebootStatus is how systemd-nspawn says that its system wants to be booted again.
const rebootStatus = 133

// machine is a Debian in systemd-nspawn, inside a node of netlab, which is its power supply and its network. Only its
// root directory survives a boot. Safe for concurrent use.
type machine struct {
	name, root, cgroup string
	// initPID is systemd's process id in the node. If it is empty, each command searches all processes for it.
	initPID string

	mu    sync.Mutex
	node  *netlab.Node
	boots int
}

// newMachine makes a machine that is off. Its disk is an overlay on the directory debian.
func newMachine(node *netlab.Node, debian, cgroups string) (*machine, error) {
	m := &machine{name: node.Name, node: node, root: filepath.Join(node.Dir, "root"), cgroup: filepath.Join(cgroups, node.Name)}
	upper, work := filepath.Join(node.Dir, "upper"), filepath.Join(node.Dir, "work")
	for _, dir := range []string{m.root, upper, work, m.cgroup} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
	}
	if err := syscall.Mount("disk", m.root, "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", debian, upper, work)); err != nil {
		return nil, fmt.Errorf("disk of %s: %w", m.name, err)
	}
	return m, errors.Join(m.write("/etc/hostname", m.name+"\n"), m.write("/etc/machine-id", ""))
}

func (m *machine) write(name, text string) error {
	file := filepath.Join(m.root, name)
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644))
}

// state says whether the machine has power, and how often it was booted.
func (m *machine) state() (on bool, boots int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node.Running(), m.boots
}

// switchOn does not wait for the boot.
func (m *machine) switchOn() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.boot()
}

func (m *machine) boot() error {
	if m.node.Running() {
		return nil
	}
	if err := m.thaw(); err != nil {
		return err
	}
	if err := m.node.Boot(); err != nil {
		return err
	}
	m.boots++
	go m.attend(m.boots)
	return nil
}

// thaw lets the processes of a frozen machine run again.
func (m *machine) thaw() error {
	return os.WriteFile(filepath.Join(m.cgroup, "cgroup.freeze"), []byte("0"), 0)
}

// attend runs the system. Then it does what the firmware would: it switches the machine off, or resets it.
func (m *machine) attend(boot int) {
	out, err := m.node.Run(context.Background(), nil, nscluster.BootSystemd(m.name, m.root, m.cgroup)...)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.boots != boot || !m.node.Running() {
		return // its power was cut
	}
	m.node.PowerCut()
	if exit, ok := errors.AsType[*netlab.ExitError](err); ok && exit.Code == rebootStatus {
		err = m.boot()
	} else if ok {
		err = errors.New(out)
	}
	if err != nil {
		fmt.Printf("lab: %s is off: %v\n", m.name, err)
	}
}

func (m *machine) switchOff() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.node.PowerCut()
}

// Shell runs a script as root, until its first command that fails.
func (m *machine) Shell(ctx context.Context, script string) (string, error) {
	const enter = `exec nsenter --all --target "${2:-$(pgrep --oldest --exact systemd)}" \
		env -i HOME=/root PATH=/usr/sbin:/usr/bin bash -eo pipefail -c "$1"`
	out, err := m.node.Run(ctx, nil, "sh", "-c", enter, "-", script, m.initPID)
	if exit, ok := errors.AsType[*netlab.ExitError](err); ok {
		exit.Command = script
	}
	return out, err
}

// journal returns the log of all its boots, also while it is off.
func (m *machine) journal() []byte {
	out, _ := exec.Command("journalctl", "--directory", filepath.Join(m.root, "var/log/journal"), "--output=short-precise", "--no-pager").CombinedOutput()
	return out
}
