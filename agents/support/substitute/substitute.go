// Package substitute lets two resources take turns at one server or mount point of a node. The registry wraps agents with it.
//
// For example, the "original" web server runs on the node that has the storage. Its substitute, which has the parameter
// in_place_of, runs on the other nodes, on an NFS mount of that storage. An agent cannot tell the two apart, so a claim file
// below /run records when the running server is the substitute's. A claim is only made while the agent finds nothing running,
// so it never hides a running original.
package substitute

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"systole/agents/internal/ocferr"
	"systole/resources"
)

var parameter = resources.Parameter{
	Name: resources.InPlaceOf, Type: resources.ParamString, Short: "Resource that this one substitutes for",
	Long: "Set this if another resource runs the same server, or uses the same mount point, and a constraint keeps the two on different nodes. Neither " +
		"then mistakes the other for itself. While the NFS server of such a mount is silent, a substitute is not restarted, and a stop kills it at once.",
}

// Watcher is an agent that also implements [resources.Watcher].
type Watcher interface {
	resources.Agent
	resources.Watcher
}

// Agent adds the parameter in_place_of to the agent in Watcher. Register it in place of that agent: the operations of originals must pass
// through it too, or they would take a substitute's server for their own. It is safe for concurrent use.
type Agent struct {
	Watcher
	// Dir has the claims, and must be emptied by a boot.
	Dir string
	// Gates may be nil. A closed gate resource means that this node is cut off from a server; substitutes are then not
	// monitored.
	Gates interface{ AnyClosed() bool }
}

// DefaultDir is the [Agent.Dir] of a daemon that has not been given another directory for its agents' state.
const DefaultDir = "/run/resource-agents/substitutes"

// ClaimFile returns the file in such a directory that exists while a substitute has the place of an original.
func ClaimFile(dir, original string) string {
	return filepath.Join(dir, url.PathEscape(original)+".json")
}

// claim records that a substitute is using the server or mount point. It is stored in the original's [ClaimFile].
type claim struct {
	Resource  string `json:"resource"`
	Type      string `json:"type"`
	Device    string `json:"device,omitempty"`
	Directory string `json:"directory,omitempty"`
}

func claimOf(op resources.Op) claim {
	return claim{cmp.Or(op.Instance, op.Resource), op.Agent.Type, op.Params["device"], op.Params["directory"]}
}

// resembles reports whether two claims differ only in the resource, so that an agent would take one for the other.
func (c claim) resembles(other claim) bool {
	c.Resource = other.Resource
	return c == other
}

// readClaim reads a claim. It returns the zero value if the file is missing.
func readClaim(file string) (c claim, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	return c, err
}

// MetaData returns the wrapped agent's metadata, with the parameter in_place_of added.
func (a Agent) MetaData(ctx context.Context) ([]byte, error) {
	doc, err := a.Watcher.MetaData(ctx)
	if err != nil {
		return nil, err
	}
	m, err := resources.ParseMetadata(doc)
	if err != nil {
		return nil, err
	}
	m.Parameters = append(m.Parameters, parameter)
	return m.XML(), nil
}

// Execute runs one operation of an original or of a substitute.
func (a Agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	own, original := claimOf(op), op.Params[resources.InPlaceOf]
	file := ClaimFile(a.Dir, cmp.Or(original, own.Resource))
	held, err := readClaim(file)
	claimed := held != claim{}
	isOriginal := original == ""
	displaced := claimed && held.resembles(own) // the agent would mistake the claimant's server for this resource's
	switch {
	case op.Action == resources.ActionValidateAll, isOriginal && !displaced: // no claim is in the way
		return a.Watcher.Execute(ctx, op)
	case err != nil:
		return ocferr.Result(ctx, err)
	case claimed && held.Resource == own.Resource: // this substitute was started here
		return a.whileClaimed(ctx, op, file)
	case claimed: // another resource has taken the place
		return absent(op, held.Resource+" runs in its place on this node")
	case op.Action == resources.ActionStart: // a substitute starts, and nobody has claimed the place yet
		return a.claimAndStart(ctx, op, file)
	}
	return absent(op, "it has not been started on this node")
}

// absent returns the result for a resource that does not hold the claim, and so counts as stopped.
func absent(op resources.Op, why string) resources.Result {
	switch op.Action {
	case resources.ActionStop:
		return resources.Result{}
	case resources.ActionStart:
		return resources.Result{Code: resources.ErrGeneric, Reason: why}
	}
	return resources.Result{Code: resources.NotRunning, Reason: why}
}

// claimAndStart starts a substitute. It first makes sure that nothing runs in its place, and writes the claim file.
func (a Agent) claimAndStart(ctx context.Context, op resources.Op, file string) resources.Result {
	probe := op
	probe.Action = resources.ActionMonitor
	switch found := a.Watcher.Execute(ctx, probe); found.Code.Plain() {
	case resources.NotRunning:
	case resources.OK:
		return absent(op, fmt.Sprintf("%s is already active on this node, as %s or outside the cluster; stop it first", op.Agent.Type, op.Params[resources.InPlaceOf]))
	default:
		return found
	}
	text, err := json.Marshal(claimOf(op))
	if err == nil {
		err = os.MkdirAll(a.Dir, 0o755)
	}
	if err == nil {
		err = renameio.WriteFile(file, text, 0o644, renameio.WithTempDir(a.Dir))
	}
	if err != nil {
		return ocferr.Result(ctx, err)
	}
	return a.whileClaimed(ctx, op, file)
}

// whileClaimed runs an operation of the substitute that holds the claim. A successful stop releases the claim.
func (a Agent) whileClaimed(ctx context.Context, op resources.Op, file string) resources.Result {
	if op.Action != resources.ActionStop {
		return a.unlessSilent(ctx, op)
	}
	if res := a.stop(ctx, op); res.Failed(op) {
		return res
	}
	return ocferr.Result(ctx, os.Remove(file))
}
