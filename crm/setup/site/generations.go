package site

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
	"systole/crm/view/sitebackup"
)

// This file makes the scheduled backups, which are called generations. It deletes an old one only after a new one is on the disk,
// and only files with exactly the name pattern of a generation.

// generation is the time layout of a scheduled backup's file name, in UTC.
const generation = "site-20060102-150405.tar.gz"

// incompleteArchive is the name of the latest backup of a damaged site. It does not count as a generation, so hourly
// retries neither fill the disk nor displace good backups.
const incompleteArchive = "site-incomplete.tar.gz"

func IsRemote(dir string) bool {
	var disk unix.Statfs_t
	remote := []uint32{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC}
	return unix.Statfs(dir, &disk) == nil && slices.Contains(remote, uint32(disk.Type))
}

// Generations returns the scheduled backups in a directory, the oldest first. A directory that cannot be read has none.
func Generations(dir string) (archives []sitebackup.Archive) {
	entries, _ := os.ReadDir(dir) // the next backup reports the error
	for _, e := range entries {
		began, err := time.Parse(generation, e.Name())
		if err != nil {
			continue
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
			archives = append(archives, sitebackup.Archive{Path: filepath.Join(dir, e.Name()), Time: began, Size: uint64(info.Size())})
		}
	}
	return archives
}

// Generation is a scheduled backup that has just been made.
type Generation struct {
	Path     string
	began    time.Time
	roomUsed uint64 // the most bytes that it took while it was made
}

// AddGeneration makes a backup in a schedule's directory. It deletes no other.
func (s Site) AddGeneration(ctx context.Context, schedule sitebackup.Schedule, now time.Time) (Generation, error) {
	dir := schedule.Directory
	if schedule.Remote && !IsRemote(dir) {
		return Generation{}, exit.Errorf(exit.CantCreate, "the network file system with %s is not mounted on this machine; mount it", dir)
	}
	if err := s.checkOutside(dir); err != nil {
		return Generation{}, err
	}
	if err := nofollow.MkdirAll(dir, 0o700); err != nil {
		return Generation{}, exit.With(exit.CantCreate, err)
	}
	if err := sweep(dir); err != nil {
		return Generation{}, err
	}
	to := destination{
		complete: filepath.Join(dir, now.UTC().Format(generation)), incomplete: filepath.Join(dir, incompleteArchive),
		reserve: scheduledReserve(dir),
	}
	roomUsed, err := s.backUpTo(ctx, to)
	return Generation{Path: to.complete, began: now, roomUsed: roomUsed}, err
}

// Rotate deletes the generations that a schedule no longer keeps, now that this one exists.
func (g Generation) Rotate(schedule sitebackup.Schedule) error {
	// The new name must reach the disk before a deletion does. Some network file systems have no such call, and answer EINVAL.
	if err := nofollow.SyncDir(schedule.Directory); err != nil && !errors.Is(err, unix.EINVAL) {
		return err
	}
	free, _ := diskSpace(schedule.Directory)
	growth := g.roomUsed / 10
	needed := scheduledReserve(schedule.Directory) + g.roomUsed + growth
	shortfall := needed - min(free, needed)
	var failures []error
	for _, archive := range schedule.Surplus(schedule.Days(Generations(schedule.Directory), g.began), shortfall) {
		failures = append(failures, os.Remove(archive.Path))
	}
	return errors.Join(failures...)
}

// scheduledReserve is the space that scheduled backups leave free: a tenth of the file system, up to 4 GiB. Nobody watches them, and
// their directory is usually on the disk that also has the machine's logs and the cluster's state.
func scheduledReserve(dir string) uint64 {
	_, size := diskSpace(dir)
	return max(reserve, min(size/10, 4<<30))
}

// sweep removes what killed backups have left in a directory.
func sweep(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		// renameio names the temporary file of an archive ".NAME" plus random digits.
		pending := e.Name()[0] == '.' && isGeneration(strings.TrimRight(e.Name()[1:], "0123456789"))
		if pending || strings.HasPrefix(e.Name(), workPrefix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

func isGeneration(name string) bool {
	_, err := time.Parse(generation, name)
	return err == nil
}
