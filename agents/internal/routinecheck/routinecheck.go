// Package routinecheck has the extra checks that a recurring monitor runs on a working server. They find what would fail the
// next start, notice programs that an upgrade has replaced, and make the server reopen rotated logs and load new certificates.
//
// It only ever warns. It never fails a monitor, nor holds one up for long, even if the server's files are on storage that hangs.
// Costly checks are remembered in one file for each resource; losing that file only repeats them.
package routinecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/resources"
)

// ErrUnknown is returned by a check that came to no result. Its last verdict is kept.
var ErrUnknown = errors.New("the check came to no result")

// Server is a resource's server, as one operation sees it.
type Server struct {
	// Dir is for state that ends with the boot; with "" nothing is remembered.
	Dir string
	Op  resources.Op
	// PID finds the main process; 0 if there is none.
	PID func() int
	// Files lists the files that a start reads. Test returns why a start would fail; Unreadable, if set, replaces its result.
	Files      func() []string
	Test       func(context.Context) error
	Unreadable error
	// Reopen has the server open its logs again.
	Reopen func(context.Context) error
	// ReopenReloads is true if the server then also loads its configuration and its modules, and exits if it cannot.
	ReopenReloads bool
	// Certificates are the files after whose renewal the server must Reload; nil if it has none.
	Certificates func() []string
	Reload       func(context.Context) error
	// IsData reports whether an open file is certainly no log. It may be nil.
	IsData func(path string) bool
	// Checks are the agent's own, by name.
	Checks map[string]Check
}

// Check tests for one reason to warn.
type Check struct {
	// Files are the files and directories on which the verdict depends. With nil, every monitor runs the check.
	Files func() []string
	// Run returns the warning.
	Run func(context.Context) error
}

// The names of the checks that every server has.
const (
	startCheck   = "start"
	reopenCheck  = "reopen"
	renewalCheck = "renewal"
)

// reviewTimeout bounds what a monitor spends here: a stop or a promotion has to wait for it.
const reviewTimeout = 10 * time.Second

// Load calls load, which starts or reloads the server. Success proves the configuration, so the next monitor skips Test.
func (s Server) Load(load func() error) error {
	files := fingerprint(s.Files())
	loaded := s.certificates()
	if err := load(); err != nil {
		return err
	}
	s.save(state{
		Verdicts:     map[string]verdict{startCheck: newVerdict(files, "", time.Now(), 0)},
		Logs:         openLogs(s.PID(), s.IsData),
		Certificates: loaded,
	})
	return nil
}

// Start calls start through [Server.Load], unless the server is already running: such a start does not read the configuration.
func (s Server) Start(start func() error) error {
	if s.PID() != 0 {
		return start()
	}
	return s.Load(start)
}

// Forget drops what was found out about an earlier run of the server.
func (s Server) Forget() { s.save(state{}) }

// Review adds the warnings to the result of a recurring monitor that has found the server running. Other results stay as they are.
func (s Server) Review(ctx context.Context, res resources.Result) resources.Result {
	if !ocferr.MayWarn(s.Op, res) || res.Busy != "" { // a busy server would not answer these checks either
		return res
	}
	within := min(reviewTimeout, retry.TimeLeft(ctx)/2)
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	found := make(chan string, 1)
	go func() { found <- s.review(ctx) }() // abandoned if it hangs on storage; the file lock stops others from piling up
	var warning string
	select {
	case warning = <-found:
	case <-time.After(within + within/4): // a program that is cut off needs a moment to end
		warning = s.loadState().Warning
	}
	if warning == "" {
		return res
	}
	return ocferr.Warn(s.Op, res, ocferr.NeedsAdminf("%s", warning))
}

// review returns all warnings in one line.
func (s Server) review(ctx context.Context) string {
	unlock, free := s.lock()
	defer unlock()
	st := s.loadState()
	pid := s.PID()
	if !free || pid == 0 {
		return st.Warning
	}
	var warnings []string
	if _, err := hangcheck.Round(s.Op.Params, 0); err != nil {
		warnings = append(warnings, err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(s.Checks)) {
		warnings = append(warnings, st.check(ctx, name, s.Checks[name]))
	}
	startWarning := s.nextStart(ctx, &st)
	warnings = append(warnings, startWarning)
	if file := ReplacedCode(pid); file != "" && startWarning == "" { // do not advise a restart that would fail
		warnings = append(warnings, fmt.Sprintf("the server still runs the old %s, which has been replaced; to restart it, run %q", file, restart(s.Op)))
	}
	mayExit := s.ReopenReloads && (startWarning != "" || programReplaced(pid))
	if !mayExit {
		warnings = append(warnings, s.reopenLogs(ctx, &st, pid))
	}
	reloadable := !mayExit && startWarning == ""
	if reloadable {
		warnings = append(warnings, s.loadCertificates(ctx, &st))
	}
	st.Warning = strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; ")
	s.save(st)
	return st.Warning
}

// nextStart warns if the server could not be started again.
func (s Server) nextStart(ctx context.Context, st *state) string {
	if s.Unreadable != nil {
		return ocferr.NextStart(s.Unreadable).Error()
	}
	return st.check(ctx, startCheck, Check{s.Files, func(ctx context.Context) error { return ocferr.NextStart(s.Test(ctx)) }})
}

// reopenLogs has the logs reopened once after each rotation, and warns if that fails.
func (s Server) reopenLogs(ctx context.Context, st *state, pid int) string {
	open := openLogs(pid, s.IsData)
	old := rotated(st.Logs, open)
	if old == "" {
		st.Logs = open
		delete(st.Verdicts, reopenCheck)
		return ""
	}
	reopened := false
	warning := st.check(ctx, reopenCheck, Check{s.Files, func(ctx context.Context) error {
		if err := s.Reopen(ctx); err != nil {
			return fmt.Errorf("the server still writes to the rotated log %s: %w", old, err)
		}
		reopened = true
		return nil
	}})
	if reopened {
		st.Logs = openLogs(pid, s.IsData)
		// Forget a log that was rotated again during the reopen, so that the next monitor detects it by its name.
		rotatedAgain := func(id, name string) bool { return name != open[id] && rotatedName.MatchString(name) }
		maps.DeleteFunc(st.Logs, rotatedAgain)
		delete(st.Verdicts, reopenCheck)
	}
	return warning
}

// restart returns the command that restarts this instance, and no other of a clone.
func restart(op resources.Op) string {
	if op.Meta["clone"] != "" {
		return fmt.Sprintf("crm -w node standby %s && crm -w node online %[1]s", op.Node)
	}
	return "crm resource restart " + cmp.Or(op.Instance, op.Resource)
}
