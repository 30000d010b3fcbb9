package agents

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"

	"systole/agents/internal/links"
	"systole/resources"
)

// This file lets a resource back onto this node when it has failed because a network device was unusable, and the
// device works again. It only asks the cluster to clear the failures; it never starts or stops anything.

// deviceUser is a native agent whose resources need a network device.
type deviceUser interface {
	// Ready returns an error that wraps [links.ErrUnusable] while the device is missing or cannot be used.
	Ready(params map[string]string) error
}

// deviceWaits records the resources that wait for their device. Each is a file, so that the record survives a restart
// of the daemon; a boot removes the files together with the failures.
type deviceWaits struct {
	cfg   Config
	dir   string
	added chan struct{} // wakes Readmit
}

func newDeviceWaits(cfg Config) *deviceWaits {
	return &deviceWaits{cfg: cfg, dir: filepath.Join(cfg.tmp(), "awaiting-device"), added: make(chan struct{}, 1)}
}

// execute runs an operation, and records the resource if the operation failed while its device was unusable. For a start, the
// device is checked both before and after, because it may appear or vanish meanwhile.
func (a *deviceWaits) execute(ctx context.Context, agent restoring, op resources.Op) resources.Result {
	d, ok := agent.Agent.(deviceUser)
	if !ok || a.cfg.alone {
		return agent.Execute(ctx, op)
	}
	deviceUnusable := func() bool { return errors.Is(d.Ready(op.Params), links.ErrUnusable) }
	start := op.Action == resources.ActionStart
	unusableBefore := start && deviceUnusable()
	res := agent.Execute(ctx, op)
	var err error
	needsAdministrator := op.Action == resources.ActionStop || cmp.Or(op.Meta["on_fail"], "restart") != "restart"
	startOrMonitor := start || op.Action == resources.ActionMonitor
	switch failed := res.Failed(op); {
	case failed && needsAdministrator: // such a failure must not be cleared automatically
		os.Remove(a.file(op))
	case failed && startOrMonitor && (unusableBefore || deviceUnusable()):
		err = a.save(op)
	case !failed && start: // refresh an existing record, because the parameters may now name another device
		if _, statErr := os.Stat(a.file(op)); statErr == nil {
			err = a.save(op)
		}
	}
	if err != nil {
		a.cfg.Log.Warn("cannot watch the resource's network device; run crm resource cleanup when the device works again", "rsc", op.Resource, "err", err)
	}
	return res
}

func (a *deviceWaits) file(op resources.Op) string {
	return filepath.Join(a.dir, url.PathEscape(cmp.Or(op.Instance, op.Resource))+".json")
}

type deviceWait struct {
	Resource string            `json:"resource"`
	Node     string            `json:"node"`
	Type     string            `json:"type"`
	Params   map[string]string `json:"params"`
}

func (a *deviceWaits) save(op resources.Op) error {
	doc, err := json.Marshal(deviceWait{cmp.Or(op.Instance, op.Resource), op.Node, op.Agent.Type, op.Params})
	if err == nil {
		err = os.MkdirAll(a.dir, 0o700)
	}
	if err == nil {
		err = renameio.WriteFile(a.file(op), doc, 0o600, renameio.WithTempDir(a.dir))
	}
	select {
	case a.added <- struct{}{}:
	default:
	}
	return err
}

const (
	// pollEvery is the time between two polls of the devices. A device must work at two in a row, so that the cluster
	// has recorded the failure before it is asked to clear it.
	pollEvery = 500 * time.Millisecond
	// cleanupTimeout bounds one request; one that fails is repeated.
	cleanupTimeout = 10 * time.Second
)

// Readmit clears the failures of resources whose device works again, until ctx is done. The daemon runs it.
func (r *Registry) Readmit(ctx context.Context) {
	worked := map[string]os.FileInfo{} // the files whose device worked at the last poll
	for {
		files, _ := filepath.Glob(filepath.Join(r.waits.dir, "*.json"))
		works := map[string]os.FileInfo{}
		for _, file := range files {
			info, err := os.Stat(file)
			one, ready := r.ready(file)
			if !ready || err != nil {
				continue
			}
			works[file] = info
			cleared := unchanged(file, worked[file]) && r.clear(ctx, one)
			if cleared && unchanged(file, info) {
				os.Remove(file)
			}
		}
		worked = works
		// Poll while any resource waits. Otherwise sleep until one is added.
		nextPoll, added := time.After(pollEvery), r.waits.added
		if len(files) == 0 {
			nextPoll = nil
		} else {
			added = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-nextPoll:
		case <-added:
		}
	}
}

// unchanged reports whether a file is the same as before, so that its resource has not failed again.
func unchanged(file string, was os.FileInfo) bool {
	now, err := os.Stat(file)
	return err == nil && was != nil && os.SameFile(now, was) && now.ModTime().Equal(was.ModTime())
}

// ready reads a file, and reports whether the device of its resource works.
func (r *Registry) ready(file string) (one deviceWait, ready bool) {
	doc, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(doc, &one) != nil {
		return one, false
	}
	f, _ := r.natives[one.Type].(lenient)
	d, ok := f.Agent.(deviceUser)
	return one, ok && d.Ready(one.Params) == nil
}

// clear asks the cluster to forget the failures of one resource on this node, and reports whether they are gone.
func (r *Registry) clear(ctx context.Context, one deviceWait) bool {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	// With --force, the other members of its group keep their failures.
	_, err := cibClient{r.cfg}.tool(ctx, resources.Op{Node: one.Node}, "crm_resource", "--cleanup", "--force", "--resource", one.Resource, "--node", one.Node)
	if err != nil {
		r.cfg.Log.Debug("could not clear the failures", "rsc", one.Resource, "err", err)
		return errors.Is(err, errNoSuch) // the resource was deleted
	}
	r.cfg.Log.Info("the network device is working again, so the resource may return to this node", "rsc", one.Resource)
	return true
}
