package process

import (
	"context"
	"fmt"
	"os"
)

// This file keeps the output pipes of a [Command.Lasting] program open after this program has stopped reading them. A
// file would need no reader, but it either grows without bound or makes writes fail when it is full.

// lastingName is the environment variable that keeps a later daemon from killing the process; see [Command.Lasting].
const lastingName = "SYSTOLE_LASTING"

// drainLater starts a standby reader for a pipe: a cat that first reads a second, empty pipe. That one reaches EOF when
// handOver is called or this program exits. The cat then discards the output until the last writer has gone. If the cat cannot
// be started, the command still runs, as it would without Lasting.
func (c Command) drainLater(ctx context.Context, pipe *os.File) (handOver func()) {
	handOver = func() {}
	conn, err := pipe.SyscallConn()
	if err != nil {
		return handOver
	}
	var theirs *os.File // opened again, because passing a file to a child makes it blocking
	controlErr := conn.Control(func(fd uintptr) { theirs, err = os.Open(fmt.Sprintf("/proc/self/fd/%d", fd)) })
	if controlErr != nil || err != nil {
		return handOver
	}
	defer theirs.Close()
	wait, release, err := os.Pipe()
	if err != nil {
		return handOver
	}
	defer wait.Close()
	// As a service, the reader shares the program's scope, and so is stopped with it.
	_, _ = Spawn(ctx, Command{Path: "/bin/cat", Args: []string{"/proc/self/fd/3", "/proc/self/fd/4"}, Files: []*os.File{wait, theirs}, Service: c.Service})
	return func() { release.Close() }
}
