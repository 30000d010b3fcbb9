package datastep

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// This file has the machine on which the tests run steps: real directories, mounts and coreutils, with stand-ins for
// the cluster, systemd, DRBD and the servers.

const (
	// namespaceOf is the user for whom the tests have been started again in a mount namespace.
	namespaceOf = "SYSTOLE_TEST_NAMESPACE_OF"
	// childRole makes the test program a caller of steps, which the test can kill.
	childRole = "SYSTOLE_TEST_CHILD"
	// cannotMount is the exit status of tests whose namespace is of no use.
	cannotMount = 77
)

func TestMain(m *testing.M) {
	if role := os.Getenv(childRole); role != "" {
		os.Exit(runChild(role, os.Args[1]))
	}
	if os.Getenv(namespaceOf) == "" {
		if status, started := runInNamespace(); started {
			os.Exit(status)
		}
	} else if furnishNamespace() != nil {
		os.Exit(cannotMount)
	}
	syscall.Umask(0o022)
	os.Exit(m.Run())
}

// runInNamespace also hides the machine's processes, among which each copy would look for writers.
func runInNamespace() (status int, started bool) {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), fmt.Sprint(namespaceOf, "=", os.Getuid()))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS, // this also makes all mounts private
	}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	_ = cmd.Run()
	status = cmd.ProcessState.ExitCode()
	return status, cmd.ProcessState != nil && status != cannotMount
}

// machinesDir has the root of each machine. cp keeps the owners of parent directories, and a user namespace does not
// know that of /tmp.
const machinesDir = "/srv"

func furnishNamespace() error {
	return errors.Join(
		unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""),
		unix.Mount("tmpfs", machinesDir, "tmpfs", 0, "mode=755"))
}

func isRealRoot() bool { return os.Getenv(namespaceOf) == "0" }

