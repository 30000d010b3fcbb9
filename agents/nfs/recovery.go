package nfs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/support/nofollow"
)

// recoveryMounted reports whether the recovery directory, which keeps the clients' state on shared storage, is bind-mounted on
// /var/lib/nfs (or none is configured). If something else is mounted there, other describes it.
func (a *Server) recoveryMounted(s server) (ours bool, other string, err error) {
	t, err := mounts.Read()
	if err != nil {
		return false, "", err
	}
	if s.infodir == "" {
		return true, "", nil // any mount on /var/lib/nfs is then the administrator's business
	}
	top, mounted := t.At(a.paths.lib)
	if mounted && t.Binds(top, realPath(s.infodir)) {
		return true, "", nil
	}
	if _, hidden := a.recovery(t, s); hidden {
		return false, "", fmt.Errorf("%s is mounted on %s, but a later mount hides one of these directories", s.infodir, a.paths.lib)
	}
	if mounted {
		other = fmt.Sprintf("%s of %s", top.Root, top.Source)
	}
	return false, other, nil
}

// recovery returns the bind mount of the recovery directory, even if a later mount hides it.
func (a *Server) recovery(t mounts.Table, s server) (mounts.Mount, bool) {
	for _, m := range t {
		if s.infodir != "" && m.Point == a.paths.lib && t.Bound(m, realPath(s.infodir)) {
			return m, true
		}
	}
	return mounts.Mount{}, false
}

// realPath resolves symbolic links, as the mount table does.
func realPath(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// mountRecovery bind-mounts the recovery directory, if there is one, on /var/lib/nfs, and clears outdated exports.
func (a *Server) mountRecovery(s server) error {
	if s.infodir == "" {
		if a.paths.stale() {
			return a.forgetExports()
		}
		return nil
	}
	if err := a.populate(s.infodir); err != nil {
		return err
	}
	if err := unix.Mount(s.infodir, a.paths.lib, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s on %s: %w", s.infodir, a.paths.lib, err)
	}
	return a.forgetExports()
}

// forgetExports empties etab, whose entries are from another node or an earlier boot. The exportfs resources add them again.
func (a *Server) forgetExports() error {
	if err := nofollow.WriteFile(a.paths.state("etab"), nil, 0o644); err != nil {
		return fmt.Errorf("cannot clear the export table: %w", err)
	}
	return nil
}

// populate creates the files that the daemons expect in a recovery directory. Directories get the owners of the local ones.
func (a *Server) populate(infodir string) error {
	for _, dir := range []string{"", "nfsdcld", "v4recovery", "sm", "sm.bak"} {
		path := filepath.Join(infodir, dir)
		if err := nofollow.MkdirAll(path, 0o755); err != nil {
			return fmt.Errorf("cannot set up the recovery directory: %w", err)
		}
		var st unix.Stat_t
		if dir == "" || unix.Stat(a.paths.state(dir), &st) != nil {
			continue
		}
		if err := os.Lchown(path, int(st.Uid), int(st.Gid)); err != nil {
			return fmt.Errorf("cannot set up the recovery directory: %w", err)
		}
	}
	for _, file := range []string{"rmtab", "etab"} {
		f, err := nofollow.OpenFile(filepath.Join(infodir, file), os.O_CREATE|os.O_RDONLY, 0o644)
		if err != nil {
			return fmt.Errorf("cannot set up the recovery directory: %w", err)
		}
		f.Close()
	}
	return nil
}

// unmountRecovery unmounts the recovery directory and what is mounted on it, but no mount that it hides.
func (a *Server) unmountRecovery(ctx context.Context, s server) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		t, err := mounts.Read()
		if err != nil {
			return err
		}
		m, ok := a.recovery(t, s)
		if !ok {
			return nil
		}
		if cover, covered := t.Cover(m); covered {
			return fmt.Errorf("the recovery directory on %s is hidden by a later mount of %s on %s; unmount the later mount first", a.paths.lib, cover.Source, cover.Point)
		}
		next := t.Unmounts(m)[0].Point
		switch err := unix.Unmount(next, unix.UMOUNT_NOFOLLOW); {
		case err == nil:
			continue
		case !errors.Is(err, unix.EBUSY):
			return fmt.Errorf("cannot unmount %s: %w", next, err)
		}
		a.evict(ctx, next)
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is in use: %v", next, mounts.Users(next))
		case <-tick.C:
		}
	}
}

// evict ends the processes that use a mount, such as the NFS client's rpc.statd after a package upgrade has restarted it.
func (a *Server) evict(ctx context.Context, dir string) {
	for _, u := range mounts.Users(dir) {
		if u.PID != os.Getpid() && u.PID != 1 {
			a.log.Warn("killing a process that blocks the unmount", "dir", dir, "process", u.String())
			endProcess(ctx, u.PID)
		}
	}
}
