package store

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// This file restores a cluster whose majority is lost for ever, for "crm cluster recover". Two parts of a cluster must
// never both do that.

// Recovery is the result of [Recover].
type Recovery struct {
	ID      string   // this node's raft id, the only voter now
	Index   uint64   // last entry of the new cluster's log
	Dropped []Server // servers that no longer count
}

// Recover makes this node the only voter of its cluster, without asking the others. The store must be closed. It is for "crm
// cluster recover", and for the remaining node of two after the other one was fenced. Everything in
// the log becomes committed. Never call it while another voter of the old configuration may still run: there would be
// two clusters. The other nodes must join again, with empty stores.
func Recover(cfg Config) (Recovery, error) {
	if err := cfg.check(); err != nil {
		return Recovery{}, err
	}
	f, err := openFiles(&cfg)
	if err != nil {
		return Recovery{}, err
	}
	defer f.close()
	id, err := raftID(&cfg, f)
	if err != nil {
		return Recovery{}, err
	}
	if last, err := f.log.LastIndex(); err != nil || last == 0 {
		if snaps, err := f.snaps.List(); err != nil || len(snaps) == 0 {
			return Recovery{}, fmt.Errorf("cannot recover: the store in %s is empty; run the recovery on a node that was in the cluster", cfg.Dir)
		}
	}
	addr := raft.ServerAddress(cfg.Fabric.Addr())
	_, trans := raft.NewInmemTransport(addr)
	defer trans.Close()
	rc := raftConfig(&cfg, id, nil)
	d := newDisk(f.log, f.stable, cfg.Clock, func(error) {})
	old, err := raft.GetConfiguration(rc, newMachine(func(error) {}), d, d, f.snaps, trans)
	if err != nil {
		return Recovery{}, fmt.Errorf("cannot read the old configuration for recovery: %w", err)
	}
	var entryErr error
	m := newMachine(func(err error) { entryErr = err })
	if cfg.Applied != nil { // the last chance to see these entries: a snapshot takes their place
		m.applied = cfg.Applied
	}
	self := raft.Server{ID: id, Address: addr}
	if err := raft.RecoverCluster(rc, m, d, d, f.snaps, trans, raft.Configuration{Servers: []raft.Server{self}}); err != nil {
		return Recovery{}, fmt.Errorf("cannot recover the store: %w", err)
	}
	if entryErr != nil {
		return Recovery{}, fmt.Errorf("cannot recover the store: %w", entryErr)
	}
	r := Recovery{ID: string(id), Index: m.state().index}
	for _, v := range servers(old) {
		if v.ID != string(id) {
			r.Dropped = append(r.Dropped, v)
		}
	}
	return r, nil
}

// Configuration reads from a closed store which servers the cluster has. It uses the newest entry of the
// log, committed or not. "crm cluster recover" shows them before it calls [Recover].
func Configuration(cfg Config) ([]Server, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	f, err := openFiles(&cfg)
	if err != nil {
		return nil, err
	}
	defer f.close()
	id, err := raftID(&cfg, f)
	if err != nil {
		return nil, err
	}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(cfg.Fabric.Addr()))
	defer trans.Close()
	d := newDisk(f.log, f.stable, cfg.Clock, func(error) {})
	c, err := raft.GetConfiguration(raftConfig(&cfg, id, nil), newMachine(func(error) {}), d, d, f.snaps, trans)
	if err != nil {
		return nil, fmt.Errorf("cannot read the store's configuration in %s: %w", cfg.Dir, err)
	}
	return servers(c), nil
}
