package mysql

import (
	"fmt"

	"golang.org/x/sys/unix"

	"systole/resources"
)

// This file notices a full disk. The server then waits for space in every write but still answers queries, and its errors
// name only the consequences. A full disk is reported, and is never by itself a reason to restart the server.

// leastRoom is the free space, in bytes, below which a file system counts as full.
const leastRoom = 1 << 20

// withRoom adds to the result of an operation that the file system of the data directory is full, if it is.
func (s server) withRoom(op resources.Op, res resources.Result) resources.Result {
	var fs unix.Statfs_t
	if op.IsProbe() || op.Action != resources.ActionMonitor && res.Code == resources.OK ||
		unix.Statfs(s.datadir, &fs) != nil || fs.Blocks == 0 || fs.Bavail*uint64(fs.Bsize) >= leastRoom {
		return res
	}
	full := fmt.Sprintf("the file system containing %s is full, so the server cannot write; free some space", s.datadir)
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
