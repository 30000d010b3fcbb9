package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/godbus/dbus/v5"

	"systole/agents/internal/pid1"
	"systole/agents/internal/retry"
)

const (
	// encloseTimeout outlasts a re-execution of systemd on a busy machine.
	encloseTimeout = 20 * time.Second
	// requestTimeout bounds one request.
	requestTimeout = 2 * time.Second
	retryInterval  = 20 * time.Millisecond
)

type logKey struct{}

// WithLog returns a context with a logger, which gets a warning when a service has to run without its [Scope].
func WithLog(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

// enclose moves a process, which the caller holds stopped, into the resource's systemd scope. If systemd refuses, or does not
// answer in half of the remaining time, the service runs without a scope, which is better than no service.
func (s Scope) enclose(ctx context.Context, pid int) {
	if s.name == "" {
		return
	}
	timeout := min(encloseTimeout, retry.TimeLeft(ctx)/2)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := s.ask(ctx, pid)
	for err != nil && !refusal(err) && retry.Sleep(ctx, retryInterval) {
		err = s.ask(ctx, pid)
	}
	if log, ok := ctx.Value(logKey{}).(*slog.Logger); ok && log != nil && err != nil {
		log.Warn("systemd did not create a scope for the service, so the service runs in systoled's control group", "err", fmt.Errorf("%s: %w", s.name, err))
	}
}

// ask asks systemd once, and waits until the process is in the scope.
func (s Scope) ask(ctx context.Context, pid int) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := pid1.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	call := func(method string, args ...any) error {
		return conn.Object(pid1.Service, pid1.Path).CallWithContext(ctx, method, 0, args...).Err
	}
	// The job mode must be ignore-dependencies. Otherwise the job would wait for a pending stop of the daemon's unit, which
	// waits for this operation, and systemd would refuse the job during a shutdown.
	err = call("org.freedesktop.systemd1.Manager.StartTransientUnit", s.name, "ignore-dependencies", s.properties(pid), []auxiliary{})
	if errorName(err) == "org.freedesktop.systemd1.UnitExists" { // a service of several programs, or a scope that has just become empty
		err = call("org.freedesktop.systemd1.Manager.AttachProcessesToUnit", s.name, "", []uint32{uint32(pid)})
		if err != nil {
			return errors.New(err.Error()) // drops the D-Bus type, so that enclose retries: the empty scope is being removed
		}
	}
	if err != nil {
		return err
	}
	for !s.Has(pid) {
		if !retry.Sleep(ctx, time.Millisecond) {
			return errors.New("systemd accepted the request to create a scope, but did not move the process into that scope")
		}
	}
	// With cgroup v1, systemd may still be moving the process in other hierarchies. It answers a ping only when it is done.
	_ = call("org.freedesktop.DBus.Peer.Ping")
	return nil
}

type property struct {
	Name  string
	Value dbus.Variant
}

type auxiliary struct {
	Name       string
	Properties []property
}

// properties returns the settings of the scope unit; see systemd.scope(5) and systemd.resource-control(5).
func (s Scope) properties(pid int) []property {
	before := []string{daemonUnit}
	if s.owner != "" && s.owner != daemonUnit {
		before = append(before, s.owner)
	}
	return []property{
		{"Description", dbus.MakeVariant("Service of a Systole resource")},
		{"PIDs", dbus.MakeVariant([]uint32{uint32(pid)})},
		// Units stop in the reverse order: the cluster stops its services itself, and systemd then stops the unmanaged ones.
		{"Before", dbus.MakeVariant(before)},
		{"After", dbus.MakeVariant([]string{"basic.target", "network.target", "remote-fs.target"})},
		// Delegation lets further processes join. It also means OOMPolicy=continue, which not every systemd accepts for a scope.
		{"DelegateControllers", dbus.MakeVariant([]string{})},
		{"TasksMax", dbus.MakeVariant(uint64(math.MaxUint64))},
		{"CollectMode", dbus.MakeVariant("inactive-or-failed")},
	}
}

// refusal reports whether err is a reply from systemd, and not a broken connection.
func refusal(err error) bool { return errorName(err) != "" }

func errorName(err error) string {
	answer, _ := errors.AsType[dbus.Error](err)
	return answer.Name
}
