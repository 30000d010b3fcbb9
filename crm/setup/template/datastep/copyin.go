package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// CopyIn is the step of --update that adds local directories to a service's storage. The service must be stopped, with its
// storage still mounted on this machine (see [Pause]). The originals stay for [SetAside]. If the storage already has such a directory, that is
// moved to a directory named replaced.*. The step fails if anything writes to the originals during the copy.
type CopyIn struct {
	Service Service
	Dirs    []string
}

func (c CopyIn) Run(ctx context.Context, h Host) error {
	return c.Service.locked(ctx, h, c.Service.checkMounted, c.Service.checkLocal(c.Dirs), c.copyOrDiscard)
}

// copyOrDiscard copies the directories. After a failure it removes the partial copy, which may have filled the storage.
func (c CopyIn) copyOrDiscard(ctx context.Context, h Host) error {
	copyDirs := c.Service.copyIn(c.Dirs)
	err := copyDirs(ctx, h)
	if err == nil {
		return nil
	}
	return errors.Join(err, h.uninterrupted(ctx, removeTree(c.Service.onStorage(incomingDir))))
}

// checkLocal fails if a directory is already mounted from the storage, because it would be copied onto itself.
func (s Service) checkLocal(dirs []string) operation {
	return func(ctx context.Context, h Host) error {
		dir, err := h.firstMounted(ctx, dirs...)
		if dir == "" {
			return err
		}
		return fmt.Errorf("%s is on the storage by now", dir)
	}
}

// inward returns the copy of local directories to incomingDir.
func (s Service) inward(h Host, dirs []string) transfer {
	t := transfer{copyOf: map[string]string{}, stampFile: h.systemPath("run", "systole-"+s.Attribute+".in")}
	for _, dir := range dirs {
		t.copyOf[dir] = s.onStorage(incomingDir, dir)
	}
	t.commands = [][]string{slices.Concat([]string{"--parents"}, dirs, []string{s.onStorage(incomingDir)})} // one cp keeps all hard links
	return t
}

// copyIn completes the copy of dirs in incomingDir, and then renames each into filesDir, so that no partial copy is ever in use.
func (s Service) copyIn(dirs []string) operation {
	return func(ctx context.Context, h Host) error {
		ops := []operation{whileUnchanged(dirs, s.makeDirs, s.inward(h, dirs).secondPass)}
		for _, dir := range dirs {
			ops = append(ops, s.putInPlace(dir))
		}
		return h.inOrder(ctx, append(ops, removeTree(s.onStorage(incomingDir)), syncOp(s.Storage.Mount))...)
	}
}

func syncOp(dir string) operation {
	return func(context.Context, Host) error { return syncFileSystem(dir) }
}

func (s Service) makeDirs(context.Context, Host) error {
	return errors.Join(os.MkdirAll(s.onStorage(incomingDir), 0o700), os.MkdirAll(s.onStorage(filesDir), 0o700))
}

// whileUnchanged runs ops, and fails if anything may have written to the directories meanwhile.
func whileUnchanged(dirs []string, ops ...operation) operation {
	return func(ctx context.Context, h Host) error {
		if err := refuseWriters(dirs); err != nil {
			return err
		}
		before, err := fingerprint(ctx, dirs)
		if err != nil {
			return err
		}
		if err := h.inOrder(ctx, ops...); err != nil {
			return err
		}
		if err := refuseWriters(dirs); err != nil {
			return err
		}
		after, err := fingerprint(ctx, dirs)
		if err != nil || after == before {
			return err
		}
		return fmt.Errorf("the files have changed during the copy; stop whatever else writes to %s",
			strings.Join(dirs, " "))
	}
}

func (s Service) putInPlace(dir string) operation {
	return func(context.Context, Host) error {
		target := s.onStorage(filesDir, dir)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := s.setAside(target); err != nil {
			return err
		}
		return os.Rename(s.onStorage(incomingDir, dir), target)
	}
}

func (s Service) setAside(path string) error {
	if found, err := exists(path); !found {
		return err
	}
	aside, err := os.MkdirTemp(s.Storage.Mount, "replaced.")
	if err != nil {
		return err
	}
	return os.Rename(path, filepath.Join(aside, filepath.Base(path)))
}
