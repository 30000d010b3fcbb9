package disk

import (
	"errors"
	"net"
	"os"
	"testing"
)

func TestDirectoryOfARelayIsTakenOver(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, to give a directory away")
	}
	socket := func(mode os.FileMode) func(string) {
		return func(dir string) {
			l, err := net.Listen("unix", dir+"/s")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			os.Chmod(dir+"/s", mode)
		}
	}
	for name, c := range map[string]struct {
		fill  func(dir string)
		taken bool
	}{
		"empty":            {func(string) {}, true},
		"nested":           {func(dir string) { os.MkdirAll(dir+"/a/b", 0o755) }, true},
		"a relay's socket": {socket(0o777), true},
		"another socket":   {socket(0o666), false},
		"a file":           {func(dir string) { os.WriteFile(dir+"/f", nil, 0o644) }, false},
		"open to all":      {func(dir string) { os.Chmod(dir, 0o777) }, false},
		"another user's":   {func(dir string) { os.Chown(dir, 7, 7) }, false},
	} {
		dir, mysql := socketDir(t), Owner{65534, 65534}
		c.fill(dir)
		err := mysql.Provide(dir)
		if info, _ := os.Stat(dir); err != nil || (OwnerOf(info) == mysql) != c.taken {
			t.Errorf("%s: %v, and it belongs to %v", name, err, OwnerOf(info))
		}
	}
}

func TestLogInASharedDirectory(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, to give a file away")
	}
	dir, mysql := t.TempDir()+"/var/log", Owner{65534, 65534}
	if err := errors.Join(os.MkdirAll(dir+"/apt", 0o755), mysql.Provide(dir)); err != nil {
		t.Fatal(err)
	}
	mysql.ProvideLog(dir + "/db.log")
	if mysql.MayWrite(dir) || !mysql.MayWrite(dir+"/db.log") {
		t.Errorf("the server may write to the directory: %v, to its log: %v", mysql.MayWrite(dir), mysql.MayWrite(dir+"/db.log"))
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
