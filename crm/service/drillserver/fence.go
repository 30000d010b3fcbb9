package drillserver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"systole/crm/api"
	"systole/crm/config/effective"
	"systole/crm/consensus/wake"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
	"systole/crm/service/rpc"
)

// This file is the daemon's part of "crm cluster drill --fence": it resets a node with its fence device, and verifies that it
// has gone down. The proof of a reboot is a new boot token: a random string that lasts until the next boot.

var bootRoute = rpc.Route[bootRequest, string]{Path: rpc.Prefix + "drill/boot"}

const (
	bootIDTimeout = 3 * time.Second
	syncTimeout   = time.Minute
	// powerOffTimeout is how long a node may still answer after its device has reported the reset.
	powerOffTimeout = 10 * time.Second
	// powerOffPollInterval is how often a node is asked while its power is being cut.
	powerOffPollInterval = 100 * time.Millisecond
)

type bootRequest struct {
	// Sync writes the node's caches to its disks, because its power is about to be cut.
	Sync bool
}

// Mount adds the route that returns this node's boot token. The kernel's boot ID would not do, because containers share it.
func (c *Server) Mount(mux *rpc.Mux) {
	bootRoute.Mount(mux, func(_ context.Context, r bootRequest) (string, error) {
		if r.Sync {
			syscall.Sync()
		}
		path := filepath.Join(c.RunDir, "drill")
		token, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			token = []byte(rand.Text())
			err = os.WriteFile(path, token, 0o600)
		}
		return string(token), err
	})
}

// BootQuestion asks the local daemon for the boot token of another node.
type BootQuestion struct {
	Node string
	Sync bool
}

func (c *Server) bootToken(ctx context.Context, q BootQuestion) (token string, err error) {
	timeout := bootIDTimeout
	if q.Sync {
		timeout = syncTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return bootRoute.Ask(ctx, c.Peers, q.Node, bootRequest{Sync: q.Sync})
}

// ResetRequest names one boot of a node, so that a repeated request does not end the next one.
type ResetRequest struct{ Node, Boot string }

// ResetResult answers a [ResetRequest].
type ResetResult struct {
	// Took is the time until the power was off.
	Took time.Duration
	// Warning is set if that is too long for the delay that keeps the two nodes of a pair from fencing each other at once.
	Warning string
}

// reset reboots a node, whatever stonith-action says. It judges success by the boot token, because the fencing request gets no
// reply if the target is the DC.
func (c *Server) reset(ctx context.Context, r ResetRequest) (result ResetResult, _ error) {
	ctx = context.WithoutCancel(ctx) // a device that is interrupted between off and on would leave the node off
	isUp := func() bool {
		boot, _ := c.bootToken(ctx, BootQuestion{Node: r.Node}) // a node that is off does not answer
		return boot == r.Boot
	}
	if !isUp() { // if it has only missed the question, the wait for its return finds the old token
		return result, nil
	}
	root, began, fenced := c.CIB().Root(), time.Now(), make(chan struct{})
	var fenceErr error
	go func() {
		defer close(fenced)
		_, fenceErr = c.Backend.Fence(ctx, api.FenceRequest{Target: r.Node, Action: "reboot", Reason: Origin})
	}()
	for reported := (time.Time{}); wake.Sleep(ctx, powerOffPollInterval); {
		select {
		case <-fenced:
			reported = cmp.Or(reported, time.Now())
		default:
		}
		if isUp() {
			result.Took = time.Since(began)
		} else if !reported.IsZero() {
			break
		}
		if !reported.IsZero() && time.Since(reported) > powerOffTimeout {
			return result, cmp.Or(fenceErr, NotReset(r.Node))
		}
	}
	result.Took += powerOffPollInterval
	if slices.Contains(pair.MachinesIn(root, time.Now()), r.Node) {
		view := effective.Read(root, time.Now())
		result.Warning = fencing.TooSlow(view, r.Node, result.Took-fencing.PairDelay(view, c.Node, r.Node))
	}
	return result, nil
}

// NotReset returns the error for a node that has kept its boot token.
func NotReset(node string) error {
	return fmt.Errorf("the fence device reported success, but %s was not reset; check which machine the device controls", node)
}
