// Package mysql is the agent ocf:systole:mysql for MariaDB and MySQL.
//
// The server that has the configured data directory is the service. [Agent] starts, monitors and stops it. In a
// promotable clone it also manages replication by GTID, with decisions that are functions of values: who may be
// promoted ([Judge]), who may follow ([Joins]), and whose confirmation counts ([PlanMembers]).
//
// This package reads the parameters, and leaves the work to internal ones. DESIGN.md lists them, and says which facts
// prove what.
package mysql

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/inspect"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// Agent manages MariaDB and MySQL servers. The zero value is enough for a single server. Call [Agent.Execute] for each operation, and
// [Agent.Watch] between monitors.
//
// A daemon also passes other nodes' requests to [Agent.Answer], and calls [Agent.Close] when it ends. The agent never stops a server that
// has another data directory. It is safe for concurrent use.
type Agent struct {
	// Cluster is needed by promotable clones only.
	Cluster Cluster
	// Log receives the agent's messages; nil discards them.
	Log *slog.Logger
	// Dir is where monitors cache the results of costly checks until the next boot. With "", nothing is cached.
	Dir string
	// Daemon is nil if the agent does not run in a daemon. No instance is seeded then.
	Daemon *Daemon
}

// MetaData returns the agent's OCF metadata in XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := readServer(op)
	if err != nil && !(ocferr.Is(err, resources.ErrInstalled) && s.IsRunning()) { // a server whose binary is gone can still be stopped
		return ocferr.ResultIfInstalled(op, err)
	}
	checks := inspect.Checks(s, op, a.Dir)
	checks.Unreadable = err
	if op.Action == resources.ActionStart {
		checks.Forget()                                                 // a restart needs no new check until a file has changed
		if err := s.CheckDataDir(ctx, op); err != nil && a.Log != nil { // only a warning: the default directory may have the data by now
			a.Log.Warn("mysql overrides the configured data directory", "reason", err)
		}
	}
	res := a.execute(ctx, s, op)
	if !a.operation(s, op).Starting() {
		res = checks.Review(ctx, res)
	}
	return a.operation(s, op).WithAdvisories(ctx, s.WithDiskSpace(op, res))
}

func (a Agent) execute(ctx context.Context, s dbserver.Server, op resources.Op) resources.Result {
	s.Diagnosis = a.diagnosis(s, op)
	if s.Diagnosis.Hung() {
		s.AnswerWithin = hangcheck.Grace
	}
	if dbserver.Promotable(op) {
		return a.operation(s, op).Execute(ctx)
	}
	var err error
	switch op.Action {
	case resources.ActionStart:
		err = s.Start(ctx)
	case resources.ActionStop:
		err = s.Stop(ctx, timing.StopGrace(op))
	case resources.ActionMonitor, "status":
		_, err = s.Monitor(ctx, op)
	case resources.ActionValidateAll:
		err = s.CheckDataDir(ctx, op)
	case resources.ActionNotify, resources.ActionReloadAgent:
	default:
		err = fmt.Errorf("outside a promotable clone, %w", ocferr.Unsupported("mysql", op.Action))
	}
	return ocferr.Result(ctx, err)
}

// diagnosis returns the checker that tells a busy server from a hung one.
func (a Agent) diagnosis(s dbserver.Server, op resources.Op) hangcheck.Server {
	process := sync.OnceValue(func() int {
		p, _ := s.Process()
		return p.PID
	})
	return hangcheck.Server{
		Dir: a.Dir, Op: op, Kind: hangcheck.Database,
		Processes: func() []int { return []int{process()} },
		Spare:     func(context.Context) bool { return dbserver.Promotable(op) }, // a replica could take over
	}
}

// CheckSwitch returns why a planned promotion of this node's running replica would fail, or keep clients waiting. It
// retries until there is no such reason or ctx is done, and changes nothing.
func (a Agent) CheckSwitch(ctx context.Context, op resources.Op) error {
	s, err := readServer(op)
	if err != nil {
		return err
	}
	return retry.Until(ctx, timing.RetryInterval, a.operation(s, op).CheckSwitchover)
}

// Watch implements [resources.Watcher]. It returns true when the server exits or, in a promotable clone, replication
// changes.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := readServer(op)
	if err != nil {
		<-ctx.Done()
		return false
	}
	if a.operation(s, op).Starting() {
		return retry.Sleep(ctx, timing.ShortWait) // request a monitor soon, which continues the start
	}
	p, running := s.Process()
	if !running {
		return ctx.Err() == nil
	}
	h, err := proc.Open(p.PID)
	if err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	if !dbserver.Promotable(op) {
		return h.Wait(ctx)
	}
	alive, release := dbserver.WhileAlive(ctx, h)
	defer release()
	a.operation(s, op).AwaitChange(alive, p)
	return ctx.Err() == nil
}
