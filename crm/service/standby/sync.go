package standby

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/table"
	"systole/crm/readiness"
)

// This file checks that a standby LVS director gets a copy of the connection table. The active director sends test
// messages to the multicast group of the IPVS sync daemons, and the standby reports whether they arrive.

// checkSync returns that group if the messages do not arrive at standby s. It skips the test where no copy is expected.
func (h *localAddress) checkSync(ctx context.Context, s readiness.Standby) (unsynced netip.AddrPort, _ error) {
	isForwarded := slices.ContainsFunc(h.ports, func(p readiness.Port) bool { return p.Forwarded })
	syncs := slices.ContainsFunc(h.Directors, func(params map[string]string) bool { return params["sync_interface"] != "" })
	if !isForwarded || !syncs || !s.Directs {
		return unsynced, nil
	}
	socket, err := openSync(table.Master)
	if err != nil {
		return unsynced, err
	}
	defer socket.Close()
	go socket.Send(h.Node)
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	received, err := syncRoute.Local(h.cfg.Node, receivesSync).Ask(ctx, h.cfg.Peers, s.Node, h.Node)
	if err != nil || received {
		return unsynced, err
	}
	return socket.Group, nil
}

func receivesSync(_ context.Context, sender string) (bool, error) {
	socket, err := openSync(table.Backup)
	if err != nil {
		return false, err
	}
	defer socket.Close()
	return socket.Receives(sender), nil
}

func openSync(state table.DaemonState) (*connsync.Socket, error) {
	daemons, err := connsync.Daemons()
	if i := slices.IndexFunc(daemons, func(d table.Daemon) bool { return d.State == state }); i >= 0 {
		return connsync.Open(daemons[i])
	}
	return nil, errors.Join(err, errors.New("the "+state.String()+" sync daemon of IPVS is not running"))
}
