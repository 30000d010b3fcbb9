package clustercmd

import (
	"log/slog"

	"systole/crm/api"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/lease"
	"systole/crm/service/cluster"
	"systole/crm/service/events"
)

// closedStore opens this node's store while the daemon does not run.
func closedStore(path string, id cluster.Identity) store.Config {
	return store.Config{
		Dir: path, Node: id.Node, Incarnation: id.ID,
		Fabric: transport.Offline(id.Addr), Timing: lease.Default(), Clock: store.Boottime,
	}
}

// servers are the raft servers the closed store of this node knows.
func servers(path string, id cluster.Identity) ([]cluster.Member, error) {
	all, err := store.Configuration(closedStore(path, id))
	if err != nil {
		return nil, err
	}
	var members []cluster.Member
	for _, s := range all {
		members = append(members, cluster.Member{Name: s.Node, Addr: s.Addr, RaftID: s.ID, Voter: s.Voter})
	}
	return members, nil
}

// rebuild makes the closed store one of this node alone. That replaces the log by a snapshot, so the events in it are written
// down now: a power cut may have taken the last ones from their file.
func rebuild(dir *cluster.Dir) error {
	file := events.File(dir.EventsPath())
	recorder := events.NewRecorder(file, slog.New(slog.DiscardHandler))
	cfg := closedStore(dir.StorePath(), dir.Identity())
	cfg.Applied = func(a store.Applied) {
		recorder.See(events.Applied(a))
		recorder.CatchUp()
	}
	if _, err := store.Recover(cfg); err != nil {
		return err
	}
	all, _ := recorder.List(api.EventQuery{}, nil)
	return file.Replace(all)
}
