package failover

import (
	"context"
	"os"
	"slices"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// This file measures the failovers of a cluster with fencing. An address that must wait for fencing stands in for data,
// so the times include no mount and no recovery of a database.

// crashMark is a file. While it exists, the fence device reports that a dead machine has power.
type crashMark string

func (m crashMark) set(context.Context, *netlab.Node) error {
	return os.WriteFile(string(m), nil, 0o644)
}
func (m crashMark) clear(context.Context, *netlab.Node) error { return os.Remove(string(m)) }

// deadlines returns the faults. The address comes last, because moveEarly changes the configuration for good.
func (s *site) deadlines(mark crashMark, moveEarly func(context.Context) error, boot step) []cause {
	crash := inTurn(mark.set, cut)
	repair := inTurn(boot, mark.clear)
	return []cause{
		{"data, seen to be off", nil, cut, boot, true},
		s.besideSlowStart(boot),
		{"data, after a crash", nil, crash, repair, true},
		{"address, after a crash", moveEarly, crash, repair, true},
	}
}

// requireQuorum is the command that lets the address move before the fencing.
var requireQuorum = []string{"crm_resource", "--resource", nscluster.Address, "--meta", "--set-parameter", "requires", "--parameter-value", "quorum"}

func (u *ours) moveEarly(ctx context.Context) error {
	if u.nodes == 2 {
		return u.Configure(ctx, nscluster.TakeAddresses)
	}
	_, err := u.Tool(ctx, u.Nodes[0], requireQuorum[0], requireQuorum[1:]...)
	return err
}

// deadlines boots a machine only when the others have fenced it.
func (p peer) deadlines(s *site, boot step) []cause {
	fenced := func(ctx context.Context, dead *netlab.Node) error {
		return p.await(ctx, slices.DeleteFunc(slices.Clone(s.nodes), func(n *netlab.Node) bool { return n == dead })...)
	}
	moveEarly := func(ctx context.Context) error {
		_, err := s.nodes[0].Run(ctx, nil, requireQuorum...)
		return err
	}
	return s.deadlines(p.crashes, moveEarly, inTurn(fenced, boot))
}
