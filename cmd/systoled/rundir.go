package main

import (
	"golang.org/x/sys/unix"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
)

// leastRunBytes is the free space below which a start is likely to fail.
const leastRunBytes = 256 << 10

// fullRunDir returns a problem for the first of dirs that lacks space or inodes. They are on a tmpfs, so the check cannot hang.
func fullRunDir(node string, dirs ...string) []problem.Problem {
	for _, dir := range dirs {
		var fs unix.Statfs_t
		if unix.Statfs(dir, &fs) != nil || fs.Flags&unix.ST_RDONLY != 0 {
			continue
		}
		lack := "space"
		if fs.Files > 0 && fs.Ffree == 0 {
			lack = "inodes"
		} else if fs.Blocks == 0 || fs.Bavail*uint64(fs.Bsize) >= leastRunBytes {
			continue
		}
		return []problem.Problem{{
			Kind: problem.Machine, Subject: forecast.RunDirSubject, SeenBy: node, Nodes: []string{node},
			Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: dir + " is full on node " + node,
			Cause:   "It has no free " + lack + ", so servers may fail to start, and the daemon cannot record what runs there.",
			Remedy:  "Delete what fills it.",
		}}
	}
	return nil
}
