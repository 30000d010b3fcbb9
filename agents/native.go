package agents

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"systole/agents/apache"
	"systole/agents/controld"
	"systole/agents/drbd"
	"systole/agents/dummy"
	"systole/agents/filesystem"
	"systole/agents/gate"
	"systole/agents/httpd"
	"systole/agents/ipvs"
	"systole/agents/jobs"
	"systole/agents/mysql"
	"systole/agents/nfs"
	"systole/agents/nginx"
	"systole/agents/phpfpm"
	"systole/agents/realserver"
	"systole/agents/relay"
	"systole/agents/route"
	"systole/agents/script"
	"systole/agents/support/guard"
	"systole/agents/support/substitute"
	"systole/agents/vip"
	"systole/agents/vrrp"
	"systole/agents/website"
	"systole/agents/wordpress"
	"systole/resources"
)

// natives builds all native (built-in) agents, by type. To add an agent, add it here.
func natives(cfg Config, waits *deviceWaits) map[string]resources.Agent {
	tmp := cfg.tmp()
	cluster := cibClient{cfg}
	scripts := script.Config{Dir: tmp, Attribute: cluster.Set, Log: cfg.Log, Hide: cfg.Hide, Silences: cfg.Silences}
	dummies := dummy.Config{Dir: tmp, Score: cluster.Score}
	addresses := vip.Config{Lease: cfg.Lease, Guard: cfg.Guard, Log: cfg.Log, Alone: cfg.alone, Claim: claim(tmp), IsProxy: cfg.IsProxy}
	addresses.LinkPatience, addresses.Silences = cfg.LinkPatience, cfg.Silences
	addresses.Waiting = cfg.waiting
	addresses.Leaving = func(ctx context.Context, ip netip.Addr) func() { return ipvs.Drain(ctx, tmp, ip) }
	addresses.Shared = func(ip netip.Addr) bool { return vrrp.Speaks(tmp, ip) }
	mirrors := drbd.Config{Score: cluster.ScoreLater, Whole: unfence(cfg), Active: cluster.Active, NodeDown: cfg.NodeDown, Fencing: cluster.Fencing, Log: cfg.Log}
	mirrors.Attributes, mirrors.Attribute = cluster.Transient, cluster.SetLater
	mirrors.Rollback, mirrors.LeftBehind, mirrors.Manages = cfg.Rollback, cfg.LeftBehind, cfg.Manages
	reals := realserver.Config{Dir: tmp, Attribute: drainAttribute(cfg), Lease: cfg.Lease, Runs: cfg.Runs, Log: cfg.Log}
	gates := gate.Agent{Dir: tmp}
	// These agents do a job that a systemd unit may also do, such as running nginx. Package substitute coordinates the two.
	replacingUnit := func(a substitute.Watcher) resources.Agent {
		return substitute.Agent{Watcher: a, Dir: cfg.claims(), Gates: gates}
	}
	all := map[string]resources.Agent{
		"Delay":      dummy.New("Delay", dummies),
		"Dummy":      dummy.New("Dummy", dummies),
		"Filesystem": replacingUnit(filesystem.New(filesystem.Config{Lease: cmp.Or(cfg.DataLease, cfg.Lease), Log: cfg.Log})),
		"IPaddr2":    vip.New(addresses),
		"IPsrcaddr":  route.Source{},
		"Route":      route.Route{},
		"Stateful":   dummy.New("Stateful", dummies),
		"apache":     replacingUnit(apache.Agent{Lease: cfg.Lease, Dir: tmp}),
		"check":      script.NewChecker(scripts),
		"controld":   controld.Agent{Service: cfg.Lockspaces},
		"drbd":       drbd.New(mirrors),
		"exportfs":   nfs.NewExporter(),
		"entrance":   cfg.entrances(),
		"gate":       gates,
		"httpd":      httpd.New(httpd.Config{Dir: tmp}),
		"ipvs":       ipvs.New(directorConfig(cfg)),
		"jobs":       jobs.Agent{},
		"mysql":      cfg.database(),
		"nginx":      replacingUnit(nginx.Agent{Lease: cfg.Lease, Dir: tmp}),
		"nfsserver":  nfs.NewServer(nfs.Config{Log: cfg.Log}),
		"notify":     script.NewNotifier(scripts),
		"php-fpm":    replacingUnit(phpfpm.Agent{Lease: cfg.Lease, Dir: tmp}),
		"realserver": realserver.New(reals),
		"relay":      relay.Agent{Dir: tmp},
		"script":     script.New(scripts),
		"track":      script.NewTracker(scripts),
		"vrrp":       vrrp.New(vrrp.Config{Dir: tmp, Attribute: cluster.Set, Log: cfg.Log}),
		"website":    website.Agent{Dir: tmp},
		"wordpress":  wordpress.New(wordpress.Config{Cluster: wordpressCluster(cfg), Dir: tmp}),
	}
	restorer := &restorer{cfg: cfg}
	for name, a := range all {
		all[name] = lenient{a, cfg.Log, waits, restorer}
	}
	return all
}

