package main

import (
	"context"
	"errors"
	"sync"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"systole/conf/release"
	"systole/crm/consensus/wake"
	"systole/crm/service/restarter"
)

// This file runs the loops of a daemon that has been built, and shuts it down.

// serve runs everything until a signal, the cluster or a failure ends it.
func (d *daemon) serve(ctx context.Context, stop context.CancelCauseFunc) error {
	var wait sync.WaitGroup
	runEssential := func(f func(context.Context) error) { // an error from f stops the whole daemon
		wait.Go(func() {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				stop(err)
			}
		})
	}
	runEssential(d.node.Run)
	runEssential(d.admin.Run)
	runEssential(d.secrets.Run)
	runEssential(d.maintainLinks)
	runEssential(d.reportLinks)
	runEssential(d.publishConsolePort)
	if d.conf.Metrics.IsValid() {
		runEssential(d.keepServing("cannot serve metrics", d.serveMetrics))
	}
	if d.conf.Console.IsValid() {
		runEssential(d.keepServing("cannot serve the web console", d.serveConsole))
	}
	if d.guard != nil {
		runEssential(d.guard.Run)
	}
	if d.deputy != nil {
		runEssential(d.deputy.supervise)
	}
	if d.watchdog != nil {
		runEssential(d.feedWatchdog)
	}
	wait.Go(func() { d.agents.Readmit(ctx) })
	wait.Go(func() { d.dlm.Run(ctx, d.node) })
	wait.Go(func() { d.standby.Run(ctx) })
	wait.Go(func() { d.mounts.Run(ctx) })
	wait.Go(func() { d.claims.Run(ctx) })
	wait.Go(func() { d.firewall.keepClean(ctx, d.log) })
	wait.Go(func() { d.superviseSBD(ctx) })
	wait.Go(func() { d.drills.Run(ctx) })
	wait.Go(func() { d.operations.Run(ctx) })
	restarts := restarter.Restarter{CIB: d.node.CIB, Changed: d.node.Changed, Backend: d.node.Backend(), Log: d.log}
	wait.Go(func() { restarts.Run(ctx) })
	wait.Go(func() { d.takeInSites(ctx) })
	wait.Go(func() { d.handleSignals(ctx, stop) })
	d.log.Info("node started", "node", d.id.Node, "cluster", d.id.Cluster, "addr", d.fabric.Addr(), "version", release.Full())
	if err := d.checkAdvertised(); err != nil {
		d.log.Error("other nodes may be unable to reach this one", "err", err)
	}
	_, _ = sd.SdNotify(false, sd.SdNotifyReady+"\nSTATUS=")

	<-ctx.Done()
	if !d.reexec.Load() {
		_, _ = sd.SdNotify(false, sd.SdNotifyStopping)
	}
	hadLease := d.node.LeaseRemaining() > 0
	hadPeer := d.hearsAPeer()
	wait.Wait()
	d.endGossip(hadLease)
	if hadPeer && !d.reexec.Load() {
		d.awaitWaitingVisitors()
	}
	d.agents.Close()
	cause := context.Cause(ctx)
	if _, wanted := errors.AsType[cleanStop](cause); wanted {
		d.log.Info("node stopped", "cause", cause.Error())
		return nil
	}
	return cause
}

// serverRetryDelay is the pause before a server that has failed is started again.
const serverRetryDelay = 10 * time.Second

// keepServing wraps an optional server, such as the web console. If the server fails, the error is logged and it is restarted.
func (d *daemon) keepServing(failure string, serve func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			err := serve(ctx)
			if ctx.Err() != nil {
				return nil
			}
			d.log.Error(failure, "again", serverRetryDelay.String(), "err", err)
			if !wake.Sleep(ctx, serverRetryDelay) {
				return nil
			}
		}
	}
}

// cleanStop is the cancellation cause of an intended shutdown or restart.
type cleanStop string

func (e cleanStop) Error() string { return string(e) }
