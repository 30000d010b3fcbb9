package apiserver

import (
	"fmt"
	"io"

	"systole/crm/service/proposal"
)

// This file refuses requests that are too large, before they are decoded or built.

// maxValues bounds the JSON values in a request to [Handler], with room for every field of the largest proposal. Without it,
// the 3 bytes of each "{}," would become a whole structure.
const maxValues = 10 * proposal.MaxOperations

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
