// Package filesystem is the agent ocf:systole:Filesystem, which keeps a file system mounted.
//
// The mount table is the only state, so every action is idempotent and adopts an existing mount. Calls that may hang in
// a file system or device run in a child process, which can be abandoned (child.go). The agent unmounts only the
// configured mount and those on top of it. It never reports a local file system as stopped while it finds it mounted
// anywhere in this kernel, and unmounts only network file systems lazily.
package filesystem

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/support/process"
	"systole/resources"
)

// Config is what the agent needs of the node.
type Config struct {
	Lease resources.Lease // the node's permission to run resources (nil: unlimited); once expired, a stop kills at once
	Log   *slog.Logger    // nil discards
	Self  string          // program that calls Child; "" is this one
}

// Agent is safe for concurrent use.
type Agent struct {
	cfg      Config
	readings lastReadings
}

// New returns the agent.
func New(cfg Config) *Agent {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	cfg.Self = cmp.Or(cfg.Self, "/proc/self/exe")
	return &Agent{cfg: cfg}
}

// MetaData returns the agent's OCF metadata in XML.
func (*Agent) MetaData(context.Context) ([]byte, error) { return Metadata.XML(), nil }

// Execute runs one operation.
func (a *Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	c, err := read(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		err = a.start(ctx, c, op)
	case resources.ActionStop:
		err = a.stop(ctx, c)
	case resources.ActionMonitor, "status":
		err = a.monitor(ctx, c, op)
	case resources.ActionValidateAll:
		err = a.validate(ctx, c, op)
	default:
		err = ocferr.Unsupported("Filesystem", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func (a *Agent) start(ctx context.Context, c config, op resources.Op) error {
	configured := c.dir
	p, err := a.locate(ctx, &c)
	switch {
	case err != nil:
		return err
	case p.state == visible:
		return c.checkUsable(p.Mount)
	case p.state != absent:
		return fmt.Errorf("%s: unmount it", p.why)
	}
	if err := c.checkPendingMount(ctx); err != nil {
		return err
	}
	if err := a.awaitDevice(ctx, c, op); err != nil {
		return err
	}
	if c.dir != configured { // locate has resolved a symbolic link; check that the link is safe to follow
		if _, err := a.inChild(ctx, "reach", configured); err != nil {
			return fmt.Errorf("cannot use the mount point: %w", err)
		}
	}
	if !c.real { // locate could not resolve the mount point, because it does not exist
		if _, err := a.inChild(ctx, "mkdir", c.dir); err != nil {
			return fmt.Errorf("cannot create the mount point: %w", err)
		}
	}
	source := c.device
	var flags extFlags
	if k := c.kind(); k == onBlock || k == onCluster {
		d, err := c.find(ctx)
		if err != nil {
			return err
		}
		source = d.path
		if k == onBlock && c.writable() {
			if flags, err = a.requireUnused(ctx, c, d); err != nil {
				return err
			}
		}
	}
	if c.fstype == "gfs2" && c.kind() == onCluster {
		if err := a.checkLocking(ctx, c, op, source); err != nil {
			return err
		}
	}
	if c.needsFsck() {
		if err := check(ctx, c.fstype, source); err != nil {
			return err
		}
	} else if flags&errorsRecorded != 0 && c.fsck != "no" {
		a.repair(ctx, source)
	}
	if a.cfg.Lease != nil && a.cfg.Lease.Remaining() <= 0 {
		return errors.New("the node lease (this node's permission to run resources) has expired, so the file system was not mounted")
	}
	hint := ""
	if flags&multiMountProtected != 0 {
		hint = "; the file system has multi-mount protection: another node may have it mounted"
	}
	return a.mount(ctx, c, source, hint)
}

// deviceTimeout is how long udev may take to name a device that the preceding resource has just created.
const deviceTimeout = 2 * time.Second

// awaitDevice runs validate, and retries for up to deviceTimeout while the device is missing.
func (a *Agent) awaitDevice(ctx context.Context, c config, op resources.Op) error {
	soon, cancel := context.WithTimeout(ctx, deviceTimeout)
	defer cancel()
	return retry.Until(soon, 50*time.Millisecond, func(context.Context) error {
		err := a.validate(ctx, c, op)
		if err != nil && !errors.Is(err, errNoDevice) {
			return retry.Final(err)
		}
		return err
	})
}

// requireUnused fails if anything in this kernel uses the device. Otherwise it returns the flags of its ext superblock.
func (a *Agent) requireUnused(ctx context.Context, c config, d device) (extFlags, error) {
	t, err := mounts.Read()
	if err != nil {
		return 0, err
	}
	for _, m := range t {
		if d.dev != "" && (m.Dev == d.dev || deviceNumber(m.Source) == d.dev) {
			return 0, fmt.Errorf("%s is already mounted on %s; unmount it first", c.device, m.Point)
		}
	}
	printed, err := a.inChild(ctx, "claim", d.path)
	switch {
	case errors.Is(err, unix.EBUSY):
		return 0, fmt.Errorf("%s is in use: either it is mounted in another mount namespace%s, or it is part of another device, such as a RAID array or an LVM volume", c.device, inNamespaces(d.dev))
	case err != nil:
		return 0, err
	}
	flags, _ := strconv.Atoi(printed) // nothing for a device that is too small
	return extFlags(flags), nil
}

// inNamespaces names processes that have a file system mounted elsewhere.
func inNamespaces(dev string) string {
	if dev == "" {
		return ""
	}
	var names []string
	for _, p := range mounts.InOtherNamespaces(dev) {
		names = append(names, fmt.Sprintf("%d %s", p.PID, p.Name))
	}
	if len(names) == 0 {
		return ""
	}
	return " (used by process " + strings.Join(names, ", ") + ")"
}

// check runs fsck, which makes the repairs that need no confirmation.
func check(ctx context.Context, fstype, device string) error {
	exit, err := run(ctx, "fsck", "-t", fstype, "-a", device)
	if err != nil {
		return err
	}
	const repaired = 1 // fsck(8): the exit status is a sum
	if exit.Code&^repaired != 0 {
		return fmt.Errorf("fsck of %s exited with status %d; repair the file system by hand. fsck reported: %s", device, exit.Code, exit.Text())
	}
	return nil
}

// mount runs mount(8), which knows the helpers and options of all types, and can be killed. It then verifies the
// result, and undoes a wrong mount. hint is appended to the error if the command fails.
func (a *Agent) mount(ctx context.Context, c config, source, hint string) error {
	var args []string
	if c.kind() != onBind {
		args = append(args, "-t", c.fstype)
	}
	if len(c.options) > 0 {
		args = append(args, "-o", strings.Join(c.options, ","))
	}
	exit, err := run(ctx, "mount", append(args, "--", source, c.dir)...)
	if err != nil {
		return fmt.Errorf("cannot mount %s: %w", c.device, err)
	}
	p, err := a.locate(ctx, &c)
	if err != nil {
		return err
	}
	// A start finds the directory empty of mounts, so a foreign one is the helper's.
	if exit.Code == 0 && p.state == foreign && c.kind() == onNetwork && c.rememberAlias(p.Mount) == nil {
		p.state = visible
	}
	if exit.Code == 0 && p.state == foreign { // the new mount does not match the parameters, so no stop would find it
		_, err = a.inChild(context.WithoutCancel(ctx), "unmount", "0", c.dir)
		return errors.Join(fmt.Errorf("%s: set device and fstype as the kernel names them", p.why), err)
	}
	mounted := p.state == visible
	if exit.Code != 0 || !mounted {
		if mounted { // the command failed or was killed after it had mounted the file system
			_, err = a.inChild(context.WithoutCancel(ctx), "unmount", "0", c.dir)
		}
		return errors.Join(fmt.Errorf("cannot mount %s on %s: %s%s", c.device, c.dir, mountError(exit.Text()), hint), err)
	}
	if err := c.checkUsable(p.Mount); err != nil {
		_, unmountErr := a.inChild(ctx, "unmount", "0", c.dir)
		return errors.Join(err, unmountErr)
	}
	return nil
}

func mountError(text string) string {
	return cmp.Or(strings.Join(strings.Fields(strings.ReplaceAll(text, "dmesg(1) may have more information after failed mount system call.", "")), " "), "the command failed or was killed, and printed nothing")
}

// checkUsable fails for a withdrawn GFS2, and for a mount that is read-only against its configuration. mount falls back
// to that on a write-protected device, and the kernel does after errors.
func (c config) checkUsable(m mounts.Mount) error {
	if c.kind() != onBind && c.writable() && m.ReadOnly() {
		return fmt.Errorf("%s on %s is read-only but is configured as read-write: either the device is write-protected, or the kernel found errors in the file system", c.device, c.dir)
	}
	if m.Type == "gfs2" && withdrawn(m) {
		return fmt.Errorf("GFS2 has withdrawn from %s after an error: see the kernel log", c.device)
	}
	return nil
}

// checkPendingMount fails while a mount command of an earlier start still runs. It may yet succeed, so the state is unknown.
func (c config) checkPendingMount(ctx context.Context) error {
	var mounting []int
	for pid := range process.ScopeOf(ctx).Commands() {
		if name := proc.Name(pid); name == "mount" || strings.HasPrefix(name, "mount.") {
			mounting = append(mounting, pid)
		}
	}
	for _, p := range proc.Living(mounting) {
		if strings.HasSuffix(p.Command, " "+c.dir) || strings.Contains(p.Command, " "+c.dir+" ") {
			return fmt.Errorf("process %d is still trying to mount %s (%s) and cannot be killed", p.PID, c.dir, p.Command)
		}
	}
	return nil
}

func (a *Agent) monitor(ctx context.Context, c config, op resources.Op) error {
	t, err := mounts.Read()
	if err == nil && c.mountedNowhere(t) {
		return ocferr.Errorf(resources.NotRunning, "nothing is mounted on %s", c.dir)
	}
	p, err := a.locate(ctx, &c)
	switch {
	case err != nil:
		return err
	case p.state == absent, p.state == foreign:
		return ocferr.Errorf(resources.NotRunning, "%s", p.why)
	case p.state != visible:
		return errors.New(p.why)
	case op.IsProbe():
		return nil
	}
	if err := c.checkUsable(p.Mount); err != nil {
		return err
	}
	shortage, err := a.examine(ctx, p.Point, c.soleDisk(p.Mount))
	if err != nil {
		return err
	}
	recorded := c.recordedErrors(p.Mount, op.Resource)
	if recorded != nil && c.writable() {
		if err := a.checkJournal(ctx, p.Point); err != nil {
			return err
		}
	}
	if op.CheckLevel >= 10 {
		if err := a.readTest(ctx, c); err != nil {
			return err
		}
	}
	if op.CheckLevel >= 20 && c.writable() {
		if _, err := a.inChild(ctx, "write", c.statusFile(op), c.dir); err != nil {
			return fmt.Errorf("the write test failed: %w", err)
		}
	}
	return ocferr.Warnings(recorded, a.drift(ctx, c, op, p.Mount), spaceWarning(shortage, t, p.Mount))
}

// readTest reads from the device, or from the directory where there is none.
func (a *Agent) readTest(ctx context.Context, c config) error {
	path := c.dir
	if k := c.kind(); k == onBlock || k == onCluster {
		d, err := c.find(ctx)
		if err != nil {
			return err
		}
		path = d.path
	}
	if _, err := a.inChild(ctx, "read", path); err != nil {
		return fmt.Errorf("the read test failed: %w", err)
	}
	return nil
}

// validate checks what can be checked without mounting.
func (a *Agent) validate(ctx context.Context, c config, op resources.Op) error {
	if err := c.checkClone(op); err != nil {
		return ocferr.Errorf(resources.ErrConfigured, "%w", err)
	}
	if k := c.kind(); k == onBlock || k == onCluster {
		if _, err := c.find(ctx); err != nil {
			return ocferr.Errorf(resources.ErrInstalled, "%w", err)
		}
	}
	return nil
}

// Watch implements [resources.Watcher]. It returns true when the file system is unmounted or hidden by another mount.
func (a *Agent) Watch(ctx context.Context, op resources.Op) bool {
	c, err := read(op.Params)
	var p location
	if err == nil {
		p, err = a.locate(ctx, &c)
	}
	gone := false
	if err == nil {
		gone, err = mounts.AwaitGone(ctx, func(t mounts.Table) bool {
			m, there := t.At(c.dir)
			return there && m.ID == p.ID
		})
	}
	if err != nil {
		a.cfg.Log.Warn("cannot watch for mount changes; a lost mount will not be noticed until the next monitor operation", "rsc", op.Resource, "err", err)
		<-ctx.Done()
	}
	return gone
}
