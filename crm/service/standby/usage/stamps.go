package usage

import (
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file notices that a configuration has been edited, without opening any of its files.

// Stamps are the versions of the files and directories from which something was read.
type Stamps map[string]stamp

// stamp is zero for an absent path. The time of the last change cannot be set back.
type stamp struct {
	inode   uint64
	changed int64 // in nanoseconds
}

// clockTick is more than the time of a file may lag behind the clock.
const clockTick = 20 * time.Millisecond

// stampOf follows links. It does not ask the server of a network file system, which may hang.
func stampOf(path string) stamp {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC|unix.AT_NO_AUTOMOUNT, unix.STATX_INO|unix.STATX_CTIME, &st) != nil {
		return stamp{}
	}
	return stamp{st.Ino, time.Unix(st.Ctime.Sec, int64(st.Ctime.Nsec)).UnixNano()}
}

// stampAll stamps some files, and the directories in which a pattern may get a new match. began is when their reading began.
func stampAll(patterns []string, began time.Time) Stamps {
	all := Stamps{}
	for _, path := range patterns {
		for hasWildcard(path) {
			path = filepath.Dir(path)
		}
		s := stampOf(path)
		if changed := time.Unix(0, s.changed); changed.After(began.Add(-clockTick)) && changed.Before(time.Now()) {
			s.changed = 0 // it may have been read before that change, so it counts as outdated
		}
		all[path] = s
	}
	return all
}

// AreCurrent reports whether nothing has changed.
func (s Stamps) AreCurrent() bool {
	for path, then := range s {
		if stampOf(path) != then {
			return false
		}
	}
	return true
}
