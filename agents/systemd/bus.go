package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	sd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"systole/agents/internal/pid1"
)

// This file implements [Bus] over D-Bus. It polls and reconnects, because systemd drops connections and signal
// subscriptions when it re-executes, as at each of its upgrades.

// ErrNoSystemd means that this machine was not booted with systemd (sd_booted(3)).
var ErrNoSystemd = errors.New("systemd is not running on this node")

const manager = pid1.Service + ".Manager."

// systemBus connects when it is first used. One goroutine uses it.
type systemBus struct{ conn *dbus.Conn }

func dialSystem(context.Context) (Bus, error) {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return nil, ErrNoSystemd
	}
	return &systemBus{}, nil
}

func (b *systemBus) Close() {
	if b.conn != nil {
		b.conn.Close()
		b.conn = nil
	}
}

// connect uses the system bus, or systemd's own socket on a machine without one.
func connect(ctx context.Context) (*dbus.Conn, error) {
	if conn, err := dbus.ConnectSystemBus(dbus.WithContext(ctx)); err == nil || os.Geteuid() != 0 {
		return conn, err
	}
	return pid1.Dial(ctx)
}

// call calls a method until systemd answers or ctx ends, so the method must be harmless to repeat.
func (b *systemBus) call(ctx context.Context, path dbus.ObjectPath, method string, args []any, answer ...any) (err error) {
	var firstErr error
	for range polls(ctx) {
		if b.conn == nil {
			b.conn, err = connect(ctx)
		}
		if b.conn != nil {
			call := b.conn.Object(pid1.Service, path).CallWithContext(ctx, method, 0, args...)
			if err = call.Err; err == nil {
				return call.Store(answer...)
			}
		}
		if refusal(err) {
			return err
		}
		firstErr = cmp.Or(firstErr, err)
		b.Close()
	}
	return fmt.Errorf("systemd is not responding: %w", cmp.Or(firstErr, context.Cause(ctx)))
}

// unavailableErrors are the D-Bus errors that mean that systemd cannot be reached at the moment.
var unavailableErrors = []string{"NoReply", "Disconnected", "ServiceUnknown", "NameHasNoOwner", "Timeout", "TimedOut", "LimitsExceeded", "Spawn"}

// refusal reports whether systemd itself has answered with the error, as opposed to being unreachable.
func refusal(err error) bool {
	e, ok := errors.AsType[dbus.Error](err)
	kind, _, _ := strings.Cut(strings.TrimPrefix(e.Name, "org.freedesktop.DBus.Error."), ".")
	return ok && !slices.Contains(unavailableErrors, kind)
}

func (b *systemBus) Queue(ctx context.Context, verb Verb, unit string, order Order) error {
	if verb == Start {
		// Retries must not use up the unit's StartLimitBurst, which would refuse the administrator's start too. A unit that is not loaded has no count.
		_ = b.call(ctx, pid1.Path, manager+"ResetFailedUnit", []any{unit})
	}
	method := map[Verb]string{Start: "StartUnit", Stop: "StopUnit", Reload: "ReloadUnit"}[verb]
	if err := b.call(ctx, pid1.Path, manager+method, []any{unit, string(order)}, new(dbus.ObjectPath)); err != nil {
		return fmt.Errorf("cannot %s unit %s: %w", verb, unit, err)
	}
	return nil
}

func (b *systemBus) Ahead(ctx context.Context, job uint32) ([]Job, error) {
	var listed []struct {
		ID                uint32
		Unit, Type, State string
		Path, UnitPath    dbus.ObjectPath
	}
	err := b.call(ctx, pid1.Path, manager+"GetJobBefore", []any{job}, &listed)
	if e, ok := errors.AsType[dbus.Error](err); ok && e.Name == pid1.Service+".NoSuchJob" {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot find out what systemd job %d is waiting for: %w", job, err)
	}
	jobs := make([]Job, len(listed))
	for i, j := range listed {
		jobs[i] = Job{j.ID, j.Unit}
	}
	return jobs, nil
}

