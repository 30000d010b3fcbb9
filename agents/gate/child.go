package gate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"systole/agents/internal/childproc"
	"systole/agents/internal/mounts"
)

// This file is the gate's process. It "closes" the gate, so that the node's ports ignore new clients, while a required server is
// unreachable. The agent starts this program again, and agents.RunChild then calls Child.

// ChildName is the value of the environment variable SYSTOLE_CHILD for the gate, and the name of its process.
const ChildName = "systole-" + string(kind)

// Child tests the servers, and opens or closes the gate, until a signal ends the process. It returns the exit status.
func Child() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var c config
	setUp := func(settings config) error {
		c = settings
		return c.open() // an earlier process may have left the gate closed
	}
	if !childproc.Begin(kind, setUp) {
		return 1
	}
	var states serverStates
	for next := time.Tick(testEvery); ctx.Err() == nil; {
		states = states.accumulate(testAll(ctx, c.requiredServers()))
		if why := states.closeReason(); why != "" {
			_ = c.close(why) // the next round tries again
		} else {
			_ = c.open()
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
	if c.open() != nil {
		return 1
	}
	return 0
}

// readMounts is replaced by tests, which cannot mount NFS.
var readMounts = mounts.Read

// requiredServers returns the servers to test, including the NFS server of the mount.
func (c config) requiredServers() []netip.AddrPort {
	if c.Mount == "" {
		return c.Servers
	}
	table, _ := readMounts() // without it, the other servers decide
	m, _ := table.At(c.Mount)
	if server, isNFS := m.NFSServer(); isNFS {
		return append([]netip.AddrPort{server}, c.Servers...)
	}
	return c.Servers
}

// close makes the ports ignore new clients. It is repeated in each round, because a restarted server has new sockets.
// The notice file is written first, so that no filter exists without one.
func (c config) close(why string) error {
	if readNotice(c.Notice) == "" {
		if err := c.writeNotice(why); err != nil {
			return err
		}
	}
	if err := eachListener(c.Ports, ignoreNewClients); err != nil {
		return c.writeNotice(fmt.Sprintf("%s, but it still gets new clients: %v", why, err))
	}
	return c.writeNotice(why + ", so it takes no new clients")
}

func (c config) writeNotice(text string) error {
	if readNotice(c.Notice) == text {
		return nil
	}
	return renameio.WriteFile(c.Notice, []byte(text), 0o644, renameio.WithTempDir(filepath.Dir(c.Notice)))
}

// open removes the filters and the notice file, if the gate is closed.
func (c config) open() error {
	if _, err := os.Stat(c.Notice); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := eachListener(c.Ports, admitNewClients); err != nil && !errors.Is(err, errNoAccess) {
		return err
	}
	return os.Remove(c.Notice)
}
