package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/preview"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/api/problem"
	"systole/crm/cli"
	"systole/crm/config/cib"
	"systole/crm/readiness"
)

// This file implements the console's buttons. Each action is a crm command that runs in the signed-in user's name, so
// the daemon's access lists decide whether it is allowed. The browser can choose only from a fixed table of commands.

// Request is an action that a console user has asked for. Fields that the action does not use are empty.
type Request struct {
	Do       string `json:"do"` // a key of actions, or "confirm"
	Resource string `json:"resource,omitempty"`
	Node     string `json:"node,omitempty"`
	Version  string `json:"version,omitempty"` // the configuration version to roll back to
}

// These placeholders in actions are replaced with the fields of a [Request].
const (
	resourcePlaceholder = "RESOURCE"
	nodePlaceholder     = "NODE"
	versionPlaceholder  = "VERSION"
)

// confirm is the action by which a user confirms that a lost node is powered off. It goes to the daemon directly, because "crm
// node clearstate" has another effect if the node responds.
const (
	confirm        = "confirm"
	confirmCommand = "stonith_admin --confirm "
)

// actions maps every other action of the page to the arguments of crm.
var actions = map[string][]string{
	"move":        {"resource", "move", resourcePlaceholder, nodePlaceholder},
	"promote":     {"resource", "move", resourcePlaceholder, nodePlaceholder},
	"resume":      {"resource", "manage", resourcePlaceholder},
	"clear":       {"resource", "clear", resourcePlaceholder},
	"cleanup":     {"resource", "cleanup", resourcePlaceholder},
	"start":       {"resource", "start", resourcePlaceholder},
	"stop":        {"resource", "stop", resourcePlaceholder},
	"unmanage":    {"resource", "maintenance", resourcePlaceholder, "on"},
	"manage":      {"resource", "maintenance", resourcePlaceholder, "off"},
	"standby":     {"node", "standby", nodePlaceholder},
	"online":      {"node", "online", nodePlaceholder},
	"maintenance": {"node", "maintenance", nodePlaceholder},
	"ready":       {"node", "ready", nodePlaceholder},
	"hands-on":    {"maintenance", "off"},
	"rollback":    {"configure", "rollback", versionPlaceholder},
}

// requestFor returns the action that a problem recommends, or nil if the console cannot run it.
func requestFor(p problem.Problem) *Request {
	switch p.Fix.Action {
	case problem.Confirm:
		return &Request{Do: confirm, Node: p.Fix.Target}
	case problem.EndMaintenance:
		return &Request{Do: "hands-on"}
	case problem.Cleanup, problem.Clear, problem.Start:
		return &Request{Do: string(p.Fix.Action), Resource: p.Fix.Target}
	}
	return nil
}

var versionPattern = regexp.MustCompile(`^[0-9]+\.[0-9]+(\.[0-9]+)?$`)

// args returns the crm arguments for a request. It accepts only resources and nodes that the user can see in the CIB,
// so that no value can become an option or another command.
func (w Request) args(root *cib.Element) ([]string, error) {
	template, known := actions[w.Do]
	if !known {
		return nil, errors.New("this console does not support that action; reload the page")
	}
	args := slices.Clone(template)
	for i, a := range args {
		switch a {
		case resourcePlaceholder:
			if e, _ := change.Resource(root, w.Resource); e == nil || e.ID() != w.Resource {
				return nil, errors.New("there is no resource " + w.Resource + " any more")
			}
			args[i] = w.Resource
		case nodePlaceholder:
			if n := change.Node(root, w.Node); n == nil || n.Get("uname") != w.Node || strings.HasPrefix(w.Node, "-") {
				return nil, errors.New("there is no node " + w.Node + " any more")
			}
			args[i] = w.Node
		case versionPlaceholder:
			if !versionPattern.MatchString(w.Version) {
				return nil, errors.New("invalid configuration version")
			}
			args[i] = w.Version
		}
	}
	return args, nil
}

