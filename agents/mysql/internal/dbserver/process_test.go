package dbserver

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/disk"
	"systole/resources"
)

func TestMissingDataDirectoryIsNotCreated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	for create, says := range map[bool]string{false: "is its file system mounted?", true: "run: install -d -o u -g g " + dir} {
		err := Server{DataDir: dir, User: "u", Group: "g", Create: create}.prepare(t.Context())
		if !ocferr.Is(err, resources.ErrInstalled) || !strings.HasSuffix(err.Error(), says) || disk.Exists(dir) {
			t.Errorf("enable_creation=%t: %v", create, err)
		}
	}
}

func TestOnlyAStaleSocketIsRemoved(t *testing.T) {
	s := Server{Socket: socketDir(t) + "/s"}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: s.Socket})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	for _, stays := range []bool{true, false} {
		if s.removeStaleSocket(); disk.Exists(s.Socket) != stays {
			t.Errorf("want that it stays: %v", stays)
		}
		l.Close()
	}
}

// socketDir is a directory with a short name: socket paths are bounded.
func socketDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "my")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
