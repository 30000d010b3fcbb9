package datastep

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file copies a service's directories in two passes, so that the service stops only for what has changed. The first pass
// runs beside the service, and notes a stamp of each file before it copies. The second runs while nothing writes: it deletes each
// copy that is not proven to be current, and copies what is then missing. Without a first pass, nothing is proven.

// transfer is a copy of some directories into places that only root can reach, because the second pass trusts what is there.
type transfer struct {
	// copyOf has the place of each source directory's copy.
	copyOf map[string]string
	// commands are the arguments for cp that make the copies.
	commands [][]string
	// stampFile is in /run, so that no stamp outlasts the writes that a power cut has lost.
	stampFile string
}

// stamp identifies a path with one state of its contents and attributes, by the time of its last change. That cannot be forged.
type stamp uint64

func stampOf(path string, stat *syscall.Stat_t) stamp {
	sum := fnv.New64a()
	fmt.Fprint(sum, path, "\x00", stat.Ino, stat.Size, stat.Ctim.Nano())
	return stamp(sum.Sum64())
}

// timeResolution covers the coarsest timestamps. A file that is younger may change again without getting a new time.
const timeResolution = 2 * time.Second

// firstPass copies the directories while they are in use. That may take hours, so it then catches up once.
func (t transfer) firstPass(ctx context.Context, h Host) error {
	return h.inOrder(ctx, t.refresh, t.refresh)
}

func (t transfer) refresh(ctx context.Context, h Host) error {
	var stamps []stamp
	for source := range t.copyOf {
		err := walk(ctx, source, func(path string, stat *syscall.Stat_t) {
			if time.Since(time.Unix(stat.Ctim.Unix())) > timeResolution {
				stamps = append(stamps, stampOf(path, stat))
			}
		})
		// A write to a mapped page changes the file's time only if the page is clean.
		if err = errors.Join(err, syncFileSystem(source)); err != nil {
			return err
		}
	}
	if err := t.prune(ctx); err != nil { // only now, so that a change is caught by the old stamps or by the new ones
		return err
	}
	if err := t.copyMissing(ctx, h, onlyFilesVanished); err != nil {
		return err
	}
	encoded, _ := binary.Append(nil, binary.NativeEndian, stamps) // it fails only for another type
	return os.WriteFile(t.stampFile, encoded, 0o600)
}

// secondPass makes the copies exact. Nothing may write to the directories meanwhile.
func (t transfer) secondPass(ctx context.Context, h Host) error {
	for source := range t.copyOf { // some file systems note the change of a mapped page only when they write it
		if err := syncFileSystem(source); err != nil {
			return err
		}
	}
	if err := t.prune(ctx); err != nil {
		return err
	}
	return t.copyMissing(ctx, h, func(error) bool { return false })
}

// copyMissing also sets the attributes of all directories again. With --update, cp leaves the current files alone.
func (t transfer) copyMissing(ctx context.Context, h Host, isHarmless func(error) bool) error {
	for _, arguments := range t.commands {
		// The explicit --preserve=xattr makes a lost extended attribute an error.
		cp := slices.Concat([]string{"cp", "--archive", "--preserve=xattr", "--update"}, arguments)
		_, err := h.Programs.Run(ctx, Command{Args: cp, Env: []string{"LC_ALL=C"}, Lock: h.lock})
		if err != nil && !isHarmless(err) {
			return err
		}
	}
	for _, copied := range t.copyOf {
		if err := syncFileSystem(copied); err != nil {
			return err
		}
	}
	return nil
}

// onlyFilesVanished reports whether cp has complained only of files that the service has deleted or replaced.
func onlyFilesVanished(err error) bool {
	failure, hasRun := errors.AsType[*ExitError](err)
	return hasRun && failure.Status == 1 && !slices.ContainsFunc(strings.Split(failure.Output, "\n"), func(line string) bool {
		return !strings.HasSuffix(line, "No such file or directory") && !strings.HasSuffix(line, "replaced while being copied")
	})
}

