package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/node"
	"systole/crm/node/leaseholder"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/lvs"
)

// lateNode forwards to the node once it exists, because the agents and the guard are created first. Until then it returns
// zero values.
type lateNode struct{ node atomic.Pointer[node.Node] }

// Remaining implements resources.Lease.
func (l *lateNode) Remaining() time.Duration {
	if n := l.node.Load(); n != nil {
		return n.LeaseRemaining()
	}
	return 0
}

func (l *lateNode) linkTimeout(resource string) time.Duration {
	if n := l.node.Load(); n != nil {
		return n.LinkTimeout(resource)
	}
	return 0
}

func (l *lateNode) manages(instance string) bool {
	n := l.node.Load()
	return n != nil && n.Manages(instance)
}

func (l *lateNode) rollback() uint64 {
	if n := l.node.Load(); n != nil {
		return n.Rollback()
	}
	return 0
}

func (l *lateNode) leftBehind() (from, until time.Time) {
	if n := l.node.Load(); n != nil {
		return n.LeftBehind()
	}
	return from, until
}

// status returns the cluster's status, which is empty while there is no node.
func (l *lateNode) status() *status.Status {
	if n := l.node.Load(); n != nil {
		return status.Unpack(n.CIB().Root(), time.Now())
	}
	return &status.Status{}
}

func (l *lateNode) runs(primitive string) bool { return lvs.Runs(l.status(), primitive) }

// unitsBefore returns a function that lists the units to start before a resource, for restarts after a package upgrade.
func (l *lateNode) unitsBefore(node string) func(resource string) []string {
	return func(resource string) []string {
		if n := l.node.Load(); n != nil {
			return readiness.Read(n.CIB().Root(), time.Now()).UnitsBefore(resource, node)
		}
		return nil
	}
}

func (l *lateNode) rideOut() time.Duration {
	if n := l.node.Load(); n != nil {
		return effective.Read(n.CIB().Root(), time.Now()).Options().RideOut()
	}
	return 0
}

// dataLease is the node's lease plus the ride-out: the grace period after a lost lease in which resources with data keep
// running.
type dataLease struct{ late *lateNode }

// Remaining implements resources.Lease.
func (l dataLease) Remaining() time.Duration {
	if n := l.late.node.Load(); n != nil {
		return max(n.LeaseRemaining(), n.UntilPolicyDue())
	}
	return 0
}

// nodeDown reports whether any node is proven to be down. changed is closed when the CIB changes.
func (l *lateNode) nodeDown() (down bool, changed <-chan struct{}) {
	n := l.node.Load()
	if n == nil {
		return false, nil
	}
	snap := n.Store().Snapshot()
	for r := range command.Records(snap.CIB) {
		down = down || r.Silent()
	}
	return down, snap.Next
}

// SetAttribute is [node.Node.SetAttribute]; agents run only while there is a node.
func (l *lateNode) SetAttribute(ctx context.Context, name, value string, delay time.Duration) error {
	if n := l.node.Load(); n != nil {
		return n.SetAttribute(ctx, name, value, delay)
	}
	return errors.New("this node has not finished starting yet")
}

// Remember is [node.Node.Remember].
func (l *lateNode) Remember(ctx context.Context, t command.Told) {
	if n := l.node.Load(); n != nil {
		n.Remember(ctx, t)
	}
}

// leaseFile stores the lease in a small memory-mapped file in the run directory. It is written for every grant, and
// survives the daemon but not a reboot.
type leaseFile struct {
	path string
	// mapped has four words in native byte order, each written atomically: incarnation, end, policy and index. The policy
	// is the low byte of its word. The rest of that word is the usual length of a lease.
	mapped *leaseWords

	mu     sync.Mutex   // guards the field spared
	spared sparedRecord // what was last written to the companion file; see spared.go
}

type leaseWords [4]uint64

const leaseFileSize = int(unsafe.Sizeof(leaseWords{}))

// longestLease is more than any lease or restart grant. A file with a later end is damaged.
const longestLease = 24 * time.Hour