// Database returns the agent mysql, for its work outside of operations.
func (r *Registry) Database() mysql.Agent { return r.cfg.database() }

func (cfg Config) database() mysql.Agent {
	return mysql.Agent{Cluster: cibClient{cfg}, Dir: cfg.tmp(), Log: cfg.Log, Daemon: cfg.Databases}
}

// tmp returns the directory for state that ends with the boot.
func (cfg Config) tmp() string { return cmp.Or(cfg.OCF.RscTmp, "/run/resource-agents") }

// claims returns the directory in which package substitute records the units that an agent has replaced.
func (cfg Config) claims() string { return filepath.Join(cfg.tmp(), "substitutes") }

// wordpressCluster returns the store for each node's WordPress version, or nil for a stand-alone script.
func wordpressCluster(cfg Config) wordpress.Cluster {
	if cfg.alone {
		return nil
	}
	return cibClient{cfg}
}

// drainAttribute returns the function with which a real server requests a drain, or nil for a stand-alone script.
func drainAttribute(cfg Config) func(ctx context.Context, op resources.Op, name, value string) error {
	if cfg.alone {
		return nil
	}
	return cibClient{cfg}.Set
}

// unfence returns the function that lets a DRBD peer be promoted again, or nil under another cluster manager.
func unfence(cfg Config) func(ctx context.Context, op resources.Op, resource string) error {
	if cfg.alone {
		return nil
	}
	return func(ctx context.Context, op resources.Op, resource string) error {
		cfg.OCF.Env = append(slices.Clone(cfg.OCF.Env), "DRBD_RESOURCE="+resource)
		_, err := cibClient{cfg}.tool(ctx, op, "drbd-unfence-peer")
		return err
	}
}

// Native returns the types of the native agents, sorted.
func Native() []string { return slices.Sorted(maps.Keys(natives(Config{}, nil))) }

// directorConfig returns what the IPVS director needs of the node.
func directorConfig(cfg Config) ipvs.Config {
	c, sbin := cfg.OCF, cmp.Or(cfg.OCF.SbinDir, "/usr/sbin")
	crm := filepath.Join(sbin, "crm")
	var alertCommand []string
	if !cfg.alone { // another cluster manager has other alerts
		alertCommand = []string{crm, "lvs", "tell"}
	}
	return ipvs.Config{
		Dir: c.RscTmp, Score: cibClient{cfg}.ScoreLater, Tell: alertCommand,
		Feed: []string{crm, "lvs", "feed"}, FeedEnv: append([]string{"PATH=" + sbin + ":/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}, c.Env...),
	}
}

// claim returns the function that makes this node VRRP master for an address, if it runs VRRP for it.
func claim(dir string) vip.Claim {
	return func(ctx context.Context, a netip.Addr) (func(), error) { return vrrp.Claim(ctx, dir, a) }
}

// childEnv is the environment variable that tells a re-executed copy of this program which helper process to run as.
const childEnv = "SYSTOLE_CHILD"

// RunChild runs this program as a helper process of a native agent, if childEnv is set to the name of one. Every program that
// uses a Registry or an address guard must call RunChild first, and exit with code if ran is true.
func RunChild() (ran bool, code int) {
	switch os.Getenv(childEnv) {
	case guard.ChildName:
		return true, guard.Child()
	case filesystem.ChildName:
		return true, filesystem.Child()
	case gate.ChildName:
		return true, gate.Child()
	case httpd.ChildName:
		return true, httpd.Child()
	case ipvs.ChildName:
		return true, ipvs.Child()
	case jobs.ChildName:
		return true, jobs.Child()
	case nfs.ChildName:
		return true, nfs.Child()
	case relay.ChildName:
		return true, relay.Child()
	case vrrp.ChildName:
		return true, vrrp.Child()
	}
	return false, 0
}
