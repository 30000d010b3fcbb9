package disk

import (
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
