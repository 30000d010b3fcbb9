package mounts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
)

const example = `22 1 0:20 / / rw,relatime shared:1 - ext4 /dev/root rw,errors=continue
30 22 8:1 /sub /mnt/a\040b ro,nosuid master:2 shared:3 - xfs /dev/sda1 rw
31 22 0:40 / /srv/www rw - nfs4 host:/export rw,vers=4.2
32 31 0:41 / /srv/www/cache rw - tmpfs tmpfs rw
33 31 0:42 / /srv/www rw - tmpfs over ro
`

func TestTable(t *testing.T) {
	table, err := Parse(example)
	if err != nil {
		t.Fatal(err)
	}
	if m, ok := table.At("/mnt/a b"); !ok || m.Dev != "8:1" || m.Root != "/sub" || m.Type != "xfs" || m.Source != "/dev/sda1" || !m.ReadOnly() {
		t.Errorf("at /mnt/a b: %+v, %v", m, ok)
	}
	if m, _ := table.At("/srv/www"); m.Source != "over" || !m.ReadOnly() {
		t.Errorf("the later mount covers the earlier: %+v", m)
	}
	if _, ok := table.At("/srv"); ok {
		t.Error("/srv is a directory")
	}
	for _, bad := range []string{"", "x", "a 1 0:1 / / rw - t s o", "1 a 0:1 / / rw - t s o", "1 1 0:1 / / rw t s o", "1 1 0:1 / / rw - t s"} {
		if _, err := Parse(bad + "\n"); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
}

// The lines are in no useful order, as after mounts have been moved.
func TestTree(t *testing.T) {
	table, err := Parse(`7 5 0:7 / /a/b rw - tmpfs stacked rw
1 0 0:1 / / rw - ext4 root rw
2 1 0:2 / /a/b/pipes rw - tmpfs covered rw
3 1 0:3 / /a/gone rw - tmpfs covered rw
4 1 0:4 / /a rw - tmpfs a rw
5 4 0:1 /src /a/b rw - ext4 root rw
9 5 0:9 / /a/b/x rw - tmpfs nested rw
6 5 0:6 / /a/b/x/y rw - tmpfs nested rw
8 1 0:8 / /src rw - tmpfs late rw
10 1 0:1 /c/d /c rw - ext4 root rw
11 1 0:11 / / rw - tmpfs unseen rw
`)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"/": 1, "/etc": 1, "/a": 4, "/a/gone": 4, "/a/b": 7, "/a/b/x": 7, "/a/b/pipes": 7} {
		if m, _ := table.Holding(path); m.ID != want {
			t.Errorf("%s is in %d, want %d", path, m.ID, want)
		}
	}
	id := map[int]Mount{}
	for _, m := range table {
		id[m.ID] = m
	}
	var order []int
	for _, m := range table.Unmounts(id[5]) {
		order = append(order, m.ID)
	}
	if !slices.Equal(order, []int{7, 9, 6, 5}) {
		t.Errorf("unmounts: %v", order)
	}
	for m, want := range map[int]bool{2: true, 3: true, 4: false, 5: false, 7: false} {
		if _, got := table.Cover(id[m]); got != want {
			t.Errorf("%d covered: %v", m, got)
		}
	}
	if table.Binds(id[5], "/src") || !table.Bound(id[5], "/src") || table.Bound(id[5], "/etc") || !table.Binds(id[10], "/c/d") {
		t.Error("the source of a bind mount is mistaken")
	}
}

// A stop asks these questions again after each unmount, so they must not copy the table for each nested mount.
func TestManyNestedMountsAreCheap(t *testing.T) {
	const nested = 2000
	data := Mount{ID: 2, Parent: 1, Point: "/data"}
	table := Table{{ID: 1, Point: "/"}, data}
	for i := range nested {
		table = append(table, Mount{ID: 3 + i, Parent: data.ID, Point: fmt.Sprint("/data/", i)})
	}
	allocations := testing.AllocsPerRun(1, func() {
		if order := table.Unmounts(data); len(order) != nested+1 || order[nested].ID != data.ID {
			t.Errorf("%d unmounts, want %d with /data as the last", len(order), nested+1)
		}
		if cover, covered := table.Cover(data); covered {
			t.Errorf("/data is covered by %s", cover.Point)
		}
	})
	if allocations > nested/4 {
		t.Errorf("%.0f allocations for %d nested mounts", allocations, nested)
	}
}

