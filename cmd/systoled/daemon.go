package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"systole/agents"
	"systole/agents/support/guard"
	"systole/agents/support/netquery/silence"
	"systole/agents/vip"
	"systole/conf"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/membership"
	"systole/crm/consensus/releasegate"
	"systole/crm/consensus/transport"
	"systole/crm/node"
	"systole/crm/node/watchdog"
	"systole/crm/service/cluster"
	"systole/crm/service/dlm"
	"systole/crm/service/drillserver"
	"systole/crm/service/mountguard"
	"systole/crm/service/operation"
	"systole/crm/service/secret"
	"systole/crm/service/standby"
	"systole/crm/service/templatejob"
	"systole/crm/service/vipclaim"
	"systole/resources/executor"
)

// This file has the daemon's parts, and the steps of its life: it identifies the node, opens the network (network.go)
// and the local socket, builds the services (build.go), and runs them until it stops (serve.go).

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
	watchdog   watchdog.Device
	extender   *watchdog.Extender // the same device, once there is a node
	agents     *agents.Registry
	node       *node.Node
	dlm        *dlm.Service
	gossip     *membership.Membership
	admin      *cluster.Server // joins, removals and keys
	secrets    *secret.Server
	vault      *secret.Vault
	standby    *standby.Checker
	mounts     *mountguard.Guard
	claims     *vipclaim.Claimer
	operations *operation.Registry
	drills     *drillserver.Server
	jobs       *templatejob.Server
	reexec     atomic.Bool // the program is to be re-executed; see reload.go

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
