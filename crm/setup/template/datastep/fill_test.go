package datastep

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// formatted has the service's data in its own directories, and a storage that is ready for it.
func (m *machine) formatted() Fill {
	for _, dir := range m.dirs {
		m.plant(dir, "original")
	}
	must(m.T, os.Link(m.dirs[0]+"/-rf", m.dirs[1]+"/from the other directory"))
	m.setMark(Formatted)
	return Fill{Service: m.Service, Units: []string{"app.socket"}, Dirs: m.dirs}
}

func (m *machine) wantUnmounted() {
	m.Helper()
	if m.isMounted(m.Storage.Mount) {
		m.Error("the storage is still mounted")
	}
}

func TestFillStopsTheUnitsAndThenStartsTheMirror(t *testing.T) {
	m := newMachine(t, Mirrored)
	fill := m.formatted()
	fill.ShrinkToKiB = 4096
	m.write(m.root+"/sys/block/drbd1", "")
	m.write(m.disk+"/files/of an earlier attempt", "x")
	must(t, m.do(fill))
	m.wantCalls("drbdadm down app", "mount -t ext4 -o noatime,async /sdb /srv/app",
		"cp", "systemctl stop app.socket worker.service", "cp", "umount", "drbdadm create-md --force app", "drbdadm up app",
		"drbdadm primary --force app", "drbdsetup resize 1 --size=4096K", "udevadm settle", "drbdadm secondary app")
	if m.read(m.disk+"/files/of an earlier attempt") != "" {
		t.Error("an earlier copy is left")
	}
	if info, err := os.Stat(m.disk + "/files"); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("others can reach the files through the storage: %v, %v", info, err)
	}
	m.wantMark(Formatted)
}

func TestFillCanBeRepeatedAfterAnyMishap(t *testing.T) {
	atEachCall(t, Mirrored, allMishaps, func(m *machine, how mishap, try attempt) {
		fill := m.formatted()
		original := m.local()
		err := try(fill)
		if how == signalBefore || how == signalAfter {
			m.wantUnmounted()
		}
		if err != nil {
			must(m.T, m.do(fill))
		}
		m.wantTree("the originals", m.local(), original)
		m.wantTree("the copy", m.stored(), original)
		m.wantUnmounted()
	})
}

func TestFillRefusesStorageThatMayHaveBeenUsed(t *testing.T) {
	const inUse = "the storage of app is in use by now"
	for name, c := range map[string]struct {
		change func(*machine)
		want   string
	}{
		"sealed":          {func(m *machine) { must(m.T, m.do(Seal{m.Storage})) }, inUse},
		"returned":        {func(m *machine) { m.setMark(Returned) }, inUse},
		"no mark":         {func(m *machine) { os.Remove(m.Storage.MarkFile) }, inUse},
		"another disk":    {func(m *machine) { m.write(m.Storage.MarkFile, "new /dev/other\n") }, inUse},
		"loaded":          {func(m *machine) { m.hasOrigin = true }, inUse},
		"cluster refuses": {func(m *machine) { m.refuse("cluster") }, "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, Mirrored)
			fill := m.formatted()
			m.write(m.disk+"/files/order", "the only copy")
			c.change(m)
			wantError(t, m.do(fill), c.want)
			if m.read(m.disk+"/files/order") == "" || len(m.calls) > 1 {
				t.Errorf("it has gone on: %q", m.calls)
			}
		})
	}
}

func TestFillOnAFullDisk(t *testing.T) {
	t.Setenv("LC_ALL", "C")
	m := newMachine(t, Mirrored)
	fill := m.formatted()
	m.write(m.dirs[0]+"/large", strings.Repeat("x", 17<<20))
	original := m.local()
	wantError(t, m.do(fill), "No space left")
	m.wantUnmounted()
	m.wantTree("the originals", m.local(), original)
	if len(m.stored()) > 0 || m.called("drbdadm create-md") {
		t.Error("a partial copy has been put in place")
	}
	must(t, os.Truncate(m.dirs[0]+"/large", 12<<20), m.do(fill)) // it fits only if the partial copy is removed
	m.wantTree("the copy", m.stored(), m.local())
}

// duringSecondPass does something after the cp that follows the stop of the units.
func (m *machine) duringSecondPass(do func()) {
	hasStopped := false
	m.around = func(_ context.Context, line string, call func() error) error {
		if hasStopped && strings.HasPrefix(line, "cp") {
			defer do()
		}
		hasStopped = hasStopped || strings.HasPrefix(line, "systemctl stop")
		return call()
	}
}

