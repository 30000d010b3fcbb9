package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// This file has the operations on a site's storage that several steps use: checking, mounting and marking it.

type Kind string

const (
	Mirrored Kind = "mirrored" // a disk in each machine, and DRBD
	Shared   Kind = "shared"   // one disk that both machines see
	NFS      Kind = "nfs"
)

type Storage struct {
	Kind     Kind
	Source   string // this machine's disk, or SERVER:/EXPORT
	Mount    string // the mount point
	Options  string // for mount
	MarkFile string
	UUID     string // of the file system that [Format] makes on a disk
	DRBD     DRBD   // only if it is Mirrored
	// BesideSBD is true if the cluster has an SBD fencing disk, which blkid would report as blank.
	BesideSBD bool
}

type DRBD struct {
	Resource string
	Minor    int
}

func (d DRBD) device() string { return "/dev/drbd" + strconv.Itoa(d.Minor) }

func (d DRBD) adm(args ...string) operation {
	return program(append(append([]string{"drbdadm"}, args...), d.Resource)...)
}

// Mark records in [Storage.MarkFile] what a step has done with this machine's storage. Earlier releases read it too.
type Mark string

const (
	Formatted  Mark = "new"      // the storage is empty, or has only a copy of files that are still in use elsewhere
	HasData    Mark = "data"     // the site's data was created here
	SecondHalf Mark = "mirror"   // the disk is the empty half of a mirror, and gets its data from the peer
	Returned   Mark = "returned" // --remove has handed the service and its data back to this machine
)

// Text is the content of the mark's file, for a [Storage.Source].
func (m Mark) Text(source string) string { return string(m) + " " + source + "\n" }

func (s Storage) mark(m Mark) operation {
	return func(context.Context, Host) error { return writeDurably(s.MarkFile, m.Text(s.Source)) }
}

// writeDurably replaces a file atomically, and syncs it so that it survives a power failure.
func writeDurably(path, text string) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := renameio.WriteFile(path, []byte(text), 0o644, renameio.WithTempDir(dir)); err != nil {
		return err
	}
	return syncFileSystem(dir)
}

func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return &os.PathError{Op: "sync", Path: dir, Err: err}
	}
	return nil
}

// checkBlank refuses to format a disk that is not known to be blank, or that is not the one which DRBD would use.
func (s Storage) checkBlank(ctx context.Context, h Host) error {
	if s.Kind == Mirrored { // an existing resource file is not overwritten, and may name another disk
		if named, err := h.output(ctx, "drbdadm", "sh-ll-dev", s.DRBD.Resource); err != nil || named != s.Source {
			const remedy = "/etc/drbd.d/systole-%s.res does not name %s for this machine; correct it there"
			return errors.Join(err, fmt.Errorf(remedy, s.DRBD.Resource, s.Source))
		}
	}
	const nothingFound = 2 // blkid's exit status for a device without any signature
	found, err := h.output(ctx, "blkid", "--probe", "--no-part-details", s.Source)
	if err == nil {
		return fmt.Errorf("%s is not blank\n%s", s.Source, found)
	}
	if f, ok := errors.AsType[*ExitError](err); !ok || f.Status != nothingFound {
		return fmt.Errorf("%s is not blank\n%w", s.Source, err)
	}
	if !s.BesideSBD || !h.Programs.Has("sbd") {
		return nil
	}
	isSBD, err := h.succeeds(ctx, "sbd", "-d", s.Source, "dump")
	if isSBD {
		return fmt.Errorf("%s is the sbd disk; the data needs a disk of its own", s.Source)
	}
	return err
}

// createMetadata writes DRBD's metadata. An interrupt is deferred, or the disk would be neither blank nor usable.
func (s Storage) createMetadata(ctx context.Context, h Host) error {
	return h.uninterrupted(ctx, s.DRBD.adm("create-md", "--force"))
}

func (h Host) isMounted(ctx context.Context, dir string) (bool, error) {
	return h.succeeds(ctx, "mountpoint", "-q", dir)
}

// mount mounts the NFS export, or the backing disk directly, without DRBD.
func (s Storage) mount(ctx context.Context, h Host) error {
	if s.Kind == NFS {
		h.lock = nil // mount may start a daemon, which would inherit the lock and hold it forever
		return h.run(ctx, "mount", "-t", "nfs", "-o", s.Options, s.Source, s.Mount)
	}
	return h.run(ctx, "mount", "-t", "ext4", "-o", s.Options+",async", s.Source, s.Mount)
}

func (s Storage) unmount(ctx context.Context, h Host) error {
	if mounted, err := h.isMounted(ctx, s.Mount); !mounted {
		return err
	}
	return h.run(ctx, "umount", s.Mount)
}

// whileMounted mounts a storage that the cluster does not use, runs ops, and unmounts it. A leftover mount is removed first.
func (s Storage) whileMounted(ops ...operation) operation {
	return func(ctx context.Context, h Host) error {
		if err := os.MkdirAll(s.Mount, 0o755); err != nil {
			return err
		}
		if err := s.unmount(ctx, h); err != nil {
			return err
		}
		err := h.inOrder(ctx, append([]operation{s.mount}, ops...)...)
		return errors.Join(err, h.uninterrupted(ctx, s.unmount))
	}
}

// JoinMirror makes a blank disk the half of a mirror that gets its data from the other.
type JoinMirror struct{ Storage Storage }

func (j JoinMirror) Run(ctx context.Context, h Host) error {
	s := j.Storage
	return h.inOrder(ctx, s.checkBlank, s.mark(SecondHalf), s.createMetadata)
}

// Seal is the step that writes the mark [HasData]: the storage now has the authoritative data, so [Fill] refuses it.
type Seal struct{ Storage Storage }

func (s Seal) Run(ctx context.Context, h Host) error { return s.Storage.mark(HasData)(ctx, h) }
