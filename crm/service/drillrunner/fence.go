package drillrunner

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
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/service/rpc"
)

// This file has the steps of "crm cluster drill --fence": it evacuates a node, resets it with its fence device, verifies that it
// has rebooted, and waits for its return. The proof of a reboot is a new boot token: a random string that lasts until the next boot.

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
func (c *Conductor) Mount(mux *rpc.Mux) {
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

func (r *run) bootToken(ctx context.Context, node string, request bootRequest) (token string, err error) {
	timeout := bootIDTimeout
	if request.Sync {
		timeout = syncTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return bootRoute.Ask(ctx, r.Peers, node, request)
}

// evacuate stops the clones and replicas that still run on the node, and has it sync its disks.
func (r *run) evacuate(ctx context.Context, round drill.Round) error {
	err := r.write(ctx, func(root *cib.Element) (*cib.Element, error) {
		emptied := drill.Emptied(status.Unpack(root, time.Now()), round)
		return emptied, drill.Try(emptied, time.Now(), round.Away)
	})
	if err != nil {
		return err
	}
	if err := r.watch(ctx, retryInterval, func(*status.Status) (bool, error) { return r.idle(ctx), nil }); err != nil {
		return err
	}
	r.boot, err = r.bootToken(ctx, round.Node, bootRequest{Sync: true})
	r.CatchUp(ctx)
	return cmp.Or(err, r.newFailure(r.status()), requireEmpty(r.status(), round.Node))
}

func requireEmpty(s *status.Status, node string) error {
	n, known := s.Node(node)
	if !known {
		return fmt.Errorf("%s has left the cluster", node)
	}
	for _, i := range n.Active {
		if !s.Resources[i].FenceDevice {
			return fmt.Errorf("%s still runs on %s", s.Resources[i].BaseID, node)
		}
	}
	return nil
}

// timedFence fences the node, and measures the time until its power is off. In a two-node cluster, it also records a warning if
// that time is too long for the delay that keeps the two nodes from fencing each other at once.
func (r *run) timedFence(ctx context.Context, round drill.Round) (detail string, _ error) {
	doc := r.CIB()
	measuring, stop := context.WithCancel(ctx)
	lasted := make(chan time.Duration)
	go func() { lasted <- r.timeUntilOff(measuring, round.Node) }()
	err := r.fence(ctx, round)
	stop()
	took := <-lasted
	if err != nil {
		return "", err
	}
	if slices.Contains(pair.MachinesIn(doc.Root(), time.Now()), round.Node) {
		view := effective.Read(doc.Root(), time.Now())
		r.tooSlow = fencing.TooSlow(view, round.Node, took-fencing.PairDelay(view, r.Node, round.Node))
	}
	return fmt.Sprintf("off after %.1f s", took.Seconds()), nil
}

// timeUntilOff polls a node until ctx is done, and returns for how long it answered with its old boot token.
func (r *run) timeUntilOff(ctx context.Context, node string) (lasted time.Duration) {
	began := time.Now()
	for wake.Sleep(ctx, powerOffPollInterval) {
		if boot, _ := r.bootToken(ctx, node, bootRequest{}); boot == r.boot {
			lasted = time.Since(began)
		}
	}
	return lasted + powerOffPollInterval
}

// fence resets the node, whatever stonith-action says. It judges success by the boot token, because the fencing request gets no
// reply if the target is the DC.
func (r *run) fence(ctx context.Context, round drill.Round) error {
	r.online = slices.DeleteFunc(r.online, func(node string) bool { return node == round.Node })
	// A device that is interrupted between off and on would leave the node off.
	_, fenceErr := r.Backend.Fence(context.WithoutCancel(ctx), api.FenceRequest{Target: round.Node, Action: "reboot", Reason: "crm cluster drill"})
	began := time.Now()
	return r.watch(ctx, retryInterval, func(*status.Status) (bool, error) {
		boot, _ := r.bootToken(ctx, round.Node, bootRequest{}) // a node that is off does not answer
		if boot == r.boot && time.Since(began) > powerOffTimeout {
			return false, cmp.Or(fenceErr, notReset(round.Node))
		}
		return boot != r.boot, nil
	})
}

func notReset(node string) error {
	return fmt.Errorf("the fence device reported success, but %s was not reset; check which machine the device controls", node)
}

// rejoin waits until the node is back with a new boot token, and the cluster is idle.
func (r *run) rejoin(ctx context.Context, round drill.Round) error {
	began := time.Now()
	err := r.watch(ctx, time.Second, func(s *status.Status) (bool, error) {
		boot, askErr := r.bootToken(ctx, round.Node, bootRequest{})
		switch {
		case boot == r.boot:
			return false, notReset(round.Node)
		case time.Since(began) > returnTimeout:
			return false, fmt.Errorf("%s has not rejoined after %s; check that it boots and starts systoled", round.Node, problem.Length(returnTimeout))
		}
		return askErr == nil && isOnline(s, round.Node) && r.idle(ctx), nil
	})
	if err != nil {
		return err
	}
	r.online = append(r.online, round.Node)
	r.fenced = append(r.fenced, round.Node)
	return r.pin(ctx, round.Away)
}
