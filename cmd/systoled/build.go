package main

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"systole/agents"
	"systole/agents/controld"
	"systole/agents/mysql"
	"systole/agents/ocf"
	"systole/agents/support/guard"
	"systole/agents/support/process"
	"systole/agents/systemd"
	"systole/agents/vip"
	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/store"
	"systole/crm/control/controller"
	"systole/crm/control/plancache"
	"systole/crm/node"
	"systole/crm/node/watchdog"
	"systole/crm/service/alerts"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/database"
	"systole/crm/service/dlm"
	"systole/crm/service/drillserver"
	"systole/crm/service/events"
	"systole/crm/service/fencesetup"
	"systole/crm/service/inspect"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/lvs/doctor"
	"systole/crm/service/metrics"
	"systole/crm/service/mountguard"
	"systole/crm/service/operation"
	"systole/crm/service/report"
	"systole/crm/service/rpc"
	"systole/crm/service/secret"
	"systole/crm/service/standby"
	"systole/crm/service/standby/datasearch"
	"systole/crm/service/standby/localaccounts"
	"systole/crm/service/standby/samefiles"
	"systole/crm/service/templatejob"
	"systole/crm/service/validate"
	"systole/resources"
)

// This file creates the node, the agents and the services, and connects them to each other.

// build creates the node and its services, and mounts their HTTP handlers. serve starts their loops.
func (d *daemon) build(local net.Listener, realtime string, stop context.CancelCauseFunc) error {
	late := &lateNode{}
	var err error
	if !d.conf.Witness {
		d.guard, err = guard.Open(guard.Config{Lease: late, Dir: d.conf.RunDir, Log: d.log.With("part", "guard")})
		if err != nil {
			d.log.Warn("the kernel guard could not be set up: if the daemon hangs, a virtual IP may stay active after this node's lease has expired", "err", err)
		}
	}
	vault, discarded, err := secret.Open(secret.Dir(d.conf.ClusterDir), d.dir.VaultKeys())
	if err != nil {
		return err
	}
	if discarded != nil {
		d.log.Warn("this node has lost its copy of the secrets", "err", discarded)
	}
	d.vault = vault
	own, _ := netip.ParseAddrPort(d.fabric.Addr()) // it is bound
	d.dlm = dlm.New(dlm.Config{Name: d.id.Node, Cluster: d.id.Cluster, Addr: own.Addr(), Dir: d.conf.RunDir,
		Peers: d.peerClient(), PeerTimeout: time.Second + d.timing.DetectWithin, Log: d.log.With("part", "dlm")})
	d.openAgents(late, addressGuard(d.guard), d.dir.Members, d.dlm)
	if err := d.dir.Reseal(d.vault.Rekey); err != nil {
		d.log.Warn("the secrets are still encrypted with an old key", "err", err)
	}
	if err := d.restoreEvents(); err != nil {
		return err
	}
	for _, err := range d.dir.Ignored() {
		d.log.Warn("a state file is ignored", "err", err)
	}
	first, err := d.firstCIB()
	if err != nil {
		return err
	}
	alarm, err := newKernelAlarm()
	if err != nil {
		return err
	}
	leaseEndAlarm, err := newKernelAlarm()
	if err != nil {
		return err
	}
	balancing := directorstate.NewServer(directorstate.ServerOptions{Node: d.id.Node, Dir: os.Getenv("HA_RSCTMP"), Members: d.members, Peers: d.peerClient()})
	lookup := d.secrets.Agents(d.agents.Lookup)
	d.mounts = mountguard.New(mountguard.Config{Name: d.id.Node, StateDir: d.conf.ClusterDir, Node: guardedNode{d}, Lookup: lookup, Log: d.log.With("part", "mounts")})
	d.claims = d.newClaimer()
	localAccounts := &localaccounts.Machine{Node: d.id.Node, StateDir: d.conf.ClusterDir}
	gate := &standby.Gate{OnMountChange: localAccounts.Forget}
	c := node.Config{
		Name: d.id.Node, Cluster: d.id.Cluster, Version: release.Version(), Witness: d.conf.Witness || d.id.Witness,
		Fabric: d.gated, Clock: store.Boottime, BeatAlarm: alarm, LeaseEndAlarm: leaseEndAlarm, Timing: d.timing, Planner: plancache.Planner(controller.Scheduler()), Log: d.log,
		Load:   new(cpuSampler).load,
		Store:  store.Config{Dir: d.dir.StorePath(), Incarnation: d.id.ID, Bootstrap: first},
		Voters: d.conf.Voters, Gossip: d.gossipStates, Warnings: d.warnings, Problems: d.problems,
		LostAddress: d.lostAddress, Assess: d.assess,
		Lookup: gate.Agents(d.claims.Agents(d.mounts.Lookup)), Catalog: d.agents, Fencer: gate.Fencer(d.fenceUnlessRefused),
		Harmless: harmless(d.guard != nil, d.agents.Runs),
		State:    d.state(), Outlived: process.Outlived, Kill: d.agents.Kill,
		SavedLease: d.leaseFile(),
		Alerts:     alerts.Deliverer{WithSecrets: d.secrets.WithSecrets}.Deliver,
		Inputs:     &inputDir{path: filepath.Join(d.conf.ClusterDir, "inputs"), keep: d.conf.Inputs},
		Events:     events.File(d.dir.EventsPath()),
		Local:      local, Access: apiserver.Access{UID: os.Getuid(), Group: d.conf.Group}, Directors: balancing.Everywhere,
		Watchdog: d.watchdogTime(), Wire: d.pairNetwork(),
		Waiting: func(text string) { _, _ = sd.SdNotify(false, "STATUS="+text) },
		Metrics: metrics.Handler(d.metricsSource), Realtime: realtime, Stop: func(cause string) { stop(cleanStop(cause)) },
	}
	c.AlertLedger = alerts.LedgerFile(filepath.Join(d.dir.StorePath(), "alerts"))
	if d.guard != nil {
		c.Guard, c.FlushGuard = d.guard, d.guard.Flush
		c.Timing.GiveUp = max(c.Timing.GiveUp, d.guard.Bound())
	}
	if d.watchdog != nil {
		rest := func() time.Duration { return d.node.RideOutLeft() }
		d.extender = &watchdog.Extender{Device: d.watchdog, Rest: rest, Log: d.log.With("part", "watchdog")}
		c.AllowWatchdog = d.extender.Allow
	}
	if !c.Witness {
		if d.deputy, err = d.openDeputy(); err != nil {
			return err
		}
		c.Deputy = d.deputy
	}
	if err := d.openGossip(c.Witness); err != nil { // before the node, whose first message makes the gate ask for a release
		return err
	}
	if d.node, err = node.New(c); err != nil {
		return err
	}
	late.node.Store(d.node)
	if err := d.dir.Bootstrapped(); err != nil {
		return err
	}
	d.admin = cluster.NewServer(cluster.ServerOptions{
		Dir: d.dir, Host: d.node.Host(), Network: network{d.fabric, d}, Reload: d.reload, Log: d.log.With("part", "cluster"), Peers: d.peerClient(), Secrets: d.vault.Export,
		SyncSecrets: d.secrets.Sync, Events: d.node.Backend().Events,
	})
	// Create the services behind the crm commands, and mount their handlers for other nodes and for the local socket.
	lvs := doctor.NewServer(doctor.ServerOptions{Node: d.id.Node, Members: d.members, Peers: d.peerClient()})
	validator := validate.NewServer(validate.ServerOptions{Local: validate.Local{Node: d.id.Node, Lookup: c.Lookup, Native: d.native},
		Members: d.members, Peers: d.peerClient()})
	reporter := report.NewServer(report.ServerOptions{Local: report.Local{Node: d.id.Node, Version: release.Full(), Backend: d.node.Backend(), Private: d.node.Private, Log: report.DaemonLog}, Peers: d.peerClient()})
	data := &datasearch.Searcher{Node: d.id.Node, CIB: d.node.CIB, Dir: d.conf.ClusterDir}
	inspected := inspect.Local{Node: d.id.Node, Watchdog: d.watchdogTime() > 0, Wire: d.pairNetwork(), Data: data,
		Accounts: localAccounts, IsChanging: func() bool { return d.operations.HasRecord() }}
	machine := inspect.Server{Local: inspected, Members: d.members, Peers: d.peerClient()}
	files := &samefiles.Server{Node: d.id.Node, StateDir: d.conf.ClusterDir, RunDir: d.conf.RunDir, CIB: d.node.CIB, CatchUp: d.node.CatchUp,
		Members: d.members, Peers: d.peerClient(), Accounts: localAccounts, Log: d.log.With("part", "files")}
	databases := database.Server{Node: d.id.Node, CIB: d.node.CIB, Agent: d.agents.Database(), Native: d.native, WithSecrets: d.secrets.WithSecrets}
	d.standby = standby.New(standby.Config{Node: d.id.Node, CIB: d.node.CIB, HasLease: func() bool { return d.node.LeaseRemaining() > 0 },
		CatchUp: d.node.CatchUp, Announced: d.node.AnnouncedProblems, Lookup: lookup, Native: d.native, Gate: gate, Compare: files.Compare, Strays: d.mounts.Strays,
		Fence: fencer{d.agents, d.secrets, slog.New(slog.DiscardHandler)}.Fence, Answers: d.node.Answers, Propose: d.node.Propose,
		Responders: d.pairNetwork().conflictingMACs, FullRunDir: d.fullRunDir,
		SilentGateways: new(vip.Gateways).AreSilent,
		Changed:        d.node.Changed,
		HistoryFile:    filepath.Join(d.conf.ClusterDir, "checks.json"),
		Data:           data, Reload: d.reloadResource, Promotion: databases.Blockers, Workers: files.Workers, Peers: d.peerClient(), Log: d.log.With("part", "standby")})
	files.Services = d.standby
	d.operations = &operation.Registry{Node: d.id.Node, CIB: d.node.CIB, Changed: d.node.Changed, CatchUp: d.node.CatchUp, Propose: d.node.Propose}
	d.drills = &drillserver.Server{Node: d.id.Node, RunDir: d.conf.RunDir, CIB: d.node.CIB, CatchUp: d.node.CatchUp, Backend: d.node.Backend(),
		Changed: d.node.Changed, RecordEvent: d.node.Remember,
		Check: d.standby.Everywhere, Visit: d.standby.Visit, SameData: d.standby.SameData,
		Peers: d.peerClient(), Log: d.log.With("part", "drill")}
	setup := &fencesetup.Server{Node: d.id.Node, CIB: d.node.CIB, Fence: c.Fencer.Fence, Peers: d.peerClient(), Log: d.log.With("part", "fencing")}
	trial := alerts.Trial{Node: d.id.Node, Cluster: d.id.Cluster, CIB: d.node.CIB, Deliver: d.node.TryAlert}
	servers := alerts.Servers{Node: d.id.Node, Notify: d.node.Notify}
	d.jobs = d.templateJobs()
	peers := d.admin.PeerMux()
	for _, service := range []interface{ Mount(*rpc.Mux) }{
		validator, reporter, d.secrets, d.dlm, databases,
		machine, lvs, balancing, d.visitors(late), files, d.standby, d.drills, d.jobs,
	} {
		service.Mount(peers)
	}
	d.node.Mount(node.Administration{
		Admin: routes{
			"/": d.admin.AdminHandler(), alerts.AdminPrefix: trial.Handler(), alerts.ServersPath: servers.Handler(), validate.AdminPrefix: validator.AdminHandler(),
			report.AdminPrefix: reporter.AdminHandler(), doctor.AdminPrefix: lvs.AdminHandler(), secret.AdminPrefix: d.secrets.AdminHandler(), inspect.AdminPath: machine.AdminHandler(),
			samefiles.AdminPrefix: files.AdminHandler(), standby.AdminPath: d.standby.AdminHandler(), drillserver.AdminPrefix: d.drills.AdminHandler(),
			fencesetup.AdminPrefix: setup.Mount(peers), standby.MoveAdminPath: d.standby.MoveHandler(), database.AdminPath: databases.AdminHandler(),
			standby.ServedAdminPath:   d.standby.ServedHandler(),
			inspect.PagesAdminPath:    machine.PagesHandler(),
			operation.AdminPath:       d.operations.AdminHandler(),
			templatejob.AdminPath:     d.jobs.AdminHandler(),
			standby.ReleasesAdminPath: d.standby.ReleasesHandler(),
		}.handler(),
		Peers: peers, Joining: d.admin.JoinHandler(),
	})
	return nil
}

