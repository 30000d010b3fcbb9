package fencesetup

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"systole/agents/support/nofollow"
	"systole/agents/support/process"
	"systole/crm/control/fencing"
	"systole/crm/service/cluster"
	"systole/resources"
)

// This file has the operations that a daemon runs on its own machine for a setup: query a device, edit a file, run a script.

// Machines runs the operations of a setup on any node, through that node's daemon. Its errors name the node.
type Machines interface {
	Ask(ctx context.Context, node string, q Question) (Answer, error)
	// Read returns "" for a file that does not exist.
	Read(ctx context.Context, node, path string) (string, error)
	Write(ctx context.Context, node string, e Edit) error
	// Run returns what the script has printed, without the space around it.
	Run(ctx context.Context, node string, s Script) (string, error)
}

// Question is a read-only action (metadata, list or status) for a fence device, which need not be configured yet.
type Question struct {
	Device, Agent  string
	Params         map[string]string
	Password       cluster.Secret
	Action, Target string
	Boot           uint64 // identifies the target's current boot, for sbd
}

// Answer is the result of a Question.
type Answer struct {
	Output  string
	Off     bool   // the action "status" has found the target powered off
	Failure string // why the agent has failed; "" on success
}

// Edit replaces the content of a file, which must still be Before. Empty content stands for a missing file.
type Edit struct{ Path, Before, After string }

// Script is scripts/NAME.sh, which runs with sh -e.
type Script struct {
	Name string
	Args []string
}

//go:embed scripts
var scripts embed.FS

// ScriptText returns the text of a script.
func ScriptText(name string) (string, error) {
	text, err := scripts.ReadFile("scripts/" + name + ".sh")
	return string(text), err
}

const (
	deviceTimeout = 40 * time.Second // enough for a slow BMC
	scriptTimeout = 2 * time.Minute
	statusOff     = 2 // the exit status by which a fence agent reports that its target is off
)

// ask runs a read-only action of a fence agent on this machine.
func (s *Server) ask(ctx context.Context, q Question) (Answer, error) {
	if !slices.Contains([]string{"metadata", "list", "status"}, q.Action) {
		return Answer{}, fmt.Errorf("a setup only asks questions, and %q is not one", q.Action)
	}
	d := fencing.Device{ID: q.Device, Agent: q.Agent, Params: map[string]string{}}
	maps.Copy(d.Params, q.Params)
	if len(q.Password) > 0 {
		d.Params["password"] = string(q.Password)
	}
	ctx, cancel := context.WithTimeout(ctx, deviceTimeout)
	defer cancel()
	if q.Agent == proxmoxAgent && q.Action == "list" && len(q.Password) > 0 {
		return listProxmox(ctx, d.Params), nil
	}
	call := fencing.Call{Device: d, Action: q.Action, Target: q.Target, Port: q.Target}.For(fencing.Requested)
	res := s.Fence(ctx, call.WithBoot(func(string) uint64 { return q.Boot }))
	switch done := res.Status == resources.StatusDone; {
	case done && res.Code == resources.OK:
		return Answer{Output: string(res.Stdout)}, nil
	case done && res.Code == statusOff && q.Action == "status":
		return Answer{Off: true}, nil
	case res.Status == resources.StatusTimeout:
		return Answer{Failure: fmt.Sprintf("no answer within %v", deviceTimeout)}, nil
	}
	return Answer{Failure: cmp.Or(res.Reason, "the agent has failed")}, nil
}

func read(_ context.Context, path string) ([]byte, error) {
	text, err := nofollow.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// rawEdit is an [Edit] on the wire. It uses bytes, because JSON would corrupt a string that is not UTF-8.
type rawEdit struct {
	Path          string
	Before, After []byte
}

// write applies an edit, and is idempotent. It preserves the file's mode, and a symbolic link that leads to the file.
func (s *Server) write(ctx context.Context, e rawEdit) (none struct{}, _ error) {
	current, err := read(ctx, e.Path)
	if target, err := filepath.EvalSymlinks(e.Path); err == nil {
		e.Path = target
	}
	switch {
	case err != nil || slices.Equal(current, e.After):
		return none, err
	case !slices.Equal(current, e.Before):
		return none, fmt.Errorf("%s has been edited in the meantime", e.Path)
	}
	s.Log.Info("a setup is changing a file", "path", e.Path)
	if len(e.After) == 0 {
		return none, os.Remove(e.Path)
	}
	return none, replaceFile(e.Path, e.After)
}

// replaceFile writes a file atomically and durably, because a test of the fencing may reset the machine next.
func replaceFile(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := renameio.WriteFile(path, text, 0o644, renameio.IgnoreUmask()); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

// run runs an embedded script on this machine, and returns its trimmed output.
func run(ctx context.Context, s Script) (string, error) {
	text, err := ScriptText(s.Name)
	if err != nil {
		return "", fmt.Errorf("this release of Systole has no step %q; upgrade it", s.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()
	exit, err := process.Run(ctx, process.Command{
		Path: "/bin/sh", Args: append([]string{"-ec", text, s.Name}, s.Args...),
		Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"},
	})
	switch {
	case err != nil:
		return "", err
	case exit.Killed:
		return "", fmt.Errorf("%s did not finish within %v", s.Name, scriptTimeout)
	case exit.Code != 0:
		exit.Stdout = nil // keep it out of the error, because it may contain DRBD's shared secret
		return "", errors.New(cmp.Or(exit.Text(), s.Name+" has failed"))
	}
	return strings.TrimSpace(string(exit.Stdout)), nil
}
