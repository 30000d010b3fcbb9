package nfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file implements unlock_on_stop. The kernel's unlock_filesystem drops the NFS 3 locks on a whole file system, and since
// Linux 6.9 also revokes all NFS 4 opens, locks and delegations there. No grace period follows, so clients lose them for good.

// unlockIfUnused releases the NFS 3 locks on the file system of dir, unless there can be none, or one of the remaining exports
// is on that file system too.
func (p paths) unlockIfUnused(dir string, remaining []export) error {
	// Some kernels from 6.9 on crash if unlock_filesystem is written while no server runs.
	threads, err := p.threads()
	if err != nil || threads == 0 || !p.mayOfferV3() {
		return err
	}
	if slices.ContainsFunc(remaining, func(e export) bool { return onSameFileSystem(e.dir, dir) }) {
		return nil
	}
	err = os.WriteFile(filepath.Join(p.nfsd, "unlock_filesystem"), []byte(dir+"\n"), 0)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot release the locks on %s: %w", dir, err)
	}
	return nil
}

// mayOfferV3 is false if the server's list of versions, such as "-3 +4 +4.1 +4.2", has NFS 3 switched off.
func (p paths) mayOfferV3() bool {
	versions, _ := os.ReadFile(filepath.Join(p.nfsd, "versions"))
	return !slices.Contains(strings.Fields(string(versions)), "-3")
}

// onSameFileSystem is true also for two bind mounts of one file system.
func onSameFileSystem(path, other string) bool {
	var first, second unix.Stat_t
	return unix.Stat(path, &first) == nil && unix.Stat(other, &second) == nil && first.Dev == second.Dev
}
