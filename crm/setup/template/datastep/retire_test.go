package datastep

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// withStorage mounts a storage that has one file in each of some directories. The cluster mounts only m.dirs.
func (m *machine) withStorage(dirs ...string) {
	for _, dir := range dirs {
		m.write(m.disk+"/files"+dir+"/order", dir)
	}
	must(m.T, bind(m.disk, m.Storage.Mount))
}

// wantFiles checks how many paths on the storage match each pattern.
func (m *machine) wantFiles(counts map[string]int) {
	m.Helper()
	for pattern, want := range counts {
		if got, _ := filepath.Glob(m.disk + pattern); len(got) != want {
			m.Errorf("%s matches %q, want %d paths", pattern, got, want)
		}
	}
}

func TestRetiredDirectoryCannotBeMounted(t *testing.T) {
	atEachCall(t, Shared, allMishaps, func(m *machine, _ mishap, try attempt) {
		m.dirs = []string{"/var/lib/app"}
		m.withStorage("/var/lib/app", "/srv/shop/uploads")
		m.write(m.disk+"/returned-to-b/srv/shop/uploads/order", "of an earlier time")
		retire := Retire{m.Service, []string{"/srv/shop/uploads"}, m.Service.Node}
		_ = try(retire)
		must(m.T, m.do(retire))
		m.wantFiles(map[string]int{
			"/files/srv": 0, "/files/var/lib/app/order": 1, "/returned-to-a/srv/shop/uploads/order": 1,
			"/returned-to-*/srv/shop/uploads": 1, "/replaced.*/uploads/order": 1,
		})
	})
}

func TestRetireLeavesWhatTheClusterMounts(t *testing.T) {
	m := newMachine(t, Shared)
	m.dirs = []string{"/srv/shop/db", "/opt", "/var/mail"}
	m.withStorage("/srv/shop", "/srv/shop/db", "/opt/app", "/var/mail")
	must(t, m.do(Retire{m.Service, []string{"/srv/shop", "/opt/app", "/var/mail"}, m.Service.Node}))
	m.wantFiles(map[string]int{
		"/files/srv/shop/db/order": 1, "/files/opt/app/order": 1, "/files/var/mail/order": 1,
		"/files/srv/shop/order": 0, "/returned-to-a/*": 1, "/returned-to-a/srv/shop/order": 1,
	})
}

func TestRetireNeedsTheStorage(t *testing.T) {
	m := newMachine(t, Shared)
	wantError(t, m.do(Retire{Service: m.Service, Receiver: m.Service.Node}), "is not mounted on a")
}

func TestRemovalRenamesOnAFullStorage(t *testing.T) {
	m := newMachine(t, Shared)
	must(t, unix.Mount("tmpfs", m.disk, "tmpfs", 0, "nr_inodes=6"))
	m.withStorage("/srv")
	for n := 0; os.Mkdir(m.disk+"/filler"+string(rune('a'+n)), 0o700) == nil; n++ {
	}
	must(t, m.do(Retire{Service: m.Service, Receiver: m.Service.Node}))
	m.wantFiles(map[string]int{"/files": 0, "/returned-to-a/srv/order": 1})
}

func TestRebuildRefusesAStorageWithoutADirectory(t *testing.T) {
	m := newMachine(t, Shared)
	m.write(m.disk+"/files/var/lib/app/order", "")
	m.write(m.disk+"/returned-to-a/srv/uploads/order", "")
	must(t, m.do(CheckStored{m.Service, []string{"/var/lib/app"}}))
	wantError(t, m.do(CheckStored{m.Service, []string{"/var/lib/app", "/srv/uploads"}}), "does not have /srv/uploads,")
	m.wantUnmounted()
}
