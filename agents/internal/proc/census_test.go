package proc

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/integration/waittest"
)

// waiting starts a shell that runs a script after each line that is written to it.
func waiting(t *testing.T, script string) (pid int, wake func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "echo; while read x; do "+script+"; echo; done")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait()
	})
	lines := bufio.NewScanner(out)
	lines.Scan()
	return cmd.Process.Pid, func() {
		io.WriteString(in, "\n")
		lines.Scan()
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	if !waittest.Within(20*time.Second, time.Millisecond, holds) {
		t.Fatal("timed out: " + what)
	}
}

func TestASleepingProcessIsNotReadAgain(t *testing.T) {
	pid, wake := waiting(t, ":")
	var m Memo[int]
	reads := 0
	isRead := func() bool {
		before := reads
		m.Of(pid, func() (int, bool) { reads++; return reads, true })
		return reads > before
	}
	eventually(t, "it is remembered", func() bool { return !isRead() })
	wake()
	eventually(t, "it is read after it has run", isRead)
}

func TestAFailedReadingIsNotRemembered(t *testing.T) {
	pid, _ := waiting(t, ":")
	var m Memo[string]
	for range 100 {
		if _, ok := m.Of(pid, func() (string, bool) { return "", false }); ok {
			t.Fatal("a fact was made up")
		}
	}
}

func TestAProcessThatBecomesAServerIsFound(t *testing.T) {
	pid, wake := waiting(t, "exec sh -c 'printf mydaemon >/proc/self/comm; echo; read y' title")
	found := func() bool {
		return slices.ContainsFunc(Named("mydaemon"), func(p Process) bool { return p.PID == pid })
	}
	titled := func(p Process) bool { return strings.HasSuffix(p.Command, " title") }
	if found() || Resembles(pid, titled) {
		t.Fatal("found too early")
	}
	wake()
	eventually(t, "its name is seen", found)
	eventually(t, "its title is seen", func() bool { return Resembles(pid, titled) })
}

func TestFamily(t *testing.T) {
	unrelated, _ := waiting(t, ":")
	master, wake := waiting(t, "(sleep 60 &); exec 3<&0; setsid cat <&3 & :")
	wake()
	eventually(t, "the orphan and the child are listed", func() bool { return len(Living(Family(master))) == 3 })
	if family := Family(master); slices.Contains(family, unrelated) || !slices.Contains(family, master) {
		t.Errorf("the family of %d is %v", master, family)
	}
}

func TestHolderOfALateDescriptor(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	file, _ := l.(*net.TCPListener).File()
	l.Close()
	var st unix.Stat_t
	unix.Fstat(int(file.Fd()), &st)
	cmd := exec.CommandContext(t.Context(), "sleep", "60")
	cmd.ExtraFiles = append(slices.Repeat([]*os.File{os.Stderr}, earlyDescriptors), file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	file.Close()
	if found := SocketOwners([]string{fmt.Sprintf("socket:[%d]", st.Ino)}); len(found) != 1 || found[0].PID != cmd.Process.Pid {
		t.Errorf("found %v, want process %d", found, cmd.Process.Pid)
	}
}

func TestMembersComeFromTheControlGroups(t *testing.T) {
	for name, c := range map[string]struct {
		units Units
		tree  string
	}{
		"version 2":            {Units{"", "/"}, ""},
		"hybrid":               {Units{"", "/"}, "unified"},
		"version 1":            {Units{"name=systemd", "/"}, "systemd"},
		"the host's hierarchy": {Units{"", "/lxc/a/"}, "lxc/a"},
		"a container's part":   {Units{"", "/lxc/a/"}, ""},
	} {
		mounts := t.TempDir()
		for group, pids := range map[string]string{
			"init.scope":                                   "1\n",
			"system.slice/web.service":                     "10\n0\n",
			"system.slice/web.service/workers":             "11\n",
			"system.slice/system-db.slice/db@a.service":    "20\n",
			"machine.slice/box.scope/x.slice/web.service":  "30\n",
			"elsewhere/system.slice/web.service":           "40\n",
			"system.slice/systole-unrelated.scope/threads": "50\n",
		} {
			dir := filepath.Join(mounts, c.tree, group)
			os.MkdirAll(dir, 0o755)
			os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(pids), 0o644)
		}
		tree, found := c.units.tree(mounts)
		pids, err := inSlice(tree, func(unit string) bool { return unit == "web.service" || unit == "db@a.service" })
		if slices.Sort(pids); !found || err != nil || !slices.Equal(pids, []int{10, 11, 20}) {
			t.Errorf("%s: %v in %q, %v", name, pids, tree, err)
		}
	}
}
