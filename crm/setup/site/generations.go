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

// This file makes the scheduled backups, which are called generations. It deletes an old one after a new one is on the disk,
// or earlier if the new one needs its room, but never the latest. It only deletes files with exactly the name pattern of a generation.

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
		path := filepath.Join(dir, e.Name())
		began, err := time.Parse(generation, e.Name())
		if err == nil && e.Type().IsRegular() && sizeOf(path) > 0 {
			archives = append(archives, sitebackup.Archive{Path: path, Time: began})
		}
	}
	return archives
}

// AddGeneration makes a backup in a schedule's directory.
func (s Site) AddGeneration(ctx context.Context, schedule sitebackup.Schedule, now time.Time) (archive string, _ error) {
	dir := schedule.Directory
	if schedule.Remote && !IsRemote(dir) {
		return "", exit.Errorf(exit.CantCreate, "the network file system with %s is not mounted on this machine; mount it", dir)
	}
	if err := s.checkOutside(dir); err != nil {
		return "", err
	}
	if err := nofollow.MkdirAll(dir, 0o700); err != nil {
		return "", exit.With(exit.CantCreate, err)
	}
	if err := sweep(dir); err != nil {
		return "", err
	}
	var older []string
	for _, a := range Generations(dir) {
		older = append(older, a.Path)
	}
	archive = filepath.Join(dir, now.UTC().Format(generation))
	older = slices.DeleteFunc(older, func(path string) bool { return path == archive })
	reserve := scheduledReserve(dir)
	err := s.backUpLeaving(ctx, archive, reserve)
	for errors.Is(err, errNoRoom) && deletingMakesRoom(dir, older, reserve) {
		s.Notify("Deleting " + older[0] + ", because the disk has no room for more backups.")
		if err := os.Remove(older[0]); err != nil {
			return "", err
		}
		older = older[1:]
		err = s.backUpLeaving(ctx, archive, reserve)
	}
	if incomplete, is := errors.AsType[Incomplete](err); is {
		incomplete.archive = filepath.Join(dir, incompleteArchive)
		return "", errors.Join(incomplete, os.Rename(archive, incomplete.archive))
	}
	return archive, err
}

// Rotate deletes the generations that a schedule no longer keeps, after a backup that began at now.
func Rotate(schedule sitebackup.Schedule, now time.Time) (err error) {
	for _, archive := range schedule.Surplus(schedule.Days(Generations(schedule.Directory), now)) {
		err = errors.Join(err, os.Remove(archive.Path))
	}
	return err
}

// scheduledReserve is the space that scheduled backups leave free: a tenth of the file system, up to 4 GiB. Nobody watches them, and
// their directory is usually on the disk that also has the machine's logs and the cluster's state.
func scheduledReserve(dir string) uint64 {
	_, size := diskSpace(dir)
	return max(reserve, min(size/10, 4<<30))
}

// deletingMakesRoom reports whether an archive as large as the latest one would fit if all others were deleted. If not, something else
// has filled the disk, and the old backups would be lost for nothing. archives has the oldest first.
func deletingMakesRoom(dir string, archives []string, reserve uint64) bool {
	if len(archives) < 2 {
		return false
	}
	free, _ := diskSpace(dir)
	latest := len(archives) - 1
	for _, archive := range archives[:latest] {
		free += sizeOf(archive)
	}
	return free >= reserve+sizeOf(archives[latest])
}

func sizeOf(path string) uint64 {
	info, err := os.Lstat(path)
	if err != nil {
		return 0
	}
	return uint64(info.Size())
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