// prune deletes the copies that no stamp shows to be current. It uses the stamps up, because the copies change next.
func (t transfer) prune(ctx context.Context) error {
	encoded, err := os.ReadFile(t.stampFile)
	if err = errors.Join(err, os.Remove(t.stampFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stamps := make([]stamp, len(encoded)/binary.Size(stamp(0)))
	if _, err := binary.Decode(encoded, binary.NativeEndian, stamps); err != nil {
		return err
	}
	slices.Sort(stamps)
	for source, top := range t.copyOf {
		err := filepath.WalkDir(top, func(copied string, entry fs.DirEntry, err error) error {
			if copied == top && errors.Is(err, fs.ErrNotExist) {
				return nil
			} else if err = errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			switch stateOf(entry, source+strings.TrimPrefix(copied, top), stamps) {
			case current:
				return nil
			case changedDirectory:
				return clearAttributes(copied)
			}
			if err := os.RemoveAll(copied); err != nil || !entry.IsDir() {
				return err
			}
			return filepath.SkipDir
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// copyState is how a copy compares with its original.
type copyState int

const (
	outdated         copyState = iota
	current                    // the first pass has seen the original as it is now
	changedDirectory           // what is in it may be current
)

func stateOf(copied fs.DirEntry, original string, sortedStamps []stamp) copyState {
	now, err := os.Lstat(original)
	if err != nil || now.Mode().Type() != copied.Type() {
		return outdated
	}
	_, isUnchanged := slices.BinarySearch(sortedStamps, stampOf(original, now.Sys().(*syscall.Stat_t)))
	switch {
	case now.IsDir() && isUnchanged:
		return current
	case now.IsDir():
		return changedDirectory
	}
	// Another directory may have had the name of its parent just while cp ran.
	if info, err := copied.Info(); isUnchanged && err == nil && info.Size() == now.Size() && info.ModTime().Equal(now.ModTime()) {
		return current
	}
	return outdated
}

// clearAttributes takes from a directory what cp would only add to: the special bits of its mode, and its extended attributes.
func clearAttributes(dir string) error {
	const maxList = 64 << 10 // see xattr(7)
	names := make([]byte, maxList)
	length, _ := unix.Llistxattr(dir, names) // the file system may have none
	for name := range strings.SplitSeq(string(names[:max(0, length)]), "\x00") {
		_ = unix.Lremovexattr(dir, name) // a security label cannot be removed, but cp replaces it
	}
	return os.Chmod(dir, 0o700)
}

// CopyAhead is the first pass for a [CopyIn] of the directories In, and a [CopyOut] of the directories Out. The service may run.
// It fails unless this machine has room for Out.
type CopyAhead struct {
	Service Service
	In, Out []string
}

func (c CopyAhead) Run(ctx context.Context, h Host) error {
	s := c.Service
	ops := []operation{s.checkMounted, s.discardCopies(c.Out)}
	if len(c.Out) > 0 {
		ops = append(ops, s.checkRoom(c.Out), makeTempCopies(c.Out), s.outward(h, c.Out).firstPass)
	}
	if len(c.In) > 0 {
		ops = append(ops, s.checkLocal(c.In), s.makeDirs, s.inward(h, c.In).firstPass)
	}
	return s.locked(ctx, h, ops...)
}

// DiscardCopies undoes a [CopyAhead], whose copies may have filled a disk.
type DiscardCopies struct {
	Service Service
	Out     []string
}

func (d DiscardCopies) Run(ctx context.Context, h Host) error {
	return d.Service.locked(ctx, h, d.Service.discardCopies(d.Out))
}

func (s Service) discardCopies(out []string) operation {
	return func(ctx context.Context, h Host) error {
		return h.inOrder(ctx, removeTempCopies(out), removeTree(s.onStorage(incomingDir)))
	}
}
