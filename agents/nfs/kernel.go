package nfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/support/process"
	"systole/resources"
)

// paths are the directories with the state of the server and its daemons.
type paths struct {
	lib  string // the state directory of nfs-utils
	nfsd string // the mount point of the kernel's nfsd file system
	// anchor is a second mount of nfsd. It keeps the server alive when Debian's package upgrade unmounts the usual one.
	anchor string
}

var system = paths{lib: "/var/lib/nfs", nfsd: "/proc/fs/nfsd", anchor: "/run/systole-nfsd"}

func (p paths) state(name string) string { return filepath.Join(p.lib, name) }

// threads returns the number of the server's kernel threads; 0 if it does not run.
func (p paths) threads() (int, error) {
	text, err := os.ReadFile(filepath.Join(p.nfsd, "threads"))
	if errors.Is(err, fs.ErrNotExist) { // no nfsd in this kernel, or its files are not mounted
		return threadsOf("/proc/net/rpc/nfsd")
	}
	if err != nil {
		return 0, fmt.Errorf("cannot read the number of NFS server threads: %w", err)
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// threadsOf reads the line "th N ..." of the server's statistics.
func threadsOf(file string) (int, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "th" {
			return strconv.Atoi(f[1])
		}
	}
	return 0, err
}

// endGrace ends the NFS 4 grace period, so that clients can open files at once. No client can reclaim a lock afterwards.
func (p paths) endGrace() error {
	err := os.WriteFile(filepath.Join(p.nfsd, "v4_end_grace"), []byte("Y\n"), 0)
	if err != nil && !errors.Is(err, unix.EBUSY) { // EBUSY: the grace period is already over
		return fmt.Errorf("cannot end the grace period: %w", err)
	}
	return nil
}

// leaseSlack allows for the kernel, which expires leases only periodically.
const leaseSlack = 2 * time.Second

// awaitLease waits for the lease time, after which no client holds a file.
func (p paths) awaitLease(ctx context.Context) error {
	text, err := os.ReadFile(filepath.Join(p.nfsd, "nfsv4leasetime"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	seconds, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fmt.Errorf("cannot read the NFS lease time: %w", err)
	}
	if !retry.Sleep(ctx, time.Duration(seconds)*time.Second+leaseSlack) {
		return fmt.Errorf("the clients' leases have not expired yet; set the stop timeout higher than the NFS lease time (%d s)", seconds)
	}
	return nil
}

// ensureMounted mounts a kernel file system on dir, unless it is there already.
func ensureMounted(fstype, dir string) error {
	t, err := mounts.Read()
	if err != nil {
		return err
	}
	if m, ok := t.At(dir); ok && m.Type == fstype {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("cannot create the mount point for %s: %w", fstype, err)
	}
	if err := unix.Mount(fstype, dir, fstype, unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("cannot mount %s on %s: %w", fstype, dir, err)
	}
	return nil
}

// environment is for the programs of nfs-utils.
var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// tool returns a program's path, "" if it is not installed.
func tool(name string) string {
	for _, dir := range []string{"/usr/sbin", "/sbin", "/usr/bin", "/bin"} {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// installed returns an ErrInstalled error for the first of the programs that is missing.
func installed(names ...string) error {
	for _, name := range names {
		if tool(name) == "" {
			return ocferr.Errorf(resources.ErrInstalled, "%s is not installed on this node: install nfs-kernel-server (nfs-utils)", name)
		}
	}
	return nil
}

// run runs a program that must succeed.
func run(ctx context.Context, name string, args ...string) error {
	exit, err := process.Run(ctx, process.Command{Path: tool(name), Args: args, Env: environment})
	return exitError(name, args, exit, err)
}

func exitError(name string, args []string, exit process.Exit, err error) error {
	switch {
	case err != nil:
		return err
	case exit.Killed:
		return fmt.Errorf("%s %s did not finish in time", name, strings.Join(args, " "))
	case exit.Code != 0:
		return fmt.Errorf("%s %s: exit %d: %s", name, strings.Join(args, " "), exit.Code, strings.ReplaceAll(exit.Text(), "\n", "; "))
	}
	return nil
}
