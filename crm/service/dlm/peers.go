package dlm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"systole/agents/controld/kernel"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/service/lockspace"
	"systole/crm/service/rpc"
)

// This file has the two read-only queries that the DLM services of different nodes send each other: whether a node's kernel has a
// lockspace, and whether a node holds a conflicting POSIX lock. A missing answer must never count as "no".

const maxMessage = 1 << 10

var (
	hasRoute      = rpc.Route[string, bool]{Path: rpc.Prefix + "dlm/has", Limit: maxMessage}
	conflictRoute = rpc.Route[lockspace.Lock, conflict]{Path: rpc.Prefix + "dlm/conflict", Limit: maxMessage}
)

// Mount adds the routes that other nodes ask.
func (s *Service) Mount(mux *rpc.Mux) {
	hasRoute.Mount(mux, func(_ context.Context, name string) (bool, error) { return hasLockspace(kernel.Space(name)) })
	conflictRoute.Mount(mux, func(_ context.Context, l lockspace.Lock) (conflict, error) { return s.locks.conflict(l) })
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

// checkNotMountedElsewhere fails unless every other node that may be running confirms that its kernel lacks the lockspace. This
// catches a mount that the cluster has no record of, such as one made under Corosync. Silent nodes are known to run nothing.
func (s *Service) checkNotMountedElsewhere(ctx context.Context, c *cib.CIB, space string) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PeerTimeout)
	defer cancel()
	others := slices.DeleteFunc(command.NodeNames(c), func(name string) bool { return name == s.cfg.Name || command.RecordOf(c, name).Silent() })
	return errors.Join(rpc.FromAll(others, func(node string) error {
		has, err := hasRoute.Ask(ctx, s.cfg.Peers, node, space)
		if err != nil {
			return fmt.Errorf("cannot determine whether %s has the file system mounted (%w); either power that node off, or bring it online with this release of Systole", node, err)
		}
		if has {
			return fmt.Errorf("node %s has the file system mounted, but this cluster's controld does not manage that mount: unmount it on that node", node)
		}
		return nil
	})...)
}

func (s *Service) askConflict(ctx context.Context, node string, l lockspace.Lock) (conflict, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PeerTimeout)
	defer cancel()
	return conflictRoute.Ask(ctx, s.cfg.Peers, node, l)
}