// Load implements leaseholder.Store. It treats a damaged file as a missing one.
func (f *leaseFile) Load() (leaseholder.Saved, bool) {
	b, err := os.ReadFile(f.path)
	if err != nil || len(b) != leaseFileSize {
		return leaseholder.Saved{}, false
	}
	word := func(i int) uint64 { return binary.NativeEndian.Uint64(b[8*i:]) }
	saved := leaseholder.Saved{Incarnation: word(0), End: time.Duration(word(1)), Usual: time.Duration(word(2) >> 8), Policy: lease.Policy(word(2)), Index: word(3)}
	if saved.End < 0 || saved.End > store.Boottime()+longestLease {
		return leaseholder.Saved{}, false
	}
	extra := f.loadSpared(saved.Incarnation)
	saved.Spared = extra.Spared
	saved.RideOut = extra.RideOut
	saved.Deferrable = extra.Deferrable
	return saved, saved.Incarnation > 0 // 0 means that a daemon was killed before its first write
}

// Save implements leaseholder.Store.
func (f *leaseFile) Save(saved leaseholder.Saved) error {
	if f.mapped == nil {
		if err := f.open(); err != nil {
			return fmt.Errorf("cannot store the lease in %s: %w", f.path, err)
		}
	}
	err := f.saveSpared(sparedRecord{saved.Incarnation, saved.Spared, saved.RideOut, saved.Deferrable})
	for i, word := range (leaseWords{saved.Incarnation, uint64(saved.End), uint64(saved.Usual)<<8 | uint64(saved.Policy), saved.Index}) {
		atomic.StoreUint64(&f.mapped[i], word)
	}
	return err
}

func (f *leaseFile) open() error {
	file, err := os.OpenFile(f.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := file.Truncate(int64(leaseFileSize)); err != nil { // Load rejects a longer file
		return err
	}
	if err := unix.Fallocate(int(file.Fd()), 0, 0, int64(leaseFileSize)); err != nil { // writing to a hole could raise SIGBUS
		return err
	}
	b, err := unix.Mmap(int(file.Fd()), 0, leaseFileSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	f.mapped = (*leaseWords)(unsafe.Pointer(&b[0]))
	return nil
}

// inputDir keeps the newest scheduler inputs, compressed.
type inputDir struct {
	path string
	keep int
}

const inputSuffix = ".xml.gz"

// Save implements node.Inputs.
func (d *inputDir) Save(name string, input *cib.Element) error {
	if d.keep <= 0 {
		return nil
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := input.WriteTo(w); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	// No fsync: a crash can only lose a diagnostic record.
	if err := os.WriteFile(filepath.Join(d.path, name+inputSuffix), b.Bytes(), 0o600); err != nil {
		return err
	}
	files, err := d.List()
	if err != nil {
		return err
	}
	for _, old := range files[min(d.keep, len(files)):] {
		if err := os.Remove(filepath.Join(d.path, old.Name+inputSuffix)); err != nil {
			return err
		}
	}
	return nil
}

// List implements node.Inputs: newest first.
func (d *inputDir) List() ([]api.InputFile, error) {
	entries, err := os.ReadDir(d.path)
	if errors.Is(err, os.ErrNotExist) {
		return []api.InputFile{}, nil
	}
	if err != nil {
		return nil, err
	}
	out := []api.InputFile{}
	for _, e := range entries {
		name, ours := strings.CutSuffix(e.Name(), inputSuffix)
		info, err := e.Info()
		if !ours || err != nil {
			continue
		}
		out = append(out, api.InputFile{Name: name, Size: info.Size(), Time: info.ModTime()})
	}
	slices.SortFunc(out, func(a, b api.InputFile) int { return b.Time.Compare(a.Time) })
	return out, nil
}

// Load implements node.Inputs.
func (d *inputDir) Load(name string) ([]byte, error) {
	if name != filepath.Base(name) {
		return nil, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("%q is not the name of a saved scheduler input", name)}
	}
	f, err := os.Open(filepath.Join(d.path, name+inputSuffix))
	if errors.Is(err, os.ErrNotExist) {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("input %s is not stored on this node; run the command on the node that was the DC at the time", name)}
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, err := gzip.NewReader(f)
	if err != nil {
		return nil, fmt.Errorf("cannot read scheduler input %s: %w", name, err)
	}
	return io.ReadAll(r)
}