func (b *systemBus) Kill(ctx context.Context, unit string) error {
	if err := b.call(ctx, pid1.Path, manager+"KillUnit", []any{unit, "all", int32(unix.SIGKILL)}); err != nil {
		return fmt.Errorf("cannot kill the processes of unit %s: %w", unit, err)
	}
	return nil
}

func (b *systemBus) State(ctx context.Context, unit string) (State, error) {
	// One call for the properties of all interfaces, so that they are those of one moment.
	var p map[string]dbus.Variant
	path := dbus.ObjectPath(pid1.Path + "/unit/" + sd.PathBusEscape(unit))
	if err := b.call(ctx, path, "org.freedesktop.DBus.Properties.GetAll", []any{""}, &p); err != nil {
		return State{}, fmt.Errorf("cannot read the state of unit %s: %w", unit, err)
	}
	st := State{
		Load: property[string](p, "LoadState"), Active: property[string](p, "ActiveState"), Description: property[string](p, "Description"),
		File: property[string](p, "UnitFileState"), DropIns: property[[]string](p, "DropInPaths"),
		Before: property[[]string](p, "Before"), After: property[[]string](p, "After"),
		Result: property[string](p, "Result"), MainPID: int(property[uint32](p, "MainPID")),
		CanReload: property[bool](p, "CanReload"), ReloadResult: property[string](p, "ReloadResult"),
		Since:      time.UnixMicro(int64(property[uint64](p, "ActiveEnterTimestamp"))),
		Invocation: fmt.Sprintf("%x", property[[]byte](p, "InvocationID")),
	}
	if st.Load == "" || st.Active == "" {
		return State{}, fmt.Errorf("the state of unit %s is missing from systemd's reply", unit)
	}
	st.fragment = property[string](p, "FragmentPath")
	st.source = property[string](p, "SourcePath")
	st.launch = readLaunch(p)
	st.mainExit = mainExit{property[int32](p, "ExecMainCode"), property[int32](p, "ExecMainStatus")}
	st.activation = activation{time.UnixMicro(int64(property[uint64](p, "StateChangeTimestamp"))), property[uint64](p, "TimeoutStartUSec")}
	st.ID = property[string](p, "Id")
	st.Parts = property[[]string](p, "Triggers")
	st.deps = dependencies{wants: property[[]string](p, "Wants"), consistsOf: property[[]string](p, "ConsistsOf"),
		requires: slices.Concat(property[[]string](p, "Requires"), property[[]string](p, "Requisite"), property[[]string](p, "BindsTo"))}
	if st.launch.oneshot {
		st.Parts = st.deps.consistsOf
	}
	for _, c := range property[[][]any](p, "Conditions") { // name, triggering, negated, argument, outcome
		triggering, negated, failed := field[bool](c, 1), field[bool](c, 2), field[int32](c, 4) < 0
		if failed && !triggering && !negated {
			st.Unmet = field[string](c, 0) + "=" + field[string](c, 3)
		}
	}
	if job := property[[]any](p, "Job"); len(job) > 0 {
		st.Job, _ = job[0].(uint32)
	}
	if st.Active == "failed" && st.Result == "timeout" && property[string](p, "KillMode") != "process" {
		var left [][]any
		if err := b.call(ctx, pid1.Path, manager+"GetUnitProcesses", []any{unit}, &left); err != nil {
			return State{}, fmt.Errorf("cannot list the processes of unit %s: %w", unit, err)
		}
		st.Abandoned = len(left)
	}
	return st, nil
}

// property returns a unit's property, or the zero value if a unit of this type has none of that name.
func property[T any](all map[string]dbus.Variant, name string) T {
	value, _ := all[name].Value().(T)
	return value
}

func (b *systemBus) Reload(ctx context.Context) error {
	if err := b.call(ctx, pid1.Path, manager+"Reload", nil); err != nil {
		return fmt.Errorf("cannot reload systemd: %w", err)
	}
	return nil
}

func (b *systemBus) UnitFiles(ctx context.Context) ([]string, error) {
	var files []struct{ Path, State string }
	if err := b.call(ctx, pid1.Path, manager+"ListUnitFiles", nil, &files); err != nil {
		return nil, fmt.Errorf("cannot list unit files: %w", err)
	}
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.Path
	}
	return names, nil
}
