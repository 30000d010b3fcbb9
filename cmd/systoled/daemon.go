package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"systole/agents"
	"systole/agents/controld"
	"systole/agents/mysql"
	"systole/agents/ocf"
	"systole/agents/support/guard"
	"systole/agents/support/netquery/silence"
	"systole/agents/support/process"
	"systole/agents/systemd"
	"systole/agents/vip"
	"systole/conf"
	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/membership"
	"systole/crm/consensus/releasegate"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/plancache"
	"systole/crm/node"
	"systole/crm/node/watchdog"
	"systole/crm/service/alerts"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/database"
	"systole/crm/service/dlm"
	"systole/crm/service/drillrunner"
	"systole/crm/service/events"
	"systole/crm/service/fencesetup"
	"systole/crm/service/inspect"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/lvs/doctor"
	"systole/crm/service/metrics"
	"systole/crm/service/mountguard"
	"systole/crm/service/report"
	"systole/crm/service/restarter"
	"systole/crm/service/rpc"
	"systole/crm/service/secret"
	"systole/crm/service/standby"
	"systole/crm/service/standby/datasearch"
	"systole/crm/service/standby/samefiles"
	"systole/crm/service/templatejob"
	"systole/crm/service/validate"
	"systole/crm/service/vipclaim"
	"systole/resources"
	"systole/resources/executor"
)

// daemon holds all parts of the running daemon, in the order in which run opens them.
type daemon struct {
	firewall savedFirewall

	conf    conf.Config
	log     *slog.Logger
	signals <-chan os.Signal

	dir    *cluster.Dir // the cluster directory: identity, keys and the Raft store
	id     cluster.Identity
	timing lease.Timing
	wire   *transport.Secure // the encrypted sockets to other nodes
	fabric *transport.Mesh   // the links to all nodes, on top of wire
	gated  *releasegate.Gate // fabric without the nodes whose release is too old
	guard  *guard.Guard      // silences virtual IPs when the lease ends; nil if the kernel cannot
	deputy *deputy           // stops the resources if this process dies; nil on a witness
	// watchdog is nil unless one is configured, or was when the last run of the daemon ended.
	watchdog watchdog.Device
	extender *watchdog.Extender // the same device, once there is a node
	agents   *agents.Registry
	node     *node.Node
	dlm      *dlm.Service
	gossip   *membership.Membership
	admin    *cluster.Server // joins, removals and keys
	secrets  *secret.Server
	vault    *secret.Vault
	standby  *standby.Checker
	mounts   *mountguard.Guard
	claims   *vipclaim.Claimer
	drills   *drillrunner.Conductor
	jobs     *templatejob.Server
	reexec   atomic.Bool // the program is to be re-executed; see reload.go

	networks vip.Networks
	silences silence.List
	sbdFault atomic.Pointer[error] // nil unless the last check of sbd has failed
}

// run opens all parts, and serves until the daemon stops.
func (d *daemon) run(ctx context.Context) error {
	realtime := prioritize(d.conf.Realtime)
	if err := d.identify(); err != nil {
		return err
	}
	if err := d.openNetwork(); err != nil {
		return err
	}
	defer d.gated.Close()
	local, err := d.listen()
	if err != nil {
		return err
	}
	defer local.Close()

	_, markerErr := os.Stat(d.watchdogMarker())
	if err := d.openWatchdog(); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err = d.whileStarting(func() error {
		if err := d.build(local, realtime, stop); err != nil || d.deputy == nil {
			return err
		}
		return d.deputy.takeOver()
	})
	if needsRepair(err) && errors.Is(markerErr, os.ErrNotExist) { // no earlier daemon had left the watchdog armed
		return errors.Join(err, d.disarmWatchdog())
	}
	if err != nil {
		return err
	}
	return d.serve(ctx, stop)
}

// identify checks the machine, derives the timings, and reads this node's identity from the cluster directory.
func (d *daemon) identify() (err error) {
	d.loadWatchdogDriver(d.conf.Watchdog)
	if err := conf.Preflight(d.conf); err != nil {
		return unusable{err}
	}
	if d.timing, err = lease.Derive(d.conf.DetectWithin); err != nil {
		return fmt.Errorf("detect-within: %w", err)
	}
	if d.dir, err = cluster.OpenDir(d.conf.ClusterDir); err != nil {
		return unusable{err}
	}
	d.id = d.dir.Identity()
	return checkRecord(d.state())
}

// openWire opens the port for the other nodes. Nothing is sent yet.
func (d *daemon) openWire() (err error) {
	d.wire, err = transport.Open(transport.Options{Bind: d.conf.Bind.String(), Credentials: d.dir.Credentials(), Log: d.log.With("part", "transport")})
	return err
}

// openNetwork opens all links to the other nodes. Only a failure of the first link is an error.
func (d *daemon) openNetwork() error {
	if err := d.openWire(); err != nil {
		return err
	}
	known := d.dir.Addresses()
	first := d.advertised()
	more := slices.DeleteFunc(known[d.id.Node][1:], func(addr string) bool { return addr == first })
	if err := d.wire.ListenAlso(more); err != nil {
		d.log.Warn("cannot listen on an additional cluster link's address yet", "err", err)
	}
	own := append([]string{first}, more...)
	d.wire.SendFrom(own)
	d.fabric = transport.OpenMesh(d.wire, transport.MeshOptions{Name: d.id.Node, Own: own, Peers: known})
	d.gated = releasegate.New(d.fabric, d.id.Node, d.askRelease, d.log.With("part", "membership"))
	return nil
}

