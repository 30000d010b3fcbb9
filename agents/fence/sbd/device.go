package sbd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/retry"
)

// This file fences another node, by writing a message into its slot on the shared disks. A disk counts only if the target has
// left a mark on it, which proves that the target's sbd reads that disk in its current boot.

// Device is the disks of a fence resource, as this machine sees them.
type Device struct {
	Machine
	Paths []string
}

// Target is a node, and its newest boot that the cluster knows.
type Target struct {
	Node string
	Boot uint64
}

// Fence sends the message m to the target, and returns nil once the target is certain to be down.
func (d Device) Fence(ctx context.Context, t Target, m Message) error {
	own, _ := d.running()
	disks, err := d.watchedDisks(ctx, t, own.node)
	if err != nil {
		return err
	}
	if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) <= msgwait(disks) {
		return fmt.Errorf("no message was sent, because the timeout ends before the disk's msgwait of %v; raise stonith-timeout", msgwait(disks))
	}
	return inOneLine(inParallel(disks, func(to disk) error { return d.Run.send(ctx, to.path, slot{t.Node, m, own.node}) }))
}

// A node that has just joined, or has just learned of the device, needs some seconds to start sbd.
const (
	markTimeout   = 25 * time.Second
	retryInterval = 2 * time.Second
)

// Check returns how long a fencing would take, or why it would fail. It writes nothing.
func (d Device) Check(ctx context.Context, t Target) (time.Duration, error) {
	began := time.Now()
	for {
		disks, err := d.watchedDisks(ctx, t, "")
		if err == nil || time.Since(began) >= markTimeout {
			return msgwait(disks), err
		}
		if !retry.Sleep(ctx, retryInterval) {
			return 0, err
		}
	}
}

// watchedDisks returns a majority of the disks that the target watches. It does not wait for the rest, because a disk that
// hangs would delay the message until the target fences this node. self is this node's name if it runs sbd, and otherwise "".
func (d Device) watchedDisks(ctx context.Context, t Target, self string) ([]disk, error) {
	if t.Boot == 0 {
		return nil, fmt.Errorf("%s is not known to run sbd: it has never joined the cluster", t.Node)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	readings := d.Run.readAll(ctx, d.Paths)
	var watched []disk
	var faults []error
	needed := 1
	for range d.Paths {
		r := <-readings
		own, _ := r.slot(self)
		mark := r.mark(t.Node)
		switch {
		case r.err != nil:
			faults = append(faults, r.err)
		case own.message.fatal():
			return nil, fmt.Errorf("no message was sent, because %s has already fenced this node", own.sender)
		case mark.boot < t.Boot:
			faults = append(faults, fmt.Errorf("sbd on %s has not watched %s since that node booted, or the disk is not shared; run crm health there", t.Node, r.path))
		case !slices.ContainsFunc(watched, r.sameAs):
			watched = append(watched, r.disk)
			needed = max(needed, majority(mark.disks))
		}
		if len(watched) >= needed {
			return watched, nil
		}
	}
	if len(watched) > 0 {
		faults = slices.Insert(faults, 0, fmt.Errorf("a message must reach %d of the disks that %s watches, but would reach %d", needed, t.Node, len(watched)))
	}
	return nil, inOneLine(faults)
}

func (d disk) sameAs(other disk) bool { return d.UUID == other.UUID }

type reading struct {
	disk
	err error
}

// readAll delivers one reading for each path, the quickest first.
func (t Tool) readAll(ctx context.Context, paths []string) <-chan reading {
	readings := make(chan reading, len(paths))
	for _, path := range paths {
		go func() {
			d, err := t.read(ctx, path)
			readings <- reading{d, err}
		}()
	}
	return readings
}

func msgwait(disks []disk) (longest time.Duration) {
	for _, d := range disks {
		longest = max(longest, d.Msgwait)
	}
	return longest
}

func inParallel[T any](all []T, do func(T) error) []error {
	faults := make([]error, len(all))
	var wait sync.WaitGroup
	for i, one := range all {
		wait.Go(func() { faults[i] = do(one) })
	}
	wait.Wait()
	return faults
}

func inOneLine(faults []error) error {
	if err := errors.Join(faults...); err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return nil
}
