package dlm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"

	"systole/agents/controld/kernel"
	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/service/cluster"
	"systole/crm/service/lockspace"
)

// This file has the two read-only queries between nodes: whether a node has a lockspace, and whether it has a conflicting
// lock. A missing answer must never count as "no".

// PeerPrefix is where other nodes ask.
const PeerPrefix = cluster.PeerPrefix + "dlm/"

const (
	pathHas      = PeerPrefix + "has"
	pathConflict = PeerPrefix + "conflict"
	maxMessage   = 1 << 10
)

// PeerHandler answers other nodes below PeerPrefix.
func (s *Service) PeerHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathHas, api.Endpoint(maxMessage, func(_ context.Context, name string) (bool, error) { return hasLockspace(kernel.Space(name)) }))
	mux.Handle("POST "+pathConflict, api.Endpoint(maxMessage, func(_ context.Context, l lockspace.Lock) (conflict, error) { return s.locks.conflict(l) }))
	return mux
}

// hasLockspace reports whether this kernel has a lockspace that may hold locks.
func hasLockspace(space kernel.Space) (bool, error) {
	spaces, err := kernel.Spaces()
	if !slices.Contains(spaces, space) {
		return false, err
	}
	state, err := space.State()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(state.Members) > 0, err
}

// checkNotMountedElsewhere fails unless every other node that may be running confirms that it lacks the lockspace (rule L5).
func (s *Service) checkNotMountedElsewhere(ctx context.Context, c *cib.CIB, space string) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PeerTimeout)
	defer cancel()
	others := slices.DeleteFunc(command.NodeNames(c), func(name string) bool { return name == s.cfg.Name || command.RecordOf(c, name).Silent() })
	return errors.Join(api.FromAll(others, func(node string) error {
		var has bool
		if err := api.AskNode(ctx, s.cfg.Peers, node, pathHas, maxMessage, space, &has); err != nil {
			return fmt.Errorf("cannot determine whether %s has the file system mounted (%w); either power that node off, or bring it online with this release of Systole", node, err)
		}
		if has {
			return fmt.Errorf("node %s has the file system mounted, but this cluster's controld does not manage that mount: unmount it on that node", node)
		}
		return nil
	})...)
}

func (s *Service) askConflict(ctx context.Context, node string, l lockspace.Lock) (c conflict, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PeerTimeout)
	defer cancel()
	err = api.AskNode(ctx, s.cfg.Peers, node, pathConflict, maxMessage, l, &c)
	return c, err
}
