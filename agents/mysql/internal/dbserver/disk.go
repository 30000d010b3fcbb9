package dbserver

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/space"
	"systole/agents/mysql/internal/disk"
	"systole/resources"
)

// This file reports a disk that is full or nearly so. On a full disk the server blocks in every write but still answers
// queries, and its errors do not name the cause. A full disk is never by itself a reason to restart the server.

// minFreeBytes is the free space, in bytes, below which a file system counts as full.
const minFreeBytes = 1 << 20

// DiskFull reports whether there is no room for the data or the binary log.
func (s Server) DiskFull() bool { return s.fullDir() != "" }

// fullDir returns the directory of the data or of the binary log if its file system is full, and otherwise "".
func (s Server) fullDir() string {
	for _, dir := range s.writtenDirs() {
		if free, known := disk.Free(dir); known && free < minFreeBytes {
			return dir
		}
	}
	return ""
}

func (s Server) writtenDirs() []string {
	if record, is := s.Logs().ReadRecord(); is && s.Replicated {
		return slices.Compact([]string{filepath.Clean(s.DataDir), filepath.Dir(s.Logs().InData(record.Stem))})
	}
	return []string{s.DataDir}
}

// WithDiskSpace adds a warning to the result of a monitor or failed operation if the data or log disk is full, or nearly so.
func (s Server) WithDiskSpace(op resources.Op, res resources.Result) resources.Result {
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
	res.Advice = cmp.Or(res.Advice, resources.AdviceFreeSpace)
	full := fmt.Sprintf("the file system containing %s is full, so the server cannot write; free some space", fullDir)
	if res.Reason != "" {
		full += " (" + res.Reason + ")"
	}
	res.Reason = full
	switch res.Code {
	case resources.OK:
		res.Code = resources.Degraded
	case resources.RunningPromoted:
		res.Code = resources.DegradedPromoted
	}
	return res
}