// Answer is a crm command with its output, for a preview or a completed action.
type Answer struct {
	Command string   `json:"command"`
	Lines   []string `json:"lines"`
	// Preview is the whole output of a preview. The page sends it back with the action, to say what the user has confirmed.
	Preview string `json:"preview,omitempty"`
	// Refused is true if the previewed action would be refused, or would not do what its button says.
	Refused bool `json:"refused,omitempty"`
	// Outdated is true if an action was not carried out, because this is its preview now.
	Outdated bool `json:"outdated,omitempty"`
}

// checkedRequest is a request that is valid for the cluster as the user sees it.
type checkedRequest struct {
	Request
	Confirmed string `json:"confirmed"` // the [Answer.Preview] that the user has seen
	snapshot  snapshot
	args      []string // the arguments for crm; nil for the action confirm
}

// readRequest decodes and validates the body of an HTTP request.
func (s *Server) readRequest(r *http.Request) (req checkedRequest, err error) {
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		return req, errors.New("the request is not valid; reload the page")
	}
	if req.snapshot, err = s.readSnapshot(r.Context(), snapshot{}); err != nil {
		return req, err
	}
	if req.Do != confirm {
		req.args, err = req.Request.args(req.snapshot.cib.Root())
		return req, err
	}
	// The user's dialog may have been open for a long time, and the node may be back, so a current problem must still ask for it.
	asksForIt := func(p problem.Problem) bool {
		fix := requestFor(p)
		return fix != nil && *fix == req.Request
	}
	if !slices.ContainsFunc(req.snapshot.health.Problems, asksForIt) {
		return req, fmt.Errorf("your confirmation was ignored, because the cluster is not waiting for confirmation that %s is off", req.Node)
	}
	return req, nil
}

// command returns the command line that has the same effect.
func (a checkedRequest) command() string {
	if a.Do == confirm {
		return confirmCommand + a.Node
	}
	return "crm " + strings.Join(a.args, " ")
}

// permitted reports whether the user's roles allow an action, so that the page can hide its button. It asks the daemon
// for a dry run. A refusal for any other reason counts as permitted, so that the user gets to read that reason.
func (s *Server) permitted(r *http.Request, _ *session) (any, error) {
	req, err := s.readRequest(r)
	switch {
	case err != nil:
		return nil, err
	case !req.snapshot.status.Restricted: // the user has full write access
		return true, nil
	case req.snapshot.status.ReadOnly || req.Do == confirm:
		return false, nil
	}
	_, err = s.crm(r.Context(), append([]string{"--dry-run"}, req.args...)...)
	if code := int(exit.Of(err)); slices.Contains([]int{api.CodeQuorum, api.CodeNoDC, api.CodeNotConnected, api.CodeTimeout}, code) {
		return nil, err // the permission was not checked
	}
	return exit.Of(err) != exit.InsufficientPriv, nil
}

// preview says what the cluster would do. Nothing is changed.
func (s *Server) preview(r *http.Request, _ *session) (any, error) {
	req, err := s.readRequest(r)
	if err != nil {
		return nil, err
	}
	if req.Do == confirm {
		return s.previewAnswer(r.Context(), req, takeoverNotes(req))
	}
	out, err := s.crmWithWarnings(r.Context(), append(req.args, "--dry-run"))
	if err != nil {
		return nil, err
	}
	return s.previewAnswer(r.Context(), req, out)
}

// promisesAction lists the actions whose buttons say that something will run or move.
var promisesAction = []string{"start", "move", "promote"}

