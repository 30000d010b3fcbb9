package filesystem

import (
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/nstest"
	"systole/agents/internal/proc"
	"systole/resources"
)

// foreign mounts a file system of somebody else.
func (w world) foreign(name, dir string) {
	w.Helper()
	os.MkdirAll(w.dir+dir, 0o755)
	if err := unix.Mount(name, w.dir+dir, "ramfs", 0, ""); err != nil {
		w.Fatal(err)
	}
}

// left checks the sources of what is mounted in the world, and unmounts it.
func (w world) left(want ...string) {
	w.Helper()
	table, err := mounts.Read()
	if err != nil {
		w.Fatal(err)
	}
	var got []string
	for _, m := range slices.Backward(table) {
		if mounts.Under(m.Point, w.dir) {
			got = append(got, m.Source)
			unix.Unmount(m.Point, unix.MNT_DETACH)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.Errorf("mounted: %q, want %q", got, want)
	}
}

func TestCoveredStackedAndNested(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	w := newWorld(t)
	params := []string{"device=ours", "directory=" + w.dir + "/a/b", "fstype=tmpfs"}
	does := func(action resources.Action, code resources.Code) string {
		t.Helper()
		return w.must(code, w.op(action, params...)).Reason
	}

	// What ours covers stays, and so does a process in there.
	w.foreign("below", "/a/b/pipes")
	innocent := w.holder(w.dir+"/a/b/pipes", false)
	does("start", resources.OK)
	w.foreign("nested", "/a/b/x/y")
	w.foreign("nested", "/a/b/x")
	w.holder(w.dir+"/a/b", false)
	does("monitor", resources.OK)
	does("stop", resources.OK)
	if _, alive := proc.Find(innocent.Process.Pid); !alive {
		t.Error("a process in a covered mount was ended")
	}
	w.left("below")

	// With another on top, ours neither works nor is it stopped.
	does("start", resources.OK)
	w.foreign("stacked", "/a/b")
	does("monitor", resources.ErrGeneric)
	does("start", resources.ErrGeneric)
	does("stop", resources.OK)
	w.left()

	// Under a mount on a directory above, it is out of reach.
	does("start", resources.OK)
	w.foreign("above", "/a")
	does("monitor", resources.ErrGeneric)
	if why := does("stop", resources.ErrGeneric); !strings.Contains(why, "hidden by a later mount of above on "+w.dir+"/a") {
		t.Error(why)
	}
	w.left("above", "ours")

	// A foreign mount that is hidden is not in the way.
	w.foreign("old", "/a/b")
	w.foreign("above", "/a")
	does("monitor", resources.NotRunning)
	does("start", resources.OK)
	does("stop", resources.OK)
	w.left("above", "old")

	// A bind mount is ours also when its source is covered.
	params = []string{"device=" + w.dir + "/src", "directory=" + w.dir + "/a", "fstype=none", "options=bind"}
	os.Mkdir(w.dir+"/src", 0o755)
	does("start", resources.OK)
	w.foreign("late", "/src")
	does("monitor", resources.ErrGeneric)
	does("stop", resources.OK)
	w.left("late")
}

func TestMountedNowhere(t *testing.T) {
	sessions := config{device: "127.0.0.1:/sessions", dir: "/srv/site/sessions", fstype: "nfs4"}
	elsewhere := mounts.Mount{Point: "/data/sessions", Type: "nfs4", Source: "localhost:/sessions"}
	above := mounts.Mount{Point: "/srv/site", Type: "nfs4", Source: "169.254.1.1:/"}
	for name, c := range map[string]struct {
		config config
		mount  mounts.Mount
		want   bool
	}{
		"only a mount above it":  {sessions, above, true},
		"perhaps through a link": {sessions, elsewhere, false},
		"a stranger":             {sessions, mounts.Mount{Point: sessions.dir, Type: "tmpfs", Source: "none"}, false},
		"a disk":                 {config{device: "/dev/sdb", dir: sessions.dir, fstype: "ext4"}, above, false},
	} {
		if got := c.config.mountedNowhere(mounts.Table{c.mount}); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