// openAgents creates the agent registry, and the server that gives the agents their secrets.
func (d *daemon) openAgents(late *lateNode, addresses resources.AddressGuard, members func() []cluster.Member,
	lockspaces controld.Service) {
	d.agents = agents.New(agents.Config{
		Hide:  withoutSecretsOf,
		OCF:   ocf.Config{SbinDir: ocf.ToolDir(), Env: []string{api.SocketEnv + "=" + d.socket()}},
		Lease: late, DataLease: dataLease{late}, LinkPatience: late.linkTimeout, Silences: &d.silences, NodeDown: late.nodeDown,
		Attribute: late.SetAttribute, Tool: runTool, Guard: addresses, Lockspaces: lockspaces, Log: d.log.With("part", "agents"),
		Databases: &mysql.Daemon{Open: database.Opener(d.peerClient()), Manages: late.manages, RideOut: late.rideOut},
		IsProxy:   d.networks.IsProxy, Manages: late.manages, Fence: fenceConfig(members),
		Visitors: d.visitors(late).Send, Runs: late.runs, Rollback: late.rollback, LeftBehind: late.leftBehind,
		Systemd: systemd.Config{WriteDisk: systemd.DiskWriter(d.conf.ClusterDir), StartsAfter: late.unitsBefore(d.id.Node)},
	})
	d.secrets = secret.NewServer(secret.ServerOptions{
		Vault: d.vault, Node: d.id.Node, Members: members, Peers: d.peerClient(), Log: d.log.With("part", "secret"), Remember: late.Remember,
	})
}