func TestCopyFailsIfTheFilesChange(t *testing.T) {
	for name, change := range map[string]func(file string) error{
		"appended": func(file string) error { return os.Truncate(file, 100) },
		"deleted":  os.Remove,
		"renamed":  func(file string) error { return os.Rename(file, file+"2") },
		"added":    func(file string) error { return os.WriteFile(file+"2", nil, 0o600) },
		"overwritten, with the old size and time": func(file string) error {
			var before, now unix.Stat_t
			err := unix.Stat(file, &before)
			// It writes until the clock has ticked.
			for now = before; err == nil && now.Ctim == before.Ctim; err = unix.Stat(file, &now) {
				_ = os.WriteFile(file, make([]byte, before.Size), 0)
				_ = unix.UtimesNano(file, []unix.Timespec{before.Atim, before.Mtim})
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, NFS)
			fill := m.formatted()
			m.duringSecondPass(func() { must(t, change(m.dirs[1]+"/sub/.hidden")) })
			wantError(t, m.do(fill), "the files have changed during the copy")
			if len(m.stored()) > 0 {
				t.Error("the outdated copy has been put in place")
			}
		})
	}
}

func TestCopyFailsIfAFileIsOpenForWriting(t *testing.T) {
	m := newMachine(t, Shared)
	fill := m.formatted()
	open := func(path string, flags int) *os.File {
		f, err := os.OpenFile(path, flags, 0o600)
		must(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	file := m.dirs[1] + "/line\nbreak"
	refusal := strings.TrimSpace(m.read("/proc/self/comm")) + " is writing to " + file + "; add its unit to units="

	writer := open(file, os.O_RDWR)
	m.duringSecondPass(func() { t.Error("it has copied in vain") })
	wantError(t, m.do(fill), refusal)
	writer.Close()

	m.duringSecondPass(func() { writer = open(file, os.O_WRONLY) })
	wantError(t, m.do(fill), refusal)
	writer.Close()

	m.around = nil
	open(file, os.O_RDONLY)
	open(m.dirs[0]+"-neighbour", os.O_WRONLY|os.O_CREATE)
	must(t, os.Remove(open(m.dirs[0]+"/deleted", os.O_WRONLY|os.O_CREATE).Name()))
	must(t, m.do(fill))
}

func TestCopyFailsIfTheStorageLosesExtendedAttributes(t *testing.T) {
	m := newMachine(t, NFS)
	fill := m.formatted()
	if err := unix.Setxattr(m.dirs[0]+"/plain", "user.colour", []byte("red"), 0); err != nil {
		needRoot(t) // who has planted another
	}
	must(t, unix.Mount("ramfs", m.disk, "ramfs", 0, ""))
	t.Setenv("LC_ALL", "C")
	wantError(t, m.do(fill), "attribute")
}

func TestCopyInKeepsWhatItReplaces(t *testing.T) {
	atEachCall(t, Shared, allMishaps, func(m *machine, _ mishap, try attempt) {
		m.formatted()
		m.write(m.disk+"/files"+m.dirs[0]+"/order", "written in the cluster")
		must(m.T, bind(m.disk, m.Storage.Mount))
		original, copyIn := m.local(), CopyIn{Service: m.Service, Dirs: m.dirs}
		if try(copyIn) != nil {
			must(m.T, m.do(copyIn))
		}
		m.wantTree("the originals", m.local(), original)
		m.wantTree("the copy", m.stored(), original)
		if kept, _ := filepath.Glob(m.disk + "/replaced.*/app/order"); len(kept) != 1 {
			m.Errorf("the replaced file is in %q", kept)
		}
	})
}

func TestFailedCopyInLeavesTheServiceItsRoom(t *testing.T) {
	t.Setenv("LC_ALL", "C")
	m := newMachine(t, Shared)
	m.formatted()
	m.write(m.disk+"/files"+m.dirs[0]+"/order", "written in the cluster")
	m.write(m.dirs[1]+"/large", strings.Repeat("x", 17<<20))
	must(t, bind(m.disk, m.Storage.Mount))
	original, stored := m.local(), m.stored()
	wantError(t, m.do(CopyIn{Service: m.Service, Dirs: m.dirs[1:]}), "No space left")
	m.wantTree("the originals", m.local(), original)
	m.wantTree("the storage", m.stored(), stored)
	must(t, os.WriteFile(m.disk+"/files"+m.dirs[0]+"/next", make([]byte, 12<<20), 0o600))
}

func TestCopyInRefusals(t *testing.T) {
	m := newMachine(t, Shared)
	m.inCluster()
	copyIn := CopyIn{Service: m.Service, Dirs: m.dirs}
	wantError(t, m.do(copyIn), m.dirs[0]+" is on the storage by now")
	must(t, m.Stop(t.Context(), nil))
	wantError(t, m.do(copyIn), "the storage of app is not mounted on a; see crm explain app-data")
	if m.called("cp") {
		t.Error("it has copied")
	}
}

func TestFormatChecksAnExport(t *testing.T) {
	m := newMachine(t, NFS)
	format := Format{Service: m.Service}
	must(t, unix.Mount("", m.disk, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	wantError(t, m.do(format), "export it with rw and no_root_squash")
	must(t, unix.Mount("", m.disk, "", unix.MS_REMOUNT, ""), os.Mkdir(m.disk+"/files", 0o700))
	wantError(t, m.do(format), "already has a directory named files")
	m.wantMark("")
	must(t, os.Remove(m.disk+"/files"), m.do(format))
	m.wantMark(Formatted)
	m.wantUnmounted()
}

func TestRebuildKeepsTheDataOnAnExport(t *testing.T) {
	m := newMachine(t, NFS)
	format := Format{Service: m.Service, KeepsExisting: true}
	must(t, m.do(format))
	m.wantMark(Formatted)
	m.write(m.disk+"/files/table", "written before the loss")
	before := m.treeAt("", []string{m.disk}, "")
	must(t, m.do(format))
	m.wantMark(HasData)
	wantError(t, m.do(Fill{Service: m.Service, Dirs: m.dirs}), "is in use by now")
	m.wantTree("the export", m.treeAt("", []string{m.disk}, ""), before)
	m.wantUnmounted()
}

func (m *machine) need(programs ...string) {
	m.Helper()
	for _, name := range programs {
		if !(SystemPrograms{}).Has(name) {
			m.Skipf("needs %s", name)
		}
	}
	m.real = programs
}

// Files are the disks here.
func TestOnlyTheCheckedBlankDiskIsFormatted(t *testing.T) {
	swap := strings.Repeat("\x00", 1024) + "\x01\x00\x00\x00\xff\x01" + strings.Repeat("\x00", 3056) + "SWAPSPACE2"
	for want, change := range map[string]func(*machine){
		"":                func(*machine) {},
		"is not blank":    func(m *machine) { m.write(m.Storage.Source, swap) },
		"does not name":   func(m *machine) { m.answers["drbdadm sh-ll-dev"] = "/dev/other" },
		"is the sbd disk": func(m *machine) { m.answers["sbd"] = "Header version: 2.1" },
		"blkid was killed": func(m *machine) {
			m.on("blkid", func(context.Context, func() error) error { return &ExitError{Program: "blkid", Status: -1} })
		},
	} {
		for _, step := range []func(*machine) Action{
			func(m *machine) Action { return JoinMirror{m.Storage} },
			func(m *machine) Action { return Format{Service: m.Service} },
			func(m *machine) Action { return CreateSite{Storage: m.Storage, Layout: Layout{Dir: m.Storage.Mount}} },
		} {
			m := newMachine(t, Mirrored)
			m.need("blkid")
			m.Storage.BesideSBD = true
			m.write(m.Storage.Source, "")
			m.refuse("drbdadm up") // a new site need not get further
			change(m)
			must(t, os.Truncate(m.Storage.Source, 2<<20))
			err := m.do(step(m))
			formats := m.called("drbdadm create-md") || m.called("mkfs")
			if formats != (want == "") {
				t.Errorf("%T: %v, want %q, after %q", step(m), err, want, m.calls)
			}
			if want != "" {
				wantError(t, err, want)
				m.wantMark("")
				if m.called("wipefs") {
					t.Errorf("%T erases a disk that %s", step(m), want)
				}
			}
		}
	}
}

func TestDataSurvivesExt4(t *testing.T) {
	needRoot(t)
	m := newMachine(t, Shared)
	m.need("mkfs.ext4", "blkid", "mount", "umount", "mountpoint")
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skipf("needs loop devices: %v", err)
	}
	fill := m.formatted()
	original := m.local()
	m.write(m.Storage.Source, "")
	must(t, os.Truncate(m.Storage.Source, 32<<20), m.do(Format{Service: m.Service, SizeKiB: 31 << 10}, fill))
	m.wantUnmounted()
	must(t, m.Storage.mount(t.Context(), m.host()))
	m.wantTree("the copy", m.treeAt(m.onStorage(filesDir), m.dirs, ""), original)
	must(t, os.Remove(m.onStorage(filesDir, m.dirs[1], "from the other directory")))
	stored := m.treeAt(m.onStorage(filesDir), m.dirs, "")
	must(t, m.do(CopyAhead{Service: m.Service, Out: m.dirs}, CopyOut{m.Service, m.dirs}))
	m.wantTree("the copy of the copy", m.local(), stored)
}
