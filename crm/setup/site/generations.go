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

	"systole/agents/nofollow"
	"systole/crm/exit"
	"systole/crm/view/sitebackup"
)

// This file makes the scheduled backups, which are called generations. It deletes an old one only after a new one is on the
// disk, and only if the file has exactly the name pattern of a generation.

// generation is the time layout of a scheduled backup's file name, in UTC.
const generation = "site-20060102-150405.tar.gz"

// incompleteArchive is the name of the latest backup of a damaged site. It does not count as a generation, so hourly
// retries neither fill the disk nor displace good backups.
const incompleteArchive = "site-incomplete.tar.gz"

// LastIsGone reports whether a schedule's last backup is known to have been deleted. A node can only know that if it wrote the
// backup to its own disk, or has the backup's network file system mounted.
func LastIsGone(schedule sitebackup.Schedule, node string) bool {
	inReach := schedule.Saved.Node == node
	if schedule.Remote {
		inReach = IsRemote(schedule.Directory)
	}
	_, err := os.Lstat(schedule.Saved.Detail)
	return schedule.Exists() && inReach && errors.Is(err, os.ErrNotExist)
}

func IsRemote(dir string) bool {
	var disk unix.Statfs_t
	remote := []uint32{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC}
	return unix.Statfs(dir, &disk) == nil && slices.Contains(remote, uint32(disk.Type))
}

// AddGeneration makes a backup in a schedule's directory, and deletes those that are no longer to be kept.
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
	older, err := sweep(dir)
	if err != nil {
		return "", err
	}
	archive = filepath.Join(dir, now.UTC().Format(generation))
	err = s.Backup(ctx, archive)
	if incomplete, is := errors.AsType[Incomplete](err); is {
		incomplete.archive = filepath.Join(dir, incompleteArchive)
		return "", errors.Join(incomplete, os.Rename(archive, incomplete.archive))
	}
	if err != nil {
		return "", err
	}
	older = slices.DeleteFunc(older, func(path string) bool { return path == archive })
	for schedule.Keep > 0 && len(older) >= schedule.Keep { // the new archive counts toward Keep
		err = errors.Join(err, os.Remove(older[0]))
		older = older[1:]
	}
	return archive, err
}

// sweep removes what killed backups have left in a directory, and returns its generations, the oldest first.
func sweep(dir string) (archives []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		// renameio names the temporary file of an archive ".NAME" plus random digits.
		pending := e.Name()[0] == '.' && isGeneration(strings.TrimRight(e.Name()[1:], "0123456789"))
		switch {
		case isGeneration(e.Name()):
			archives = append(archives, path)
		case pending, strings.HasPrefix(e.Name(), workPrefix):
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return archives, err
}

func isGeneration(name string) bool {
	_, err := time.Parse(generation, name)
	return err == nil
}
