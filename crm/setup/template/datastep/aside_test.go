package datastep

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// newStandby has outdated directories, and the service runs on the other machine. The immutable flag needs the real root.
func newStandby(t *testing.T, dirs ...string) *machine {
	needRoot(t)
	m := newMachine(t, Shared)
	if dirs != nil {
		m.dirs = nil
	}
	for _, dir := range dirs {
		m.dirs = append(m.dirs, m.root+dir)
	}
	m.prefersPeer = true
	return m
}

func (m *machine) setAside() SetAside { return SetAside{m.Service, m.dirs} }

// contents describes what is in the directories with some suffix, without the directories themselves.
func (m *machine) contents(suffix string) tree {
	return withoutTops(m.treeAt("", m.dirs, suffix), m.dirs)
}

func withoutTops(all tree, dirs []string) tree {
	maps.DeleteFunc(all, func(path, _ string) bool { return slices.Contains(dirs, path) })
	return all
}

func (m *machine) wantWritable(dir string, want bool) {
	m.Helper()
	err := os.Mkdir(dir+"/probe", 0o700)
	if (err == nil) != want {
		m.Errorf("writing to %s: %v", dir, err)
	}
	os.Remove(dir + "/probe")
}

func (m *machine) wantEmptyAndProtected() {
	m.Helper()
	if left := m.contents(""); len(left) > 0 {
		m.Errorf("the standby still shows %v", left)
	}
	for _, dir := range m.dirs {
		m.wantWritable(dir, false)
	}
}

func (m *machine) failOver(here bool) {
	m.prefersPeer = !here
	must(m.T, m.converge())
}

func TestOldCopyIsSetAsideAfterAnyMishap(t *testing.T) {
	needRoot(t)
	atEachCall(t, Shared, allMishaps, func(m *machine, _ mishap, try attempt) {
		originals, stored := withoutTops(m.inCluster(), m.dirs), m.stored()
		_ = try(m.setAside())
		must(m.T, m.do(m.setAside()))
		m.wantTree("what the running service sees", m.local(), stored)
		m.wantWritable(m.dirs[0]+"/sub", true)
		m.failOver(false)
		m.wantEmptyAndProtected()
		m.wantTree("the old copy", m.contents(".before-app"), originals)
	})
}

func TestFailoverWhileSettingAsideLeavesTheDataAlone(t *testing.T) {
	m := newStandby(t)
	m.inCluster()
	stored := m.stored()
	m.on("sh", func(_ context.Context, call func() error) error {
		m.failOver(true)
		return call()
	})
	must(t, m.do(m.setAside()))
	m.wantTree("what the service sees", m.local(), stored)
	m.wantWritable(m.dirs[0], true)
	m.failOver(false)
	m.wantEmptyAndProtected()
}

func TestAuthoritativeFilesAreNotSetAside(t *testing.T) {
	m := newStandby(t)
	originals := m.inCluster()
	for _, mark := range []Mark{Formatted, Returned} {
		m.setMark(mark)
		wantError(t, m.do(m.setAside()), "may be the data of app")
	}
	m.setMark(HasData)
	unmounted := m.setAside()
	m.dirs = nil // the owner has deleted the resources that mount them
	must(t, m.do(unmounted))
	m.dirs = unmounted.Dirs
	m.wantTree("the files", m.local(), originals)
}

func TestUnreadableMarkKeepsTheFilesInPlace(t *testing.T) {
	m := newStandby(t)
	originals := m.inCluster()
	must(t, os.RemoveAll(m.Storage.MarkFile), os.Mkdir(m.Storage.MarkFile, 0o755)) // even root cannot read that
	wantError(t, m.do(m.setAside()), "may be the data of app")
	m.wantTree("the files", m.local(), originals)

	must(t, os.Remove(m.Storage.MarkFile), m.do(m.setAside()))
	m.wantEmptyAndProtected()
}

func TestOldCopyIsPutBackAfterAnyMishap(t *testing.T) {
	needRoot(t)
	atEachCall(t, Shared, allMishaps, func(m *machine, _ mishap, try attempt) {
		m.prefersPeer = true
		originals := withoutTops(m.inCluster(), m.dirs)
		must(m.T, os.MkdirAll(m.root+"/etc/dpkg/dpkg.cfg.d", 0o755), m.do(m.setAside()))
		_ = try(SetAside{Service: m.Service})
		must(m.T, m.do(SetAside{Service: m.Service}))
		m.wantTree("the files", m.contents(""), originals)
		m.wantWritable(m.dirs[0], true)
		for _, pattern := range []string{"/var/lib/app.*", "/etc/systole/app.*", "/etc/dpkg/*/*"} {
			if left, _ := filepath.Glob(m.root + pattern); left != nil {
				m.Errorf("%q is left", left)
			}
		}
	})
}

func TestRemovalAfterSettingAside(t *testing.T) {
	needRoot(t)
	atEachCall(t, Mirrored, []mishap{killed}, func(m *machine, _ mishap, try attempt) {
		originals, stored := withoutTops(m.inCluster(), m.dirs), m.stored()
		must(m.T, m.do(m.setAside()))
		_ = try(m.removal()...)
		if m.hasResources {
			must(m.T, m.do(m.removal()...))
		}
		must(m.T, m.do(Unprotect{m.Service}))
		m.wantTree("the copy", m.local(), stored)
		m.wantWritable(m.dirs[0], true)
		kept := m.contents(".before-app")
		maps.Copy(kept, m.contents(".before-app.~1~"))
		m.wantTree("the old copy", kept, originals)
	})
}