// previewAnswer returns the answer for the output of a dry run. That of a rollback also shows the differences.
func (s *Server) previewAnswer(ctx context.Context, req checkedRequest, out string) (Answer, error) {
	a := Answer{Command: req.command(), Lines: lines(out), Preview: out, Refused: preview.IsRefused(out)}
	if slices.Contains(promisesAction, req.Do) && !preview.HasActions(out) {
		a.Refused, a.Lines = true, append(a.Lines, "Something else keeps "+req.Resource+" as it is; its details say why.")
	}
	if req.Do != "rollback" {
		return a, nil
	}
	root := req.snapshot.cib.Root()
	changes, err := s.crm(ctx, "configure", "diff", root.Get("admin_epoch")+"."+root.Get("epoch"), req.Version)
	a.Lines = append(lines(changes), a.Lines...)
	return a, err
}

// act carries out an action in the user's name, if it would still do what the user has confirmed.
func (s *Server) act(r *http.Request, sess *session) (any, error) {
	req, err := s.readRequest(r)
	if err != nil {
		return nil, err
	}
	out, err := s.carryOut(r.Context(), req)
	s.Log.Info("requested from the console", "user", sess.name, "command", req.command(), "err", err)
	if errors.Is(err, preview.ErrOutdated) {
		a, err := s.previewAnswer(r.Context(), req, out)
		a.Outdated = true
		return a, err
	}
	wasShown := func(line string) bool { return slices.Contains(lines(req.Confirmed), line) }
	return Answer{Command: req.command(), Lines: slices.DeleteFunc(lines(out), wasShown)}, err
}

func (s *Server) carryOut(ctx context.Context, req checkedRequest) (string, error) {
	if req.Do != confirm {
		return preview.RunAsShown(ctx, s.crmWithWarnings, req.args, req.Confirmed)
	}
	if notes := takeoverNotes(req); !preview.SameWarnings(lines(notes), lines(req.Confirmed)) {
		return notes, preview.ErrOutdated
	}
	return "", s.Daemon.ConfirmFence(ctx, req.Node)
}

// takeoverNotes says what a confirmation means for the data on mirrored disks.
func takeoverNotes(req checkedRequest) string {
	return strings.Join(readiness.Read(req.snapshot.cib.Root(), time.Now()).TakeoverNotes(req.Node), "\n")
}

// crm runs a crm command as the user in ctx, and returns its standard output. An error contains crm's messages.
func (s *Server) crm(ctx context.Context, args ...string) (string, error) {
	output, _, err := s.run(ctx, args)
	return output, err
}

// crmWithWarnings is like [Server.crm], but appends crm's warnings to the output.
func (s *Server) crmWithWarnings(ctx context.Context, args []string) (string, error) {
	output, warnings, err := s.run(ctx, args)
	return output + warnings, err
}

// run runs one crm command at a time, and returns its standard output and its warnings.
func (s *Server) run(ctx context.Context, args []string) (output, warnings string, _ error) {
	select {
	case s.runningCrm <- struct{}{}:
		defer func() { <-s.runningCrm }()
	case <-ctx.Done():
		return "", "", context.Cause(ctx)
	}
	var out, stderr bytes.Buffer
	code := s.Crm(ctx, &cli.IO{In: strings.NewReader(""), Out: &out, Err: &stderr, Env: s.Env, Name: "crm"}, args)
	for line := range strings.Lines(stderr.String()) {
		if strings.HasPrefix(line, "WARNING: ") {
			warnings += line
		}
	}
	hasOnlyAResult := out.Len() > 0 && len(warnings) == stderr.Len() // the exit status of diff and analyze describes their result
	if code != 0 && !hasOnlyAResult {
		return "", "", exit.Errorf(exit.Code(code), "%s", strings.Join(lines(out.String()+stderr.String()), " "))
	}
	return out.String(), warnings, nil
}

// lines splits crm's output into non-empty lines, without prefixes such as "ERROR: ".
func lines(text string) []string {
	out := []string{}
	for line := range strings.Lines(text) {
		for _, mark := range []string{"ERROR: ", "WARNING: ", "INFO: ", "  * "} {
			line = strings.TrimPrefix(line, mark)
		}
		if line = strings.Join(strings.Fields(line), " "); line != "" {
			out = append(out, line)
		}
	}
	return out
}