func TestUnder(t *testing.T) {
	for _, c := range []struct {
		path, dir string
		want      bool
	}{{"/a", "/a", true}, {"/a/b", "/a", true}, {"/ab", "/a", false}, {"/", "/a", false}, {"/a", "/", true}} {
		if Under(c.path, c.dir) != c.want {
			t.Errorf("Under(%s, %s) is not %v", c.path, c.dir, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(example)
	f.Add(`1 2 3:4 \0 \777 a - b c d`)
	f.Fuzz(func(t *testing.T, text string) {
		table, err := Parse(text)
		if err == nil && len(table) > strings.Count(text, "\n")+1 {
			t.Errorf("%d mounts of %q", len(table), text)
		}
		for _, m := range table {
			table.Cover(m)
			table.Bound(m, "/a/b")
		}
	})
}

func FuzzMaps(f *testing.F) {
	f.Add("7f00-7f01 r--p 00000000 08:01 123 /usr/lib/x.so (deleted)\n")
	f.Add("7f00-7f01 rw-p 00000000 00:00 0 [heap]\n")
	f.Fuzz(func(t *testing.T, line string) { mappedFile(line) })
}

func TestUsersAreFound(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "held")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if users, _ := LikelyUsers(t.Context(), dir); len(users)+len(Users(dir)) != 0 {
		t.Fatalf("nobody uses it, found %v", users)
	}
	start := func(cmd *exec.Cmd) int {
		t.Helper()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
		return cmd.Process.Pid
	}
	inside := exec.Command("sleep", "60")
	inside.Dir = dir
	holding := exec.Command("sleep", "60")
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	holding.ExtraFiles = []*os.File{f}
	want := map[int]string{start(inside): "working directory", start(holding): "open file", os.Getpid(): "open file"}
	if likely, err := LikelyUsers(t.Context(), dir); err != nil || len(likely) != len(Users(dir)) {
		t.Errorf("after a look that found nobody: %v, %v", likely, err)
	}
	for _, u := range Users(dir) {
		if how, ok := want[u.PID]; !ok || !strings.Contains(u.String(), how) {
			t.Errorf("found %v", u)
		}
		delete(want, u.PID)
	}
	if len(want) > 0 {
		t.Errorf("not found: %v", want)
	}
}

// A socket holds the file system its name is in, and its descriptor does not say so.
func TestBoundSocketIsFound(t *testing.T) {
	dir := t.TempDir()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		defer unix.Close(fd)
		err = unix.Bind(fd, &unix.SockaddrUnix{Name: filepath.Join(dir, "s")})
	}
	if err != nil {
		t.Fatal(err)
	}
	if users := Users(dir); len(users) != 1 || users[0].PID != os.Getpid() || users[0].How != "a socket's name" {
		t.Errorf("found %v", users)
	}
}

func TestGone(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	dir := t.TempDir()
	if err := unix.Mount("x", dir, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	polled, result := make(chan struct{}, 8), make(chan bool)
	go func() {
		gone, err := AwaitGone(t.Context(), func(table Table) bool {
			_, there := table.At(dir)
			polled <- struct{}{}
			return there
		})
		if err != nil {
			t.Error(err)
		}
		result <- gone
	}()
	<-polled
	if err := unix.Unmount(dir, 0); err != nil {
		t.Fatal(err)
	}
	if !<-result {
		t.Error("the unmount was not noticed")
	}
}

func TestBindMountFromNFS(t *testing.T) {
	table, err := Parse("1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:40 / /srv/pg rw - nfs nas:/pg rw\n3 1 0:40 / /etc/pg rw - nfs nas:/pg/etc rw\n")
	if err != nil || !table.Binds(table[2], "/srv/pg/etc") || table.Binds(table[2], "/srv/pg") {
		t.Errorf("the bind mount is not told from its export: %v", err)
	}
}