// runHook runs the pre-invoke or post-invoke command, as dpkg would.
func (m *machine) runHook(name string) {
	m.Helper()
	_, rest, found := strings.Cut(m.read(m.root+"/etc/dpkg/dpkg.cfg.d/systole-service-app"), "\n"+name+"=")
	command, _, _ := strings.Cut(rest, "\n")
	if _, err := (SystemPrograms{}).Run(m.Context(), Command{Args: []string{"sh", "-c", command}}); err != nil || !found {
		m.Fatalf("%s=%s: %v", name, command, err)
	}
}

func TestPackagesMayWriteToTheMountPoint(t *testing.T) {
	m := newStandby(t, "/var/lib/app")
	dir := m.dirs[0]
	originals := withoutTops(m.inCluster(), m.dirs)
	must(t, os.MkdirAll(m.root+"/etc/dpkg/dpkg.cfg.d", 0o755), m.do(m.setAside()))
	m.runHook("pre-invoke")
	m.write(dir+"/sub/flag", "by a package")
	m.runHook("post-invoke")
	m.wantWritable(dir, false)
	m.wantWritable(dir+"/sub", false)

	m.failOver(true)
	m.runHook("pre-invoke")
	m.runHook("post-invoke")
	m.wantWritable(dir, true)
	m.failOver(false)

	must(t, m.do(m.setAside()))
	m.wantTree("the old copy", m.contents(".before-app"), originals)
	must(t, m.do(SetAside{Service: m.Service}))
	m.wantTree("the files that were put back", m.contents(""), originals)
	if m.read(dir+".standby-app/sub/flag") == "" {
		t.Error("the package's file is gone")
	}
}

func TestDirectoryOfAnRPMPackageStaysWritable(t *testing.T) {
	m := newStandby(t)
	m.inCluster()
	m.answers["rpm --query --file "+m.dirs[0]] = "app-1.0"
	must(t, m.do(m.setAside()))
	m.wantWritable(m.dirs[0], true)
	m.wantWritable(m.dirs[1], false)
}

func TestTheMachineKeepsWhatItNeeds(t *testing.T) {
	m := newStandby(t, "/home", "/var/lib/db", "/var/lib/app", "/opt/app", "/etc/postfix", "/var/spool/postfix")
	m.write(m.root+"/etc/passwd", "db:x:1:1::"+m.root+"/var/lib/db:/bin/bash\napp:x:2:2::"+m.root+"/var/lib/app:/sbin/nologin\n")
	stays := []string{"/home/ann/.ssh/authorized_keys", "/home/ann/.profile", "/var/lib/db/.ssh/id", "/opt/app/5/app.service"}
	goes := []string{
		"/home/ann/mail/inbox", "/home/ann/.cache/x", "/var/lib/db/15/table", "/var/lib/app/.orders", "/opt/app/5/orders",
		"/var/spool/postfix/maildrop/letter",
	}
	for _, file := range slices.Concat(stays, goes, []string{"/etc/postfix/main.cf"}) {
		m.write(m.root+file, "old")
	}
	must(t, os.Symlink("5", m.root+"/opt/app/current"), os.Symlink("loop", m.root+"/opt/app/loop"),
		os.Symlink("../opt/app/current/app.service", m.root+"/etc/app.service"), os.Symlink(m.root+"/opt/app/loop", m.root+"/etc/loop"))
	wantFiles := func(text string, files ...string) {
		t.Helper()
		for _, file := range files {
			if got := m.read(m.root + file); got != text {
				t.Errorf("%s has %q, want %q", file, got, text)
			}
		}
	}

	must(t, m.do(m.setAside(), m.setAside()))
	wantFiles("old", append(stays, "/etc/app.service", "/home.before-app/ann/mail/inbox")...)
	wantFiles("", goes...)
	wantFiles("old"+refusesMail, "/etc/postfix/main.cf")
	for dir, writable := range map[string]bool{
		"/home": false, "/home/ann": true, "/var/lib/db": false, "/var/lib/db/.ssh": true, "/opt/app/5": false,
		"/var/spool/postfix/maildrop": true, "/etc/postfix": true,
	} {
		m.wantWritable(m.root+dir, writable)
	}

	must(t, m.do(SetAside{Service: m.Service}))
	wantFiles("old", slices.Concat(stays, goes, []string{"/etc/postfix/main.cf"})...)
}

func TestUnreadableAccountsKeepTheLoginFilesInPlace(t *testing.T) {
	m := newStandby(t, "/var/lib/db")
	keys := m.dirs[0] + "/.ssh/authorized_keys"
	m.write(keys, "old")
	must(t, os.MkdirAll(m.root+"/etc/passwd", 0o755)) // even root cannot read that
	wantError(t, m.do(m.setAside()), "/etc/passwd")
	if m.read(keys) != "old" {
		t.Error("the keys are gone")
	}
}

func TestSettingAsideOnOverlayfs(t *testing.T) {
	m := newStandby(t, "/merged/app")
	m.write(m.root+"/lower/app/sub/orders", "old")
	for _, dir := range []string{"/upper", "/work", "/merged"} {
		must(t, os.Mkdir(m.root+dir, 0o755))
	}
	options := strings.ReplaceAll("lowerdir=@/lower,upperdir=@/upper,workdir=@/work,redirect_dir=off", "@", m.root)
	must(t, unix.Mount("overlay", m.root+"/merged", "overlay", 0, options), m.do(m.setAside()))
	m.wantEmptyAndProtected()
	if m.read(m.dirs[0]+".before-app/sub/orders") != "old" {
		t.Error("the old copy is incomplete")
	}
}
