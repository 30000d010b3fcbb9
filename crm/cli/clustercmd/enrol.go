package clustercmd

import (
	"context"
	"errors"
	"os/exec"
	"time"

	"systole/conf"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/consensus/wake"
	"systole/crm/service/cluster"
)

// This file is the common part of "crm cluster init", "join" and "form", which make this machine a cluster node. These commands
// are idempotent. If the cluster directory was deleted while systoled ran, they must not mistake that daemon for the new
// cluster's.

// enrol calls create to make this machine a node, unless it already is one. If start is true, it also starts the daemon.
func enrol(
	ctx context.Context, c *shell.Call, cfg conf.Config, intent cluster.Intent, start bool,
	create func() (cluster.Report, error),
) (changed bool, _ error) {
	dir, err := cluster.OpenDir(cfg.ClusterDir)
	if err == nil {
		return enrolAgain(ctx, c, dir, intent, start)
	}
	if !errors.Is(err, cluster.ErrNoCluster) {
		return false, exit.With(exit.Exists, err)
	}
	if !start {
		report, err := create()
		return true, printReport(c, report, err)
	}
	if !awaitDaemonExit(ctx, c) {
		return false, errFormerDaemon
	}
	report, err := create()
	if err != nil {
		return false, source.WithExitCode(err)
	}
	c.IO.Println(report.Done[0]) // the other lines tell the user to start the daemon, which happens next
	return true, startDaemon(ctx, c)
}

var errFormerDaemon = exit.Errorf(exit.Exists, "systoled is still running this machine's former cluster, whose files have been deleted; "+
	"run systemctl stop systoled, which also stops that cluster's resources here, delete the cluster directory again, and repeat the command")

// enrolAgain handles a machine that is already a node. It checks that the request matches, and starts the daemon if asked.
func enrolAgain(ctx context.Context, c *shell.Call, dir *cluster.Dir, intent cluster.Intent, start bool) (changed bool, _ error) {
	if err := intent.Check(ctx, dir); err != nil {
		return false, source.WithExitCode(err)
	}
	id := dir.Identity()
	if start {
		clusterID, runs := daemonCluster(ctx, c)
		if clusterID != "" && clusterID != id.ClusterID {
			return false, errFormerDaemon
		}
		enabled := exec.CommandContext(ctx, "systemctl", "--quiet", "is-enabled", "systoled").Run() == nil
		if !runs || !enabled {
			return true, startDaemon(ctx, c)
		}
		if _, err := awaitOnline(ctx, c, startTimeout); err != nil {
			return false, err
		}
	}
	c.IO.Printf("Node %s already belongs to cluster %s; nothing changed.\n", id.Node, id.Cluster)
	return false, nil
}

// answerTimeout is how long a daemon that is just starting may take to answer.
const answerTimeout = 10 * time.Second

// daemonCluster reports whether a daemon runs here, and returns the ID of its cluster if the daemon answers.
func daemonCluster(ctx context.Context, c *shell.Call) (id string, runs bool) {
	a, err := openAdmin(c)
	if err != nil {
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	st, err := a.Status(ctx)
	return st.ClusterID, api.ExitCode(err) != api.CodeNotConnected || ctx.Err() != nil
}

// exitTimeout is how long a daemon may still answer after crm cluster leave.
const exitTimeout = 3 * time.Second

// awaitDaemonExit waits up to exitTimeout, and reports whether no daemon runs here.
func awaitDaemonExit(ctx context.Context, c *shell.Call) bool {
	return wake.Within(ctx, exitTimeout, daemonPoll, func() bool {
		_, runs := daemonCluster(ctx, c)
		return !runs
	})
}

// daemonPoll is the pause between two questions to a daemon that is starting or stopping.
const daemonPoll = 200 * time.Millisecond