func (d *daemon) reloadResource(ctx context.Context, resource string) error {
	_, err := d.node.Backend().Resource(ctx, api.ResourceRequest{Verb: api.ResourceReload, Resource: resource})
	return err
}

// native reports whether an agent is part of this program.
func (d *daemon) native(id resources.AgentID) bool {
	return d.agents.Runs(id).Provider == agents.NativeProvider
}

// addressGuard converts g to an interface value, which is nil if g is nil.
func addressGuard(g *guard.Guard) resources.AddressGuard {
	if g == nil {
		return nil
	}
	return g
}

// routes are handlers by the patterns of [http.ServeMux].
type routes map[string]http.Handler

func (r routes) handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, h := range r {
		mux.Handle(pattern, h)
	}
	return mux
}

func (d *daemon) firstCIB() (*cib.CIB, error) {
	doc, err := d.dir.FirstCIB()
	if err != nil {
		return nil, unusable{err}
	}
	if doc == nil {
		return nil, nil
	}
	return cib.ParseCIB(doc)
}

// restoreEvents fills the event log with the events from the backup, if the cluster has just been restored from one.
func (d *daemon) restoreEvents() error {
	earlier, err := d.dir.FirstEvents()
	if len(earlier) == 0 {
		return err
	}
	return events.File(d.dir.EventsPath()).Replace(earlier)
}

// warnings returns the status warnings about this node's address, the membership and GFS2.
func (d *daemon) warnings(ctx context.Context) []string {
	var out []string
	if err := d.checkAdvertised(); err != nil {
		out = append(out, "Other nodes may be unable to reach this one: "+err.Error()+".")
	}
	if d.admin == nil {
		return out
	}
	for _, p := range d.refusedNodes() {
		out = append(out, p.Cause)
	}
	if d.node.Store().Snapshot().Index == 0 { // no Raft entry is applied yet; the other checks would block on the member list
		return append(out, d.admin.JoinWarnings()...)
	}
	return slices.Concat(out, d.admin.Warnings(ctx), d.dlm.Warnings())
}
