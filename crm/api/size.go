package api

import (
	"fmt"
	"io"

	"systole/crm/cib"
)

// This file refuses requests that are too large, before they are decoded or built.

const (
	// maxOperations bounds the operations of a proposal: two for each resource of the largest configuration.
	maxOperations = 2 * cib.MaxResources
	// maxValues bounds the JSON values in a request to [Handler], with room for every field of maxOperations. Without it,
	// the 3 bytes of each "{}," would become a whole structure.
	maxValues = 10 * maxOperations
)

// CheckSize returns an error if the proposal is too large for a change of the CIB with the root current. It builds nothing.
func (p Proposal) CheckSize(current *cib.Element) error {
	if len(p.Operations) > maxOperations {
		return &Error{Code: CodeConfig, Message: fmt.Sprintf("the change has %d operations, but the limit is %d: split it into smaller changes", len(p.Operations), maxOperations)}
	}
	documents := make([]string, len(p.Operations))
	for i, op := range p.Operations {
		documents[i] = op.XML
	}
	if err := cib.CheckRequest(current, documents...); err != nil {
		return &Error{Code: CodeConfig, Message: err.Error()}
	}
	return nil
}

func bodyTooLarge(limit int64) error {
	return &Error{Code: CodeUsage, Message: fmt.Sprintf("the request body is larger than %d bytes; split it into smaller requests", limit)}
}

// valueLimiter passes JSON on, and fails when that has more than maxValues values. It counts the commas outside strings.
type valueLimiter struct {
	from              io.Reader
	commas            int
	inString, escaped bool
}

func (l *valueLimiter) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	for _, c := range p[:n] {
		switch {
		case l.escaped:
			l.escaped = false
		case c == '\\':
			l.escaped = true
		case c == '"':
			l.inString = !l.inString
		case c == ',' && !l.inString:
			l.commas++
		}
	}
	if l.commas >= maxValues {
		_, _ = io.Copy(io.Discard, l.from) // a client that is still sending would not get the answer
		return 0, fmt.Errorf("it has more than %d JSON values; split it into smaller requests", maxValues)
	}
	return n, err
}
