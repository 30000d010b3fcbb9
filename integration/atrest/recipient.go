package atrest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"systole/crm/api/problem"
)

// Recipient is a receiver of alerts that remembers which problems it believes to be open. The zero value answers, and has
// been told nothing. It is safe for concurrent use.
type Recipient struct {
	mu   sync.Mutex
	down bool
	open map[string]string // the summaries, by the ID of the problem
}

// SetDown makes the recipient fail each delivery, or answer again.
func (r *Recipient) SetDown(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = down
}

// Receive takes the message that a problem is open, or over.
func (r *Recipient) Receive(id, summary string, over bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.down:
		return errors.New("the recipient does not answer")
	case over:
		delete(r.open, id)
	case r.open == nil:
		r.open = map[string]string{id: summary}
	default:
		r.open[id] = summary
	}
	return nil
}

// Knows checks that the recipient has been told exactly the open problems. What was done on purpose is announced only
// after an hour, so it may be missing.
func (r *Recipient) Knows(open []problem.Problem) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range open {
		if _, known := r.open[p.ID()]; !known && p.Handling != problem.Deliberate {
			err = errors.Join(err, fmt.Errorf("the recipient has not been told of %s (%s)", p.ID(), p.Summary))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.open)) {
		if !slices.ContainsFunc(open, func(p problem.Problem) bool { return p.ID() == id || continuesAs(id+" "+r.open[id], p) }) {
			err = errors.Join(err, fmt.Errorf("the recipient has not been told that %s is over (%s)", id, r.open[id]))
		}
	}
	return err
}

// continuesAs reports whether a message names a service or resource that an open outage keeps down. Its problem is then not
// over, because an outage lasts until the service works again, even if the cause changes (crm/api/problem/DESIGN.md).
func continuesAs(message string, outage problem.Problem) bool {
	words := strings.FieldsFunc(message, func(r rune) bool { return strings.ContainsRune(" :;,@()", r) })
	isNamed := func(name string) bool { return slices.Contains(words, name) }
	return outage.Severity == problem.Critical && slices.ContainsFunc(slices.Concat(outage.Resources, outage.Services), isNamed)
}