func needRoot(t *testing.T) {
	t.Helper()
	if !isRealRoot() {
		t.Skip("needs root, in a mount namespace")
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// machine implements [Programs] and [Cluster]. Both kinds of call are written as command lines.
type machine struct {
	Cluster // for the settings, which no step here changes
	*testing.T
	root string
	disk string // what a mount of the storage shows
	Service
	dirs []string // the service's

	// around, if set, makes each call.
	around func(ctx context.Context, line string, call func() error) error
	// real are programs that run although they have a stand-in.
	real    []string
	answers map[string]string // by the beginning of a command line

	mu    sync.Mutex
	calls []string

	hasOrigin, hasResources, isStopped, isPaused, isMoved, prefersPeer bool
	// isHandedBack is true if the cluster has only the resources of the storage.
	isHandedBack bool
}

// newMachine has a service whose directories are local, and a storage that is not mounted.
func newMachine(t *testing.T, kind Kind) *machine {
	t.Helper()
	if os.Getenv(namespaceOf) == "" {
		t.Skip("needs a mount namespace")
	}
	root, err := os.MkdirTemp(machinesDir, "machine")
	must(t, err)
	t.Cleanup(func() { os.Remove(root) })
	m := &machine{T: t, root: root, disk: root + "/disk"}
	m.tmpfs(root, "64m")
	m.tmpfs(m.disk, "16m")
	m.Service = Service{
		Name: "app", Node: "a", Attribute: "service-app", Group: "app", Volume: "app-data", Disks: "app-disks",
		Storage: Storage{
			Kind: kind, Source: root + "/sdb", Mount: root + "/srv/app", Options: "noatime", UUID: testUUID,
			MarkFile: root + "/etc/systole/app", DRBD: DRBD{Resource: "app", Minor: 1},
		},
	}
	m.dirs = []string{root + "/var/lib/app", root + "/opt/a b\n*"}
	m.answers = map[string]string{
		"drbdadm sh-ll-dev":                          m.Storage.Source,
		"drbdadm dstate":                             "UpToDate/Inconsistent",
		"blkid --probe --output":                     "on-the-mirror",
		"systemctl show --value --property=Id":       "app.service",
		"systemctl show --value --property=Triggers": "worker.service",
	}
	must(t, os.Mkdir(root+"/run", 0o755), os.MkdirAll(m.Storage.Mount, 0o755))
	return m
}

const testUUID = "01234567-89ab-cdef-0123-456789abcdef"

func (m *machine) tmpfs(dir, size string) {
	m.Helper()
	must(m.T, os.MkdirAll(dir, 0o755))
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=755,size="+size); err != nil {
		m.Skipf("needs to mount: %v", err)
	}
	m.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

func bind(from, to string) error { return unix.Mount(from, to, "", unix.MS_BIND, "") }

func (m *machine) isMounted(dir string) bool {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	must(m.T, err)
	return strings.Contains(string(mounts), " "+strings.NewReplacer(" ", `\040`, "\n", `\012`).Replace(dir)+" ")
}

func (m *machine) host() Host { return Host{Cluster: m, Programs: m, Root: m.root} }

func (m *machine) do(actions ...Action) error { return m.doUntil(m.Context(), actions...) }

func (m *machine) doUntil(ctx context.Context, actions ...Action) error {
	for _, a := range actions {
		if err := Do(ctx, a, m.host()); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) call(ctx context.Context, line string, do func() error) error {
	call := func() error {
		if err := ctx.Err(); err != nil {
			return err
		}
		m.mu.Lock()
		m.calls = append(m.calls, strings.ReplaceAll(line, m.root, ""))
		m.mu.Unlock()
		return do()
	}
	if m.around != nil {
		return m.around(ctx, line, call)
	}
	return call()
}

// on lets a function make the calls that begin with some words.
func (m *machine) on(words string, do func(ctx context.Context, call func() error) error) {
	m.around = func(ctx context.Context, line string, call func() error) error {
		if strings.HasPrefix(line, words) {
			return do(ctx, call)
		}
		return call()
	}
}

// after does something once a call has been made.
func (m *machine) after(words string, do func()) {
	m.on(words, func(_ context.Context, call func() error) error {
		defer do()
		return call()
	})
}

var errRefused = errors.New("refused")

func (m *machine) refuse(words string) {
	m.on(words, func(context.Context, func() error) error { return errRefused })
}

// stall makes a call hang until the user interrupts the step, which must run with the returned context.
func (m *machine) stall(words string) context.Context {
	ctx, interrupt := context.WithCancel(m.Context())
	m.Cleanup(interrupt)
	m.on(words, func(ctx context.Context, call func() error) error {
		_ = call()
		interrupt()
		<-ctx.Done()
		return ctx.Err()
	})
	return ctx
}

func (m *machine) called(words string) bool {
	return slices.ContainsFunc(m.calls, func(line string) bool { return strings.HasPrefix(line, words) })
}

// wantCalls checks that some calls were made in this order.
func (m *machine) wantCalls(beginnings ...string) {
	m.Helper()
	for _, line := range m.calls {
		if len(beginnings) > 0 && strings.HasPrefix(line, beginnings[0]) {
			beginnings = beginnings[1:]
		}
	}
	if len(beginnings) > 0 {
		m.Errorf("%q is missing or too early in\n%s", beginnings[0], strings.Join(m.calls, "\n"))
	}
}

func (m *machine) Has(string) bool { return true }

func (m *machine) Run(ctx context.Context, c Command) (out string, err error) {
	line := strings.Join(c.Args, " ")
	err = m.call(ctx, line, func() (err error) {
		for words, answer := range m.answers {
			if strings.HasPrefix(line, words) {
				out = answer + "\n"
				return nil
			}
		}
		out, err = m.standIn(ctx, c)
		return err
	})
	return out, err
}

func (m *machine) standIn(ctx context.Context, c Command) (string, error) {
	name, last := c.Args[0], c.Args[len(c.Args)-1]
	if slices.Contains(m.real, name) {
		return SystemPrograms{}.Run(ctx, c)
	}
	switch name {
	case "modprobe", "drbdadm", "drbdsetup", "udevadm", "systemctl", "mkfs.ext4", "wipefs":
		return "", nil
	case "blkid", "sbd", "rpm":
		return "", &ExitError{Program: name, Status: 2}
	case "mountpoint": // the real one would take most of the tests' time
		if m.isMounted(last) {
			return "", nil
		}
		return "", &ExitError{Program: name, Status: 32}
	case "umount":
		return "", unix.Unmount(last, 0)
	case "mount":
		if last == m.Storage.Mount {
			return "", bind(m.disk, last)
		}
		return "", bind(m.onStorage(filesDir, last), last)
	}
	return SystemPrograms{}.Run(ctx, c)
}

// converge mounts and unmounts as the cluster would.
func (m *machine) converge() (err error) {
	m.prefersPeer = m.prefersPeer && !m.isMoved // a service stays where it has been moved
	runs := m.hasResources && !m.isStopped && !m.prefersPeer
	if runs && !m.isMounted(m.Storage.Mount) {
		err = bind(m.disk, m.Storage.Mount)
	}
	for _, dir := range m.dirs {
		switch wanted := runs && !m.isPaused; {
		case wanted && !m.isMounted(dir):
			err = errors.Join(err, os.MkdirAll(dir, 0o755), bind(m.onStorage(filesDir, dir), dir))
		case !wanted && m.isMounted(dir):
			err = errors.Join(err, unix.Unmount(dir, 0))
		}
	}
	if !runs && m.isMounted(m.Storage.Mount) {
		err = errors.Join(err, unix.Unmount(m.Storage.Mount, 0))
	}
	return err
}

func (m *machine) change(ctx context.Context, verb string, resources []string, state *bool, to bool) error {
	return m.call(ctx, "cluster "+verb+" "+strings.Join(resources, " "), func() error {
		if !m.hasResources {
			return errors.New("no such resource")
		}
		*state = to
		return m.converge()
	})
}

func (m *machine) AnyNodeHas(ctx context.Context, attribute, value string) (bool, error) {
	has := m.hasOrigin && attribute == "service-app" && value == "origin"
	return has, m.call(ctx, "cluster attribute", func() error { return nil })
}

func (m *machine) MountPoints(ctx context.Context) ([]string, error) {
	dirs := m.dirs
	if m.isHandedBack {
		dirs = nil
	}
	return dirs, m.call(ctx, "cluster mount points", func() error { return nil })
}

func (m *machine) Secret(ctx context.Context, resource, parameter string) (string, error) {
	return `canary'\` + parameter, m.call(ctx, "cluster secret "+resource, func() error { return nil })
}

func (m *machine) Start(ctx context.Context, resources []string) error {
	return m.change(ctx, "start", resources, &m.isStopped, false)
}

func (m *machine) RequestStart(ctx context.Context, resources []string) error {
	return m.change(ctx, "request", resources, &m.isStopped, false)
}

func (m *machine) Stop(ctx context.Context, resources []string) error {
	return m.change(ctx, "stop", resources, &m.isStopped, true)
}

func (m *machine) Move(ctx context.Context, resource, node string) error {
	return m.change(ctx, "move", []string{resource, node}, &m.isMoved, true)
}

func (m *machine) ClearMove(ctx context.Context, resource string) error {
	return m.change(ctx, "clear", []string{resource}, &m.isMoved, false)
}

func (m *machine) StopFrom(ctx context.Context, member string) error {
	return m.change(ctx, "pause", []string{member}, &m.isPaused, true)
}

func (m *machine) ClearTargetRole(ctx context.Context, members []string) error {
	return m.change(ctx, "resume", members, &m.isPaused, false)
}

func (m *machine) Delete(ctx context.Context, resources []string) error {
	if !slices.Contains(resources, m.Volume) {
		return m.change(ctx, "delete", resources, &m.isHandedBack, true)
	}
	return m.change(ctx, "delete", resources, &m.hasResources, false)
}

func (m *machine) write(path, text string) {
	m.Helper()
	must(m.T, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
}

// read returns "" for a file that does not exist.
func (m *machine) read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func (m *machine) setMark(mark Mark) { m.write(m.Storage.MarkFile, mark.Text(m.Storage.Source)) }

func (m *machine) mark() Mark {
	return Mark(strings.TrimSuffix(m.read(m.Storage.MarkFile), " "+m.Storage.Source+"\n"))
}

func (m *machine) wantMark(want Mark) {
	m.Helper()
	if m.mark() != want {
		m.Errorf("the mark is %q, want %q", m.mark(), want)
	}
}

// plant makes a tree with all that a careless copy loses. What the file system or the user cannot have is left out.
func (m *machine) plant(dir, text string) {
	m.Helper()
	for _, name := range []string{"plain", "-rf", "line\nbreak", `'"$(x) *?\`, "\xff\xfe", "sub/.hidden", "sparse"} {
		m.write(dir+"/"+name, text+name)
	}
	must(m.T,
		os.Truncate(dir+"/sparse", 4<<20),
		os.Link(dir+"/plain", dir+"/sub/second name"),
		os.Symlink("/nowhere", dir+"/dangling"),
		os.Symlink("..", dir+"/sub/up"),
		unix.Mkfifo(dir+"/pipe", 0o600),
		os.Mkdir(dir+"/empty", 0o700))
	_ = unix.Setxattr(dir+"/plain", "user.colour", []byte("red"), 0)
	if isRealRoot() {
		must(m.T, os.Chown(dir, 101, 102), os.Chown(dir+"/plain", 103, 104), os.Lchown(dir+"/dangling", 105, 106),
			unix.Setxattr(dir+"/plain", "trusted.colour", []byte("blue"), 0))
	}
	must(m.T, os.Chmod(dir, 0o750|fs.ModeSetgid), os.Chmod(dir+"/plain", 0o640|fs.ModeSetuid))
}

// tree describes each file below some directories.
type tree map[string]string

// treeAt describes directories that have a prefix and a suffix to their names.
func (m *machine) treeAt(prefix string, dirs []string, suffix string) tree {
	found := tree{}
	for _, dir := range dirs {
		top := prefix + dir + suffix
		_ = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				found[dir+strings.TrimPrefix(path, top)] = describe(path, info)
			}
			return nil
		})
	}
	return found
}

