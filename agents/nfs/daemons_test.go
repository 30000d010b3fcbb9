package nfs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/internal/proc"
)

func TestDaemonWithItsStateElsewhere(t *testing.T) {
	for _, name := range []string{"nfsdcld", "rpc.statd"} {
		a := &Server{paths: paths{lib: t.TempDir()}}
		dir := a.paths.state("nfsdcld")
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		database, err := os.Create(filepath.Join(dir, clientDatabase))
		cmd := exec.Command("sleep", "60")
		cmd.Dir, cmd.Stdin = dir, database
		if err := errors.Join(err, cmd.Start(), database.Close()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
		p := proc.Process{PID: cmd.Process.Pid, Name: name}
		if place := a.foreignStatePath(p); place != "" {
			t.Errorf("the server's own %s is said to be astray in %s", name, place)
		}
		if name == "nfsdcld" {
			err = os.Rename(dir, dir+".other")
		} else {
			err = os.RemoveAll(dir)
		}
		if err != nil || a.foreignStatePath(p) == "" {
			t.Errorf("%s with its state elsewhere is taken for the server's: %v", name, err)
		}
	}
}

func TestDaemonThatEndsSaysWhy(t *testing.T) {
	if tool("nfsdcld") == "" {
		t.Skip("needs the package nfs-kernel-server")
	}
	if len(daemons("nfsdcld")) > 0 {
		t.Skip("needs a machine whose own NFS server does not run")
	}
	err := spawn(t.Context(), "nfsdcld", hasOpen(clientDatabase), "--nonsense")
	if err == nil || !strings.Contains(err.Error(), "unrecognized option") {
		t.Errorf("got %v, want the program's own words", err)
	}
}
