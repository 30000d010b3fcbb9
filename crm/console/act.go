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

	"systole/crm/cib"
	"systole/crm/cli"
	"systole/crm/cli/change"
	"systole/crm/cli/preview"
	"systole/crm/command"
)

// Wish is something that a person wants done. What a deed needs not is left out.
type Wish struct {
	Do       string `json:"do"`
	Resource string `json:"resource,omitempty"`
	Node     string `json:"node,omitempty"`
	Version  string `json:"version,omitempty"` // of the configuration
}

// Places for the parts of a wish in the commands below.
const (
	theResource = "RESOURCE"
	theNode     = "NODE"
	theVersion  = "VERSION"
)

// deeds are all that the page can change, each as the command of crm that does it.
var deeds = map[string][]string{
	"move":        {"resource", "move", theResource, theNode},
	"clear":       {"resource", "clear", theResource},
	"cleanup":     {"resource", "cleanup", theResource},
	"start":       {"resource", "start", theResource},
	"stop":        {"resource", "stop", theResource},
	"unmanage":    {"resource", "maintenance", theResource, "on"},
	"manage":      {"resource", "maintenance", theResource, "off"},
	"standby":     {"node", "standby", theNode},
	"online":      {"node", "online", theNode},
	"maintenance": {"node", "maintenance", theNode},
	"ready":       {"node", "ready", theNode},
	"hands-on":    {"maintenance", "off"},
	"rollback":    {"configure", "rollback", theVersion},
}

var versionShape = regexp.MustCompile(`^[0-9]+\.[0-9]+(\.[0-9]+)?$`)

// args are the command of a wish. Only what the person sees in the cluster can be named, so
// that nothing becomes an option or another command.
func (w Wish) args(root *cib.Element) ([]string, error) {
	deed, known := deeds[w.Do]
	if !known {
		return nil, errors.New("this console cannot do that; load the page again")
	}
	args := slices.Clone(deed)
	for i, a := range args {
		switch a {
		case theResource:
			if e, _ := change.Resource(root, w.Resource); e == nil || e.ID() != w.Resource {
				return nil, errors.New("there is no resource " + w.Resource + " any more")
			}
			args[i] = w.Resource
		case theNode:
			if n := change.Node(root, w.Node); n == nil || n.Get("uname") != w.Node || strings.HasPrefix(w.Node, "-") {
				return nil, errors.New("there is no node " + w.Node + " any more")
			}
			args[i] = w.Node
		case theVersion:
			if !versionShape.MatchString(w.Version) {
				return nil, errors.New("that is not a version of the configuration")
			}
			args[i] = w.Version
		}
	}
	return args, nil
}

// Answer is what crm says of a wish, before or after it is done.
type Answer struct {
	Command string   `json:"command"`
	Lines   []string `json:"lines"`
}

// preview says what the cluster would do. Nothing is changed.
func (s *Server) preview(r *http.Request, _ *session) (any, error) {
	return s.grant(r, func(ctx context.Context, w Wish, root *cib.Element, args []string) (string, error) {
		if args[1] == "cleanup" {
			var out strings.Builder
			now := time.Now()
			err := preview.Write(&out, root, forgotten(root, w.Resource), now)
			return out.String(), err
		}
		plan, err := s.deed(ctx, append([]string{"--dry-run"}, args...)...)
		if w.Version == "" || err != nil {
			return plan, err
		}
		now := fmt.Sprintf("%s.%s", root.Get("admin_epoch"), root.Get("epoch"))
		changes, err := s.crm(ctx, "configure", "diff", now, w.Version) // people go back for what is written there
		return changes + plan, err
	})
}

// act does it, in the person's name.
func (s *Server) act(r *http.Request, x *session) (any, error) {
	return s.grant(r, func(ctx context.Context, _ Wish, _ *cib.Element, args []string) (string, error) {
		out, err := s.deed(ctx, args...)
		s.Log.Info("asked for at the console", "user", x.name, "command", strings.Join(args, " "), "err", err)
		return out, err
	})
}

func (s *Server) grant(r *http.Request, do func(context.Context, Wish, *cib.Element, []string) (string, error)) (any, error) {
	var w Wish
	if err := json.NewDecoder(r.Body).Decode(&w); err != nil {
		return nil, errors.New("the request cannot be read; load the page again")
	}
	seen, err := s.look(r.Context(), sight{})
	if err != nil {
		return nil, err
	}
	args, err := w.args(seen.cib.Root())
	if err != nil {
		return nil, err
	}
	out, err := do(r.Context(), w, seen.cib.Root(), args)
	if err != nil {
		return nil, err
	}
	return Answer{"crm " + strings.Join(args, " "), lines(out)}, nil
}

// forgotten is the CIB without the failures of a resource.
func forgotten(root *cib.Element, resource string) *cib.Element {
	c, err := cib.FromRoot(root)
	if err != nil {
		return root
	}
	e, _ := change.Resource(root, resource)
	for _, x := range change.Primitives(e) {
		c, _ = command.Apply(c, command.Entry{Kind: command.KindCleanup, Cleanup: &command.Cleanup{Resource: x.ID(), FailedOnly: true}})
	}
	return c.Root()
}

// crm runs a command of crm as the person whom the context names. Its error is what crm complained of.
func (s *Server) crm(ctx context.Context, args ...string) (string, error) {
	output, _, err := s.run(ctx, args)
	return output, err
}

// deed is [Server.crm] for a change: the person is also told crm's warnings.
func (s *Server) deed(ctx context.Context, args ...string) (string, error) {
	output, warnings, err := s.run(ctx, args)
	return output + warnings, err
}

func (s *Server) run(ctx context.Context, args []string) (output, warnings string, _ error) {
	select {
	case s.thinking <- struct{}{}:
		defer func() { <-s.thinking }()
	case <-ctx.Done():
		return "", "", context.Cause(ctx)
	}
	var out, complaints bytes.Buffer
	code := s.Crm(ctx, &cli.IO{In: strings.NewReader(""), Out: &out, Err: &complaints, Env: s.Env, Name: "crm"}, args)
	if code != 0 && (out.Len() == 0 || complaints.Len() > 0) { // alone it says that two things differ, say
		return "", "", errors.New(strings.Join(lines(out.String()+complaints.String()), " "))
	}
	for line := range strings.Lines(complaints.String()) {
		if strings.HasPrefix(line, "WARNING: ") {
			warnings += line
		}
	}
	return out.String(), warnings, nil
}

// lines are what crm printed, without the marks that are for terminals.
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