func (m *machine) local() tree  { return m.treeAt("", m.dirs, "") }
func (m *machine) stored() tree { return m.treeAt(m.disk+"/files", m.dirs, "") }

func describe(path string, info fs.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	text := fmt.Sprint(info.Mode(), " ", stat.Uid, ":", stat.Gid, " ", info.ModTime().UnixNano())
	if target, err := os.Readlink(path); err == nil {
		return text + " to " + target
	}
	if !info.Mode().IsRegular() {
		return text
	}
	for _, name := range []string{"user.colour", "trusted.colour"} {
		value := make([]byte, 16)
		if n, err := unix.Getxattr(path, name, value); err == nil {
			text += " " + string(value[:n])
		}
	}
	if isSparse := stat.Blocks*512 < stat.Size; isSparse {
		return fmt.Sprint(text, " sparse ", stat.Size)
	}
	content, _ := os.ReadFile(path)
	return fmt.Sprintf("%s %d names %x", text, stat.Nlink, sha256.Sum256(content))
}

func (m *machine) wantTree(what string, got, want tree) {
	m.Helper()
	if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 {
		m.Fatalf("%s (-want +got):\n%s", what, diff)
	}
}

// mishap is a way in which a step ends early.
type mishap string

const (
	signalBefore mishap = "a signal before"
	signalAfter  mishap = "a signal after"
	failure      mishap = "a failure of"
	lostAnswer   mishap = "a lost answer to" // the call has had its effect
	killed       mishap = "a kill before"    // nothing is cleaned up
)

