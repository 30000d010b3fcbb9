package datastep

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// awaitStamps lets the files become old enough for a stamp.
func awaitStamps() { <-time.After(timeResolution + 50*time.Millisecond) }

// rewriteUnnoticeably changes a file's contents, and keeps its size and its time.
func rewriteUnnoticeably(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, make([]byte, info.Size()), 0), os.Chtimes(path, time.Time{}, info.ModTime()))
}

// The service does all of this between the two passes, to files that are old enough to have stamps.
func TestSecondPassCopiesAllChangesAndNothingElse(t *testing.T) {
	m := newMachine(t, NFS)
	fill := m.formatted()
	at := func(name string) string { return m.dirs[0] + "/" + name }
	for _, name := range strings.Fields("kept rewritten chmodded deleted retyped linked current/page next/page dir/file moved/first") {
		m.write(at(name), name[:4])
	}
	released := time.Unix(1e9, 0) // as in archives that are built reproducibly
	must(t, os.Chtimes(at("current/page"), released, released), os.Chtimes(at("next/page"), released, released),
		os.Link(at("moved/first"), at("second")))
	_ = unix.Setxattr(at("current"), "user.release", []byte("1"), 0) // an old kernel's tmpfs has none
	awaitStamps()

	m.after("systemctl stop", func() {
		must(t, os.Link(m.onStorage(incomingDir, at("kept")), m.onStorage("first copy")),
			rewriteUnnoticeably(at("rewritten")), os.Chmod(at("chmodded"), 0o400), os.Remove(at("deleted")),
			os.Remove(at("retyped")), os.Mkdir(at("retyped"), 0o700), os.RemoveAll(at("dir")), os.Symlink("/etc", at("dir")),
			os.Link(at("linked"), at("linked too")), os.Rename(at("moved"), at("renamed")), os.Chmod(m.dirs[1], 0o710),
			os.Rename(at("current"), at("previous")), os.Rename(at("next"), at("current")))
		m.write(at("new/file"), "new")
	})
	must(t, m.do(fill))
	first, err := os.Stat(m.disk + "/first copy")
	must(t, err, os.Remove(m.disk+"/first copy"))
	if last, err := os.Stat(m.disk + "/files" + at("kept")); err != nil || !os.SameFile(first, last) {
		t.Errorf("an unchanged file was copied again while the service was down: %v", err)
	}
	m.wantTree("the copy", m.stored(), m.local())
}

// A write to a page that is dirty already changes none of the file's times.
func TestSecondPassCopiesWritesToMappedFiles(t *testing.T) {
	// On one file system, the flush of the copy would hide a missing flush of the source.
	source, target := tempDirIn(t, "/var/tmp"), tempDirIn(t, "/dev/shm")+"/copy"
	var system unix.Statfs_t
	if must(t, unix.Statfs(source, &system)); system.Type == unix.TMPFS_MAGIC {
		t.Skip("needs /var/tmp on a disk")
	}
	must(t, os.WriteFile(source+"/table", []byte("..."), 0o600))
	file, err := os.OpenFile(source+"/table", os.O_RDWR, 0)
	must(t, err)
	mapped, err := unix.Mmap(int(file.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err, file.Close())
	mapped[0] = '1'
	awaitStamps()
	copying := transfer{map[string]string{source: target}, [][]string{{"-T", source, target}}, t.TempDir() + "/stamps"}
	must(t, copying.firstPass(t.Context(), Host{Programs: SystemPrograms{}}))
	mapped[1] = '2'
	must(t, unix.Munmap(mapped), copying.secondPass(t.Context(), Host{Programs: SystemPrograms{}}))
	if got, err := os.ReadFile(target + "/table"); string(got) != "12." {
		t.Errorf("the copy has %q, %v", got, err)
	}
}

func tempDirIn(t *testing.T, parent string) string {
	dir, err := os.MkdirTemp(parent, "datastep")
	if err != nil {
		t.Skipf("needs a directory in %s: %v", parent, err)
	}
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	return dir
}

// Where times are coarse, a file that has just changed can change again without getting a new one.
func TestFirstPassDoesNotVouchForAYoungFile(t *testing.T) {
	const attempts = 20 // on a busy host, the file may grow old before the pass has seen it
	for range attempts {
		began, source, target := time.Now(), t.TempDir(), t.TempDir()+"/copy"
		must(t, os.WriteFile(source+"/table", nil, 0o600))
		copying := transfer{map[string]string{source: target}, [][]string{{"-T", source, target}}, t.TempDir() + "/stamps"}
		must(t, copying.refresh(t.Context(), Host{Programs: SystemPrograms{}}))
		if stamps, err := os.ReadFile(copying.stampFile); err == nil && len(stamps) == 0 {
			return
		} else if time.Since(began) < timeResolution/2 {
			t.Fatalf("the young file has a stamp: %x, %v", stamps, err)
		}
	}
	t.Error("each attempt has left a stamp")
}

func TestFirstPassToleratesOnlyVanishedFiles(t *testing.T) {
	const vanished = "cp: cannot stat 'tmp': No such file or directory"
	for output, want := range map[string]bool{
		vanished: true, vanished + "\ncp: skipping file 'db', as it was replaced while being copied": true,
		"": false, vanished + "\ncp: error writing 'db': No space left on device": false,
		"cp: setting attribute 'user.a' for 'db': Operation not supported": false,
	} {
		if got := onlyFilesVanished(&ExitError{Program: "cp", Status: 1, Output: output}); got != want {
			t.Errorf("%q: got %v", output, got)
		}
	}
}

func TestFullDiskIsFoundBeforeTheServiceStops(t *testing.T) {
	m := newMachine(t, Shared)
	fill := m.formatted()
	m.write(m.dirs[0]+"/large", strings.Repeat("x", 17<<20))
	if wantError(t, m.do(fill), "No space left"); m.called("systemctl stop") {
		t.Error("the service was stopped in vain")
	}
}
