package datastep

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// inCluster runs the service on this machine. It returns the outdated originals, which are beneath the mount points.
func (m *machine) inCluster() (originals tree) {
	for _, dir := range m.dirs {
		m.plant(dir, "original")
		m.plant(m.disk+"/files"+dir, "written in the cluster")
	}
	originals = m.local()
	m.setMark(HasData)
	m.hasOrigin, m.hasResources = true, true
	must(m.T, m.converge())
	return originals
}

func (m *machine) pause() Pause { return Pause{Service: m.Service, First: "app-dir", Dirs: m.dirs} }

func (m *machine) deletion() Delete {
	return Delete{Service: m.Service, Resources: []string{"app", "app-data"}, KeepMounted: m.dirs}
}

// removal returns the steps that are left of a --remove.
func (m *machine) removal() []Action {
	steps := []Action{Fetch{m.Service}}
	if !m.isHandedBack {
		steps = append(steps, CopyAhead{Service: m.Service, Out: m.dirs}, m.pause(), CopyOut{m.Service, m.dirs},
			HandBack{m.Service, []string{"app-dir"}})
	}
	return append(steps, Retire{Service: m.Service, Receiver: m.Service.Node}, DeleteResources{[]string{"app", "app-data"}})
}

// returned describes the directories that were renamed on the storage when a node got their data.
func (m *machine) returned(node string) tree {
	return m.treeAt(m.disk+"/returned-to-"+node, m.dirs, "")
}

func (m *machine) wantNoUnfinished() {
	m.Helper()
	if left := m.treeAt("", m.dirs, ".systole-new"); len(left) > 0 {
		m.Errorf("%d files of an unfinished copy are left", len(left))
	}
}

func TestRemovalCanBeRepeatedAfterAnyMishap(t *testing.T) {
	atEachCall(t, Mirrored, allMishaps, func(m *machine, how mishap, try attempt) {
		originals, stored := m.inCluster(), m.stored()
		_ = try(m.removal()...)
		if !m.isHandedBack { // the service can go on in the cluster
			must(m.T, m.do(Resume{}, DiscardCopies{m.Service, m.dirs}))
		}
		if how == signalBefore || how == signalAfter {
			m.wantNoUnfinished()
		}
		m.wantTree("what the service sees", m.local(), stored)
		if m.hasResources {
			must(m.T, m.do(m.removal()...))
		}
		m.wantMark(Returned)
		m.wantTree("the storage", m.returned("a"), stored)
		if left := m.stored(); len(left) > 0 {
			m.Errorf("an earlier configuration could mount %d outdated files", len(left))
		}
		m.wantTree("the copy", m.local(), stored)
		m.wantNoUnfinished()
		kept := m.treeAt("", m.dirs, ".before-app")
		maps.Copy(kept, m.treeAt("", m.dirs, ".before-app.~1~"))
		m.wantTree("the originals", kept, originals)
	})
}

func TestRoomIsAddedUpForEachFileSystem(t *testing.T) {
	m := newMachine(t, Shared)
	m.tmpfs(m.root+"/small", "3m")
	m.dirs = []string{m.root + "/small/one", m.root + "/elsewhere", m.root + "/small/not/yet/two"}
	for _, dir := range m.dirs {
		m.plant(m.disk+"/files"+dir, "")
		m.write(m.disk+"/files"+dir+"/plain", strings.Repeat("x", 2<<20))
	}
	m.write(m.dirs[0]+".systole-new/left by a power cut", strings.Repeat("x", 2<<20))
	must(t, bind(m.disk, m.Storage.Mount))
	must(t, m.do(CopyAhead{Service: m.Service, Out: m.dirs[:2]})) // neither holes nor second names count
	wantError(t, m.do(CopyAhead{Service: m.Service, Out: m.dirs}), m.root+"/small has 3 MiB free, but needs 5 MiB\nmake room there")
}

func TestFailedCopyOutReplacesNothing(t *testing.T) {
	t.Setenv("LC_ALL", "C")
	for want, change := range map[string]func(*machine){
		"No space left": func(m *machine) { m.write(m.disk+"/files"+m.dirs[1]+"/large", strings.Repeat("x", 2<<20)) },
		"is not mounted on a": func(m *machine) {
			lastCopy := "cp --archive --preserve=xattr --update -T " + m.onStorage(filesDir, m.dirs[1])
			m.after(lastCopy, func() { must(t, unix.Unmount(m.Storage.Mount, 0)) })
		},
	} {
		m := newMachine(t, Shared)
		m.tmpfs(filepath.Dir(m.dirs[1]), "1m")
		originals := m.inCluster()
		change(m)
		wantError(t, m.do(m.pause(), CopyOut{m.Service, m.dirs}), want)
		m.wantTree("the directories", m.local(), originals)
		m.wantNoUnfinished()
	}
}

func TestPauseDoesNotTakeTheClustersWord(t *testing.T) {
	m := newMachine(t, Shared)
	m.inCluster()
	m.on("cluster pause", func(context.Context, func() error) error { return nil })
	wantError(t, m.do(m.pause()), "app has not stopped; see crm explain app-dir")
}

