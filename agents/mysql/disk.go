package mysql

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/space"
	"systole/resources"
)

// This file notices a disk that fills. On a full one, the server waits for space in every write but still answers queries, and its errors
// name only the consequences. A full disk is reported, and is never by itself a reason to restart the server.

// leastRoom is the free space, in bytes, below which a file system counts as full.
const leastRoom = 1 << 20

func (s server) full() bool { return s.fullDir() != "" }

// fullDir is the data directory or that of the binary log, if its file system is full.
func (s server) fullDir() string {
	for _, dir := range s.writtenDirs() {
		if free, known := room(dir); known && free < leastRoom {
			return dir
		}
	}
	return ""
}

func (s server) writtenDirs() []string {
	if record, is := s.readRecord(); is && s.replicated {
		return slices.Compact([]string{filepath.Clean(s.datadir), filepath.Dir(s.inData(record.Stem))})
	}
	return []string{s.datadir}
}

// room is the free space of a directory's file system, in bytes.
func room(dir string) (free int64, known bool) {
	var fs unix.Statfs_t
	err := unix.Statfs(dir, &fs)
	return int64(fs.Bavail) * int64(fs.Bsize), err == nil && fs.Blocks > 0
}

// withRoom adds to the result of an operation that the disk of the data or of the binary log is full, or nearly so.
func (s server) withRoom(op resources.Op, res resources.Result) resources.Result {
	if op.IsProbe() || op.Action != resources.ActionMonitor && res.Code == resources.OK {
		return res
	}
	fullDir := s.fullDir()
	if fullDir == "" {
		var nearlyFull error
		for _, dir := range s.writtenDirs() {
			nearlyFull = cmp.Or(nearlyFull, space.Check(dir))
		}
		return ocferr.Warn(op, res, nearlyFull)
	}
	res.NeedsPerson = true
	full := fmt.Sprintf("the file system containing %s is full, so the server cannot write; free some space", fullDir)
	if res.Reason != "" {
		full += " (" + res.Reason + ")"
	}
	switch res.Reason = full; res.Code {
	case resources.OK:
		res.Code = resources.Degraded
	case resources.RunningPromoted:
		res.Code = resources.DegradedPromoted
	}
	return res
}
