// Package inquiry has the questions whose answers need a plan: what a change would do, why a resource is where it is, and what a
// failure would cause.
//
// A plan for a part of the CIB is wrong: without its password, a resource seems to have new parameters. So crm answers a question
// itself only if it has the whole CIB. For a restricted user the daemon does, and masks the answer (crm/service/apiserver).
package inquiry

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"systole/crm/config/cib"
)

// Case is the cluster that a question is about.
type Case struct {
	// Before is the CIB as it is, and After as it would be with a change. They are the same without one.
	Before, After *cib.Element
	Now           time.Time
	// Input names the saved scheduler input from which Before was read; "" for the current CIB.
	Input string
	// IsOwn is true if Before is a document of the user, and not the cluster's.
	IsOwn bool
	// Workers is how many processors the answer may use.
	Workers int
}

// Unchanged returns the case without a change. Its time is that at which a saved input was planned, or else now.
func Unchanged(root *cib.Element, now time.Time) Case {
	if at, err := strconv.ParseInt(root.Get("execution-date"), 10, 64); err == nil {
		now = time.Unix(at, 0).UTC()
	}
	return Case{Before: root, After: root, Now: now}
}

// Saved is [Unchanged] for the text of a CIB.
func Saved(doc []byte, now time.Time) (Case, error) {
	saved, err := cib.ParseCIB(doc)
	if err != nil {
		return Case{}, err
	}
	return Unchanged(saved.Root(), now), nil
}

// Question is one kind of question. In and Out must survive JSON.
type Question[In, Out any] struct {
	Name   string
	Answer func(context.Context, Case, In) (Out, error)
}

// Request is a question on its way to the daemon.
type Request struct {
	Name string
	// Patch is the change, against the part of the CIB that the user sees; "" if there is none.
	Patch     string
	Input     string          // as in [Case]
	Arguments json.RawMessage // the In of the [Question] with that Name
}

// Answerer answers a question whose arguments are JSON.
type Answerer func(context.Context, Case, json.RawMessage) (any, error)

// ByName has all questions.
var ByName = map[string]Answerer{
	Effect.Name: Effect.fromJSON, Move.Name: Move.fromJSON, Explanation.Name: Explanation.fromJSON, Failures.Name: Failures.fromJSON,
}

func (q Question[In, Out]) fromJSON(ctx context.Context, c Case, arguments json.RawMessage) (any, error) {
	var in In
	if err := json.Unmarshal(arguments, &in); err != nil {
		return nil, err
	}
	return q.Answer(ctx, c, in)
}