func TestFetchLeavesNoConstraint(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		m := newMachine(t, Mirrored)
		m.dirs = nil
		m.hasResources, m.prefersPeer = true, true
		ctx := t.Context()
		if stalls {
			ctx = m.stall("cluster move")
		}
		if err := m.doUntil(ctx, Fetch{m.Service}); (err != nil) != stalls || m.isMoved {
			t.Errorf("stalls %t: %v, and the constraint is left: %t", stalls, err, m.isMoved)
		}
		m.wantCalls("cluster start app app-disks", "cluster move app a", "cluster clear app")
	}
}

func TestDeleteStartsTheServiceAgainWhenTheClusterStalls(t *testing.T) {
	m := newMachine(t, Mirrored)
	m.inCluster()
	must(t, m.do(m.pause()))
	if err := m.doUntil(m.stall("cluster stop"), m.deletion()); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	m.wantCalls("cluster stop app app-disks", "cluster request app app-disks")
	m.wantMark(HasData)
	if m.isStopped || !m.hasResources {
		t.Error("the service is not running")
	}
}

func TestDeleteRefusals(t *testing.T) {
	for want, change := range map[string]func(*machine){
		"the disk of a is not up to date": func(m *machine) { m.answers["drbdadm dstate"] = "Inconsistent/UpToDate" },
		"the storage of app is still mounted": func(m *machine) {
			m.on("cluster stop", func(context.Context, func() error) error { return nil })
		},
	} {
		m := newMachine(t, Mirrored)
		m.inCluster()
		change(m)
		wantError(t, m.do(m.pause(), m.deletion()), want)
		m.wantMark(HasData)
		if !m.hasResources {
			t.Errorf("%s, but the resources are gone", want)
		}
	}
}

func TestKeptStorageIsMountedByFstab(t *testing.T) {
	const (
		bound = "\n/srv/app/files/var/lib/app /var/lib/app none bind"
		last  = ",nofail,x-systemd.requires-mounts-for=/srv/app 0 0\n"
	)
	for kind, want := range map[Kind]string{
		Mirrored: "UUID=on-the-mirror /srv/app ext4 noatime,nofail 0 0\n" + bound + last,
		Shared:   "UUID=" + testUUID + " /srv/app ext4 noatime,_netdev,nofail 0 0\n" + bound + ",_netdev" + last,
		NFS:      "/sdb /srv/app nfs noatime,_netdev,nofail 0 0\n" + bound + ",_netdev" + last,
	} {
		t.Run(string(kind), func(t *testing.T) {
			atEachCall(t, kind, []mishap{killed}, func(m *machine, _ mishap, try attempt) {
				m.dirs = m.dirs[:1]
				m.inCluster()
				m.write(m.root+"/etc/fstab", "# without an end")
				settle := Settle{Service: m.Service, Units: []string{"app"}, Dirs: m.dirs}
				must(m.T, m.do(m.pause(), m.deletion()))
				_ = try(settle)
				must(m.T, m.do(settle))
				m.wantText("/etc/fstab", "# without an end\n"+want)
				m.wantText("/etc/systemd/system/app.service.d/storage.conf", "[Unit]\nRequiresMountsFor=/var/lib/app\n")
				m.wantTree("what the service sees", m.local(), m.stored())
				if m.called("wipefs --quiet --all --types drbd /sdb") != (kind == Mirrored) {
					m.Errorf("the calls are %q", m.calls)
				}
			})
		})
	}
}

// wantText compares a file as if the machine had / for its root.
func (m *machine) wantText(path, want string) {
	m.Helper()
	if got := strings.ReplaceAll(m.read(m.root+path), m.root, ""); got != want {
		m.Errorf("%s has\n%s\nwant\n%s", path, got, want)
	}
}

func TestSettleAfterACopyOnlyExports(t *testing.T) {
	m := newMachine(t, Mirrored)
	m.inCluster()
	m.write(m.Storage.fstabFile(), "of an earlier attempt with --keep-storage\n")
	m.write(m.root+"/etc/exports", "/srv/own\t*(ro)\n/srv/share2 *(ro)\n")
	settle := Settle{Service: m.Service, Units: []string{"app"}, Dirs: m.dirs, Exports: []Export{
		{Dir: "/srv/own", Clients: []string{"*"}, Options: "rw", FSID: "1"},
		{Dir: "/srv/share", Clients: []string{"192.0.2.0/24", "c"}, Options: "rw", FSID: "2"},
	}}
	must(t, m.do(append(m.removal(), settle)...))
	m.wantText("/etc/exports.d/app.exports", "/srv/share 192.0.2.0/24(rw,fsid=2) c(rw,fsid=2)\n")
	if _, err := os.Stat(m.root + "/etc/fstab"); err == nil || m.called("wipefs") {
		t.Errorf("it has taken the storage: %q", m.calls)
	}
}

func TestSettleKeepsTheOwnersFiles(t *testing.T) {
	m := newMachine(t, Shared)
	m.dirs = m.dirs[:1]
	m.inCluster()
	files := []string{"/etc/exports.d/app.exports", "/etc/systemd/system/app.service.d/storage.conf"}
	for _, file := range files {
		m.write(m.root+file, "the owner's")
	}
	settle := Settle{Service: m.Service, Units: []string{"app"}, Dirs: m.dirs, Exports: []Export{{Dir: "/srv/share"}}}
	must(t, m.do(m.pause(), m.deletion(), settle, settle))
	for _, file := range files {
		m.wantText(file+".before-app", "the owner's")
	}
	m.wantText(files[0], "/srv/share\n")
}