func (d *daemon) socket() string { return filepath.Join(d.conf.RunDir, "api.sock") }
func (d *daemon) state() executor.FileStore {
	return executor.FileStore(filepath.Join(d.conf.RunDir, conf.RecordFile))
}
func (d *daemon) leaseFile() *leaseFile {
	return &leaseFile{path: filepath.Join(d.conf.RunDir, conf.LeaseFile)}
}

// listen opens the local API socket. Access is checked for each request by the peer's credentials; the mode is a second barrier.
func (d *daemon) listen() (net.Listener, error) {
	if err := os.MkdirAll(d.conf.RunDir, 0o755); err != nil {
		return nil, err
	}
	path := d.socket()
	if c, err := net.Dial("unix", path); err == nil {
		c.Close()
		return nil, fmt.Errorf("%s: another daemon is listening on this socket; stop it first", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("cannot open the local socket: %w", err)
	}
	mode := os.FileMode(0o600)
	if g, err := user.LookupGroup(d.conf.Group); err == nil {
		if gid, err := strconv.Atoi(g.Gid); err == nil && os.Chown(path, -1, gid) == nil {
			mode = 0o660
		}
	}
	return l, os.Chmod(path, mode)
}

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
	gate := &standby.Gate{}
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
	inspected := inspect.Local{Node: d.id.Node, Watchdog: d.watchdogTime() > 0, Wire: d.pairNetwork(), Data: data}
	machine := inspect.Server{Local: inspected, Members: d.members, Peers: d.peerClient()}
	files := &samefiles.Server{Node: d.id.Node, StateDir: d.conf.ClusterDir, RunDir: d.conf.RunDir, CIB: d.node.CIB, CatchUp: d.node.CatchUp,
		Members: d.members, Peers: d.peerClient(), Log: d.log.With("part", "files")}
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
	d.drills = &drillrunner.Conductor{Node: d.id.Node, RunDir: d.conf.RunDir, CIB: d.node.CIB, CatchUp: d.node.CatchUp, Backend: d.node.Backend(),
		Changed: d.node.Changed, RecordEvent: d.node.Remember,
		Check: d.standby.Everywhere, Clients: d.standby, SameData: d.standby.SameData,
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
			samefiles.AdminPrefix: files.AdminHandler(), standby.AdminPath: d.standby.AdminHandler(), drillrunner.AdminPrefix: d.drills.AdminHandler(),
			fencesetup.AdminPrefix: setup.Mount(peers), standby.MoveAdminPath: d.standby.MoveHandler(), database.AdminPath: databases.AdminHandler(),
			standby.ServedAdminPath: d.standby.ServedHandler(),
			templatejob.AdminPath:   d.jobs.AdminHandler(),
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

// peerClient returns an HTTP client for requests to other nodes. The host in a URL is the node's name.
func (d *daemon) peerClient() *http.Client {
	return &http.Client{Transport: transport.RoundTripper(d.gated, transport.ProtoRPC)}
}

// members returns the current members. The cluster directory is only the fallback, because it lags by some seconds after a join.
func (d *daemon) members() []cluster.Member {
	if all, err := d.node.Host().Members(context.Background()); err == nil {
		return all
	}
	return d.dir.Members()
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

// openGossip starts the gossip protocol, whose view of the nodes is shown in the status.
func (d *daemon) openGossip(witness bool) (err error) {
	role := membership.RoleMember
	if witness {
		role = membership.RoleWitness
	}
	d.gossip, err = membership.Open(membership.Options{
		Fabric: d.fabric, Name: d.id.Node, Keys: d.dir.Credentials().Keys, Seeds: d.seeds,
		Meta:       membership.Meta{ID: d.id.ID, Version: release.Version(), Protocol: cluster.Protocol, Role: role},
		Compatible: cluster.Compatible, Log: d.log.With("part", "membership"),
	})
	return err
}

// seeds returns the addresses of the other nodes.
func (d *daemon) seeds() []string {
	var all []string
	for _, node := range d.fabric.Peers() {
		all = append(all, d.fabric.Peer(node).Addr())
	}
	return all
}

// gossipStates returns each node's state according to gossip, such as "alive" or "suspect".
func (d *daemon) gossipStates() map[string]string {
	out := map[string]string{}
	if d.gossip == nil {
		return out
	}
	for _, m := range d.gossip.Members() {
		out[m.Name] = string(m.State)
	}
	return out
}

// reload hands new credentials to everything that uses them.
func (d *daemon) reload(c transport.Credentials) error {
	return errors.Join(d.wire.Reload(c), d.gossip.SetKeys(c.Keys), d.vault.Rekey(c.Keys), d.dir.Reseal(d.vault.Rekey))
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

// gossipLeaveTimeout is enough to notify the running nodes. Without it, gossip would keep trying nodes that have stopped
// meanwhile.
const gossipLeaveTimeout = time.Second

// endGossip stops gossip. If this node held a lease until now, and so can reach the others, it first announces that it leaves.
func (d *daemon) endGossip(hadLease bool) {
	end := d.gossip.Close
	if hadLease {
		end = d.gossip.Leave
	}
	ended := make(chan error, 1)
	go func() { ended <- end() }()
	select {
	case <-ended: // an error only makes the others show this node as failed
	case <-time.After(gossipLeaveTimeout):
	}
}

// cleanStop is the cancellation cause of an intended shutdown or restart.
type cleanStop string

func (e cleanStop) Error() string { return string(e) }

// addressGuard converts g to an interface value, which is nil if g is nil.
func addressGuard(g *guard.Guard) resources.AddressGuard {
	if g == nil {
		return nil
	}
	return g
}
