// Package controld is the agent ocf:systole:controld, which lets a node mount GFS2. It starts no program: the cluster daemon
// does the work (crm/service/lockspace). The resource counts as running while the kernel's lock manager has this node's id. It
// must never stop while a lockspace (the locks of a mounted file system) exists.
package controld

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"

	"systole/agents/controld/kernel"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/resources"
)

// Service is the daemon's manager of lockspaces, which the agent starts and checks.
type Service interface {
	// Obstacle returns why this cluster cannot have lockspaces; nil if it can.
	Obstacle() error
	// Start returns when the kernel is set up.
	Start(ctx context.Context) error
	// Check returns why this node cannot do its part; nil if it can.
	Check() error
}

// Agent has no state. Without a Service it cannot start.
type Agent struct{ Service Service }

// Metadata describes the agent. The parameters are those of ocf:pacemaker:controld, so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "controld", Version: "1.0", API: "1.0",
	Short: "Lets a node mount GFS2",
	Long: "Tells the kernel's distributed lock manager (DLM) which nodes have a GFS2 file system mounted and which nodes have been fenced. The agent also handles POSIX locks. " +
		"Run it as a clone, and add order constraints so that each Filesystem resource with fstype=gfs2 starts after the clone. The agent needs fencing that powers a node off or resets it. " +
		"It needs neither Corosync nor dlm_controld. Systole also uses this agent for every resource that is configured as ocf:pacemaker:controld.",
	Parameters: []resources.Parameter{
		{Name: "args", Type: resources.ParamString, Short: "Options of dlm_controld",
			Long: "Accepted for compatibility. Only the options -s and -q are allowed, with the value 0 or 1. They have no effect, because the cluster's own startup fencing and quorum settings apply."},
		{Name: "daemon", Type: resources.ParamString, Default: foreignDaemon, Short: "Daemon that this agent replaces",
			Long: "Accepted for compatibility. The value must be dlm_controld, but the agent does not start that daemon."},
		{Name: "allow_stonith_disabled", Type: resources.ParamBoolean, Default: "false", Short: "Start without fencing",
			Long: "Accepted for compatibility. The value must be false."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "90s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "5s"},
	},
}

const foreignDaemon = "dlm_controld"

var acceptedArgs = regexp.MustCompile(`^\s*(-[sq]\s*[01]\s*)*$`)

// MetaData returns the agent's OCF metadata in XML.
func (Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	err := validate(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		err = a.start(ctx)
	case resources.ActionStop:
		err = stop()
	case resources.ActionMonitor, "status":
		err = a.monitor()
		if err == nil && a.Service != nil {
			return ocferr.Warn(op, resources.Result{}, ocferr.NextStart(a.Service.Obstacle()))
		}
	case resources.ActionValidateAll:
	default:
		err = ocferr.Unsupported("controld", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func validate(params map[string]string) error {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return err
	}
	if args := v.String("args"); !acceptedArgs.MatchString(args) {
		err = Metadata.Wrong("args", "%q contains options for dlm_controld, but this agent does not run dlm_controld; remove those options", args)
	}
	if daemon := v.String("daemon"); !strings.HasPrefix(path.Base(daemon), foreignDaemon) {
		err = errors.Join(err, Metadata.Wrong("daemon", "GFS2 does not need %q, and this agent can replace only dlm_controld; delete this resource", daemon))
	}
	if v.Bool("allow_stonith_disabled") {
		err = errors.Join(err, Metadata.Wrong("allow_stonith_disabled", "GFS2 cannot recover from the loss of a node without fencing: remove this parameter and configure a fence device"))
	}
	return err
}

func (a Agent) start(ctx context.Context) error {
	if a.Service == nil {
		return ocferr.Errorf(resources.ErrInstalled, "the controld agent works only when it runs as a resource in a Systole cluster")
	}
	if err := a.Service.Obstacle(); err != nil {
		return ocferr.With(resources.ErrConfigured, err)
	}
	if err := errors.Join(checkNoForeignDaemon(), kernel.Load(ctx)); err != nil {
		return ocferr.With(resources.ErrInstalled, err)
	}
	return a.Service.Start(ctx)
}

// checkNoForeignDaemon fails if dlm_controld is running, and so controls the lock manager.
func checkNoForeignDaemon() error {
	if found := proc.Named(foreignDaemon); len(found) > 0 {
		const remedy = "unmount all GFS2 file systems, then stop and disable dlm.service"
		return fmt.Errorf("dlm_controld is running (process %d): %s", found[0].PID, remedy)
	}
	return nil
}

// Running returns this node's id in the kernel's lock manager; 0 if that is not set up, or was set up by dlm_controld.
func Running() (self int, err error) {
	self, _, err = kernel.Comms()
	if self != 0 && checkNoForeignDaemon() != nil {
		return 0, nil
	}
	return self, err
}

func (a Agent) monitor() error {
	switch self, err := Running(); {
	case err != nil:
		return err
	case self == 0:
		return ocferr.Errorf(resources.NotRunning, "the kernel's lock manager is not set up for this cluster")
	case a.Service == nil:
		return nil
	}
	return a.Service.Check()
}

// stop removes this node's id from the lock manager, after which the kernel refuses to mount GFS2.
func stop() error {
	self, err := Running()
	if self == 0 {
		return err
	}
	spaces, err := kernel.Spaces()
	if len(spaces) > 0 {
		err = fmt.Errorf("the lockspace %q is still in use: unmount its GFS2 file system, and add an order constraint so that each GFS2 Filesystem resource starts after controld", spaces[0])
	}
	if err != nil {
		return err
	}
	return kernel.RemoveComm(self)
}
