package filesystem

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/agents/internal/nstest"
	"systole/resources"
)

func (w world) sh(script string) string {
	w.Helper()
	out, err := exec.Command("sh", "-ec", "cd "+w.dir+"; "+script).CombinedOutput()
	if err != nil {
		w.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// session starts a shell that waits for its next command.
func (w world) session(dir, command string) *exec.Cmd {
	w.Helper()
	cmd := exec.Command("sh", "-c", "exec "+command)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setsid: true}
	cmd.Env = append(os.Environ(), "HISTFILE=")
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	fmt.Fprintln(in, "echo")
	out.Read(make([]byte, 1))
	return cmd
}

func TestHoldersForeseeTheStop(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	w := newWorld(t)
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip(err)
	}
	device := w.sh("mount --make-rshared /; mkdir other; truncate -s 8M disk; mkfs.ext4 -q disk; losetup -f --show disk")
	defer w.sh("losetup -d " + device)
	params := []string{"device=" + device, "directory=" + w.dir + "/site", "fstype=ext4"}
	for _, c := range []struct {
		session, do, undo string
		blocks            bool
	}{
		{session: "unshare -m --propagation slave sh"},
		{session: "unshare -m --propagation unchanged sh"},
		{session: "unshare -m sh", blocks: true},
		{session: "unshare -m --propagation slave sh -c 'mount --bind site other; exec sh'", blocks: true},
		{session: "sh", do: "mount --bind site other", undo: "umount other", blocks: true},
		{session: "sh", do: "mkdir empty; mount -t overlay o -o lowerdir=$PWD/site:$PWD/empty other", undo: "umount other", blocks: true},
	} {
		w.must(resources.OK, w.op(resources.ActionStart, params...))
		w.sh(c.do)
		shell := w.session(w.dir, c.session)
		stop := w.op(resources.ActionStop, params...)
		found, err := Holders(t.Context(), stop.Params, nil)
		foreseen := slices.ContainsFunc(found, func(h Holder) bool { return h.Blocks })
		timeout := time.Minute
		if c.blocks {
			timeout = 2 * time.Second
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		if res := w.Execute(ctx, stop); err != nil || foreseen != c.blocks || res.Failed(stop) != c.blocks {
			t.Errorf("%+v: found %+v (%v), and the stop says %q", c, found, err, res.Reason)
		}
		shell.Process.Kill()
		shell.Wait()
		w.sh(c.undo)
	}
}

func TestIdleShellIsHungUp(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	w := newWorld(t)
	params := []string{"device=x", "directory=" + w.dir + "/site", "fstype=tmpfs"}
	w.must(resources.OK, w.op(resources.ActionStart, params...))
	shell := w.session(w.dir+"/site", "bash --norc -i")
	w.must(resources.OK, w.op(resources.ActionStop, params...))
	if shell.Wait(); shell.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL {
		t.Error("the stop has waited until it could kill the shell")
	}
}