// attempt carries out steps on a machine where they are bound to meet a mishap.
type attempt func(actions ...Action) error

// atEachCall runs a scenario for each mishap at each call that its attempt makes.
func atEachCall(t *testing.T, kind Kind, mishaps []mishap, story func(*machine, mishap, attempt)) {
	for _, how := range mishaps {
		for n, happened := 1, true; happened; n++ {
			happened = false
			t.Run(fmt.Sprint(how, " call ", n), func(t *testing.T) {
				m := newMachine(t, kind)
				story(m, how, func(actions ...Action) (err error) {
					happened, err = m.suffer(how, n, actions)
					return err
				})
				if n == 1 && !happened {
					t.Error("the story makes no call")
				}
			})
		}
	}
}

var allMishaps = []mishap{signalBefore, signalAfter, failure, lostAnswer, killed}

func (m *machine) suffer(how mishap, n int, actions []Action) (happened bool, err error) {
	ctx, interrupt := context.WithCancel(m.Context())
	defer interrupt()
	usual := m.around
	if usual == nil {
		usual = func(_ context.Context, _ string, call func() error) error { return call() }
	}
	defer func() {
		m.around = usual
		if r := recover(); r == killed {
			err = errors.New("killed")
		} else if r != nil {
			panic(r)
		}
	}()
	m.around = func(ctx context.Context, line string, call func() error) error {
		m.mu.Lock()
		n--
		isDue := n == 0
		m.mu.Unlock()
		if !isDue {
			return usual(ctx, line, call)
		}
		happened = true
		m.Logf("%s %q", how, line)
		switch how {
		case signalBefore:
			interrupt()
		case signalAfter:
			defer interrupt()
		case failure:
			return errRefused
		case lostAnswer:
			return errors.Join(usual(ctx, line, call), errRefused)
		case killed:
			panic(killed)
		}
		return usual(ctx, line, call)
	}
	err = m.doUntil(ctx, actions...)
	return happened, err
}
