package inspect

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file surveys the directories that "crm template" is about to move to shared storage. It reads no file's contents.

// Dir summarizes the contents of a directory.
type Dir struct {
	// Blocker says why nothing can be mounted in its place, such as "is a mount point".
	Blocker string `json:"obstacle,omitempty"`
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`   // the space that its files take on the disk
	Partial bool   `json:"partial"` // the survey ran out of time, so there is more
	// BusyBytes is the part of Bytes in files that have just changed. SurveyTime is how long it took to look at all files.
	BusyBytes  int64         `json:"busy_bytes,omitempty"`
	SurveyTime time.Duration `json:"survey_time,omitempty"`
	// Users and Groups own files, appear in their ACLs or have their home here. They are complete, whatever Partial says,
	// unless OwnersUnknown gives a reason. Numbers without a local name are left out.
	Users         []string `json:"users"`
	Groups        []string `json:"groups"`
	OwnersUnknown string   `json:"owners_unknown,omitempty"`
	// Links maps up to maxLinks symbolic links to their targets, which are directories outside this one.
	Links map[string]string `json:"links"`
}

const (
	surveyTimeout = 5 * time.Second // for all directories together
	maxLinks      = 16
	// busyWithin is how recently a file must have changed to be expected to change again during a copy.
	busyWithin = 30 * time.Second
)

func dirs(paths []string) map[string]Dir {
	all := map[string]Dir{}
	for _, path := range paths {
		real, err := filepath.EvalSymlinks(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			all[path] = Dir{Blocker: "cannot be read: " + err.Error()}
		case real != path:
			all[path] = Dir{Blocker: "leads to " + real + " by a symbolic link; specify that directory"}
		default:
			began := time.Now()
			dir := surveyDir(path, began.Add(surveyTimeout/time.Duration(len(paths))))
			dir.SurveyTime = time.Since(began)
			all[path] = dir
		}
	}
	return all
}

type dirSurvey struct {
	Dir
	top     string
	end     time.Time
	counted map[uint64]bool // the inodes with several hard links that were already counted
}

func surveyDir(top string, end time.Time) Dir {
	s := dirSurvey{Dir{Links: map[string]string{}}, top, end, map[uint64]bool{}}
	if err := filepath.WalkDir(top, s.visit); err != nil {
		s.Blocker = err.Error()
	}
	return s.Dir
}

// visit is the [fs.WalkDirFunc]. An error ends the walk, and becomes [Dir.Blocker].
func (s *dirSurvey) visit(path string, entry fs.DirEntry, err error) error {
	var st unix.Statx_t
	if err != nil || unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BASIC_STATS, &st) != nil {
		return nil // the service is running, and removes files; the copy reports those that cannot be read
	}
	mounted := st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
	switch {
	case path == s.top && !entry.IsDir():
		return errors.New("is not a directory")
	case path == s.top && mounted:
		s.Blocker = "is a mount point; specify the directories in it"
	case mounted:
		return errors.New("contains the mount point " + path + "; stop the container or unmount the file system that is " +
			"there, or specify the directories beside it")
	case time.Now().After(s.end):
		s.Partial = true
		return filepath.SkipAll
	case entry.Type() == fs.ModeSymlink:
		s.noteLink(path)
	case entry.Type().IsRegular():
		s.count(st)
	}
	return nil
}

func (s *dirSurvey) count(st unix.Statx_t) {
	if s.counted[st.Ino] {
		return
	}
	if st.Nlink > 1 {
		s.counted[st.Ino] = true
	}
	s.Files++
	size := int64(min(st.Size, st.Blocks*512)) // a sparse file counts only with its allocated blocks
	s.Bytes += size
	if time.Since(time.Unix(st.Ctime.Sec, 0)) < busyWithin {
		s.BusyBytes += size
	}
}

func (s *dirSurvey) noteLink(path string) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() || len(s.Links) == maxLinks {
		return
	}
	target, err := filepath.EvalSymlinks(path)
	relative, _ := filepath.Rel(s.top, target)
	if err == nil && !filepath.IsLocal(relative) {
		s.Links[path] = target
	}
}
