package clustercmd

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/service/cluster"
	"systole/crm/service/events"
)

func recoverFlags(fs *pflag.FlagSet) {
	fs.StringArray("lost", nil, "a voting node that is permanently lost; repeat the option for each lost node")
	fs.Bool("yes", false, "confirm that the lost nodes are powered off")
}

// clusterRecover makes this node a cluster of its own after most voters are lost for good. The daemon must be stopped.
func clusterRecover(ctx context.Context, c *shell.Call) error {
	cfg, err := daemonConf(c)
	if err != nil {
		return err
	}
	lost, _ := c.Flags.GetStringArray("lost")
	if len(lost) == 0 {
		return exit.Errorf(exit.Usage, "specify each permanently lost voter with --lost NODE; if a voter is only temporarily down, bring it back online instead")
	}
	confirmed, _ := c.Flags.GetBool("yes")
	if !confirmed && !c.Force() {
		question := fmt.Sprintf("Changes stored only on the lost nodes will be discarded. Is every lost node (%s) permanently powered off? (yes/no) ", strings.Join(lost, ", "))
		if !c.OnTerminal() || c.AskTerminal(ctx, question) != "yes" {
			return exit.Errorf(exit.Unsafe, "nothing was recovered, because you did not confirm that the lost nodes are off. If a lost node is still running, resources could run on two nodes at once; make sure that all lost nodes are permanently off, then repeat with --yes")
		}
	}
	dir, err := cluster.OpenDir(cfg.ClusterDir)
	if err != nil {
		return err
	}
	id := dir.Identity()
	report, err := cluster.Recover(ctx, cluster.RecoverOptions{
		Dir: cfg.ClusterDir, Bind: cfg.Bind.String(), Lost: lost, User: currentUser(), Now: c.Now(),
		Servers: func() ([]cluster.Member, error) { return raftServers(dir.StorePath(), id) },
		Rebuild: func() error { return rebuild(dir) },
	})
	return printReport(c, report, err)
}

// offlineStoreConfig returns the configuration for opening this node's Raft store offline.
func offlineStoreConfig(path string, id cluster.Identity) store.Config {
	return store.Config{
		Dir: path, Node: id.Node, Incarnation: id.ID,
		Fabric: transport.Offline(id.Addr), Timing: lease.Default(), Clock: store.Boottime,
	}
}

func raftServers(path string, id cluster.Identity) ([]cluster.Member, error) {
	all, err := store.Configuration(offlineStoreConfig(path, id))
	if err != nil {
		return nil, err
	}
	var members []cluster.Member
	for _, s := range all {
		members = append(members, cluster.Member{Name: s.Node, Addr: s.Addr, RaftID: s.ID, Voter: s.Voter})
	}
	return members, nil
}

// rebuild rewrites the Raft store with this node as its only member. That replaces the Raft log with a snapshot. So rebuild first
// collects the events in the log, and then saves them to the event file, which may have lost its latest events in a power cut.
func rebuild(dir *cluster.Dir) error {
	file := events.File(dir.EventsPath())
	recorder := events.NewRecorder(file, slog.New(slog.DiscardHandler))
	cfg := offlineStoreConfig(dir.StorePath(), dir.Identity())
	cfg.Applied = func(a store.Applied) {
		recorder.Observe(events.Applied(a))
		recorder.CatchUp()
	}
	if _, err := store.Recover(cfg); err != nil {
		return err
	}
	all, _ := recorder.List(api.EventQuery{}, nil)
	return file.Replace(all)
}
