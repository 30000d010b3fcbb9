package command

import (
	"fmt"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

// Apply returns the CIB after one entry; c itself if the entry is refused or changes nothing. A panic is turned into a
// refusal with [exit.Software], on every node alike. Otherwise it would crash all nodes, and again at each start.
func Apply(c *cib.CIB, e Entry) (next *cib.CIB, reply Reply) {
	return applyUntil(func() error { return nil }, c, e)
}

// Try returns what a user's change would make of the CIB, with the status spared as by [Live]. It calls interrupted after each
// operation, and gives up if that returns an error. The reply then has that error.
func Try(interrupted func() error, c *cib.CIB, e Entry) (next *cib.CIB, reply Reply) {
	if e.Kind == KindCIB && e.Change != nil {
		if change, err := e.Change.withoutStatusChanges(c); err == nil {
			e.Change = change
		}
	}
	return applyUntil(interrupted, c, e)
}

func applyUntil(interrupted func() error, c *cib.CIB, e Entry) (next *cib.CIB, reply Reply) {
	defer func() {
		if panicked := recover(); panicked != nil {
			next, reply = c, Reply{Code: exit.Software, Msg: fmt.Sprintf("entry of kind %q: %v", e.Kind, panicked), Version: c.Version()}
		}
	}()
	next, duplicates, err := apply(interrupted, c, e)
	if err != nil {
		return c, Reply{Code: exit.Of(err), Msg: err.Error(), Version: c.Version()}
	}
	return next, Reply{Version: next.Version(), Changed: next != c, Duplicates: duplicates}
}

func apply(interrupted func() error, c *cib.CIB, e Entry) (next *cib.CIB, duplicates int, err error) {
	status := c.Status()
	if status == nil {
		status = cib.New("status")
	}
	before := status
	switch {
	case e.Kind == KindCIB && e.Change != nil:
		next, err = e.change(interrupted, c)
		return next, 0, err
	case e.Kind == KindResult:
		status, duplicates, err = e.results(c, status)
	case e.Kind == KindNode && e.Node != nil:
		status, err = e.Node.apply(c, status)
	case e.Kind == KindAttrs && e.Attrs != nil:
		status, err = e.Attrs.apply(c, status)
	case e.Kind == KindCleanup && e.Cleanup != nil:
		status = e.Cleanup.apply(status)
	case e.Ignorable:
	default:
		err = exit.Errorf(exit.DataErr, "entry of kind %q has no content", e.Kind)
	}
	if err != nil || status == before || cib.Equal(status, before) {
		return c, duplicates, err
	}
	return c.WithStatus(status), duplicates, nil
}

// change does the operations of a cib entry.
func (e Entry) change(interrupted func() error, c *cib.CIB) (*cib.CIB, error) {
	ops, err := ParseOps(e.Change.Ops)
	if err != nil {
		return c, err
	}
	return c.ApplyUntil(interrupted, ops, e.Change.Expected, cib.Stamp{Time: e.Time, User: cib.Clean(e.User), Client: cib.Clean(e.Client), Origin: cib.Clean(e.Origin)})
}

// ParseOps reads the XML of operations. Its errors carry [exit.DataErr].
func ParseOps(ops []Op) ([]cib.Op, error) {
	out := make([]cib.Op, len(ops))
	for i, op := range ops {
		out[i] = cib.Op{Kind: op.Kind, Section: op.Section, XPath: op.XPath, AllowCreate: op.AllowCreate}
		if op.Data == "" {
			continue
		}
		data, err := cib.Parse([]byte(op.Data))
		if err != nil {
			return nil, exit.With(exit.DataErr, fmt.Errorf("operation %d: %w", i+1, err))
		}
		out[i].Data = data
	}
	return out, nil
}
