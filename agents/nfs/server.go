// Package nfs has the agents ocf:systole:nfsserver, for the kernel's NFS server, and ocf:systole:exportfs, for its exports.
//
// Neither keeps state, so both adopt what is running. The server consists of the kernel's threads, some daemons and the
// mount of the recovery directory; an export is a line of etab. The programs of nfs-utils are started directly, with or
// without systemd. DESIGN.md explains the order in which an NFS service starts and stops.
package nfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

// Config is what nfsserver needs of the node.
type Config struct {
	Log  *slog.Logger // nil discards
	Self string       // program that calls Child; "" is this one
}

// Server is the agent nfsserver. It has no state and is safe for concurrent use; there
// is one server in a network namespace.
type Server struct {
	paths paths
	log   *slog.Logger
	self  string
}

// NewServer returns the agent nfsserver.
func NewServer(cfg Config) *Server {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	return &Server{system, cfg.Log, cmp.Or(cfg.Self, "/proc/self/exe")}
}

// MetaData returns the agent's OCF metadata in XML.
func (*Server) MetaData(context.Context) ([]byte, error) { return ServerMetadata.XML(), nil }

// Execute runs one operation.
func (a *Server) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := readServer(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		err = a.start(ctx, s)
	case resources.ActionStop:
		err = a.stop(ctx, s)
	case resources.ActionMonitor, "status":
		res := ocferr.Result(ctx, a.monitor(ctx, s, op))
		return ocferr.Warn(op, res, ocferr.NextStart(installed(s.programs()...)))
	case resources.ActionValidateAll:
		err = installed(s.programs()...)
	default:
		err = ocferr.Unsupported("nfsserver", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (a *Server) monitor(ctx context.Context, s server, op resources.Op) error {
	running, err := a.running(s)
	switch {
	case errors.Is(err, errForeignServer):
		return ocferr.Errorf(resources.NotRunning, "%w", err)
	case err != nil:
		return err
	case !running:
		return ocferr.Errorf(resources.NotRunning, "the NFS server has no threads")
	}
	if op.CheckLevel >= 10 {
		return ping(ctx, "localhost:2049", 4)
	}
	return nil
}

// errForeignServer means that the running NFS server is not this resource's, so the agent must neither adopt nor stop it.
var errForeignServer = errors.New("the NFS server is running with a recovery directory other than the configured one")

// running reports whether all parts of the server run. If only some do, the error says which are missing.
func (a *Server) running(s server) (bool, error) {
	threads, err := a.paths.threads()
	if err != nil {
		return false, err
	}
	ours, other, err := a.recoveryMounted(s)
	switch {
	case err != nil:
		return false, err
	case threads == 0 && ours && s.infodir != "":
		return false, fmt.Errorf("the NFS server is not running, but %s is still mounted on %s", s.infodir, a.paths.lib)
	case threads == 0:
		return false, nil
	case other != "":
		return false, fmt.Errorf("%w (%s is mounted on %s, but this resource expects %s there); stop the running NFS server first", errForeignServer, other, a.paths.lib, s.infodir)
	case !ours:
		return false, fmt.Errorf("the server is running without the recovery directory %s, so it has no record of clients from before a failover", s.infodir)
	}
	for _, name := range s.daemons() {
		if err := a.checkDaemon(name); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (a *Server) start(ctx context.Context, s server) error {
	if err := installed(s.programs()...); err != nil {
		return err
	}
	running, err := a.running(s)
	if running {
		return nil
	}
	if errors.Is(err, errForeignServer) {
		return err
	}
	if err != nil { // the parts that run may use the wrong directory
		a.log.Warn("the NFS server is only partly running: restarting it", "err", err)
	}
	if err := a.down(ctx, s); err != nil {
		return err
	}
	return a.up(ctx, s)
}

func (a *Server) up(ctx context.Context, s server) error {
	if _, err := os.Stat("/proc/fs/nfsd"); errors.Is(err, fs.ErrNotExist) {
		if err := run(ctx, "modprobe", "nfsd"); err != nil {
			return fmt.Errorf("the kernel has no NFS server: %w", err)
		}
	}
	if err := errors.Join(ensureMounted("nfsd", a.paths.nfsd), ensureMounted("nfsd", a.paths.anchor)); err != nil {
		return err
	}
	if err := a.mountRecovery(s); err != nil {
		return err
	}
	if err := ensureMounted("rpc_pipefs", s.pipes); err != nil { // after mountRecovery, which could hide this mount
		return err
	}
	if s.v3 {
		if err := a.beginV3(ctx, s); err != nil {
			return err
		}
	}
	if tool("nfsdcld") != "" {
		if err := spawn(ctx, "nfsdcld", hasOpen(clientDatabase), "-F", "-p", s.pipes, "-s", a.paths.state("nfsdcld")); err != nil {
			return err
		}
	}
	mountd, nfsd := s.arguments()
	if err := spawn(ctx, "rpc.mountd", hasOpen("/net/rpc/"), mountd...); err != nil {
		return err
	}
	if slices.Contains(s.daemons(), "rpc.idmapd") {
		if err := spawn(ctx, "rpc.idmapd", hasOpen("/net/rpc/"), "-f", "-S", "-p", s.pipes); err != nil {
			return err
		}
	}
	if err := a.nfsd(ctx, s.scope, nfsd...); err != nil {
		return err
	}
	if running, err := a.running(s); !running {
		return errors.Join(errors.New("tried to start the NFS server, but it is not running"), err)
	}
	if s.grace == 0 {
		if err := a.paths.endGrace(); err != nil {
			return err
		}
	}
	if err := a.paths.listen(s.listen); err != nil {
		return err
	}
	if s.v3 && s.notify {
		return a.notifyV3(ctx, s)
	}
	return nil
}

// arguments returns what rpc.mountd and rpc.nfsd are started with.
func (s server) arguments() (mountd, nfsd []string) {
	mountd, nfsd = []string{"-F"}, []string{"-G", seconds(cmp.Or(s.grace, s.lease)), "-L", seconds(s.lease), "-V", "4"}
	if s.v3 {
		nfsd = append(nfsd, "-V", "3")
	} else {
		mountd = append(mountd, "-N", "2", "-N", "3")
		nfsd = append(nfsd, "-N", "3")
	}
	if s.listen != nil {
		nfsd = append(nfsd, "-H", loopback.String())
	}
	return mountd, append(nfsd, strconv.Itoa(s.threads))
}

func seconds(d time.Duration) string { return strconv.Itoa(int(d / time.Second)) }

func (a *Server) stop(ctx context.Context, s server) error {
	switch running, err := a.running(s); {
	case errors.Is(err, errForeignServer):
		return nil
	case !running && err == nil: // already stopped, but daemons may be left over
		return stopDaemons(ctx, true, s.stopOrder()...)
	}
	if err := a.down(ctx, s); err != nil {
		return err
	}
	if running, err := a.running(s); running || err != nil {
		return errors.Join(errors.New("the NFS server is still running after the attempt to stop it"), err)
	}
	return nil
}

// down stops the threads, which releases all locks and open files, then stops the daemons and unmounts the recovery
// directory.
func (a *Server) down(ctx context.Context, s server) error {
	threads, err := a.paths.threads()
	if err != nil {
		return err
	}
	if threads > 0 {
		if err := a.nfsd(ctx, "", "0"); err != nil {
			return err
		}
		if threads, err = a.paths.threads(); err != nil || threads > 0 {
			return errors.Join(fmt.Errorf("the server still has %d threads", threads), err)
		}
	}
	if err := stopDaemons(ctx, false, s.stopOrder()...); err != nil {
		return err
	}
	_ = unix.Unmount(a.paths.anchor, unix.MNT_DETACH) // it may not be mounted, and holds no data
	if s.infodir == "" {
		return nil
	}
	return a.unmountRecovery(ctx, s)
}
