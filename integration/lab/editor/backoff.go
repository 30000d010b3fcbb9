package editor

import (
	"context"
	"errors"
	"time"

	"systole/crm/consensus/wake"
)

// This file keeps the writers from burying a slow site. PHP goes on with a request that its client has abandoned, so writers
// that retry at once pile up workers until the machine runs out of memory.

var errUnanswered = errors.New("connected, but got no answer")

// keepWriting is like every, but rests longer and longer while the site accepts requests without answering them. It does not rest
// after the first one, which a power cut causes too: that would add to the measured outage.
func (d *Diary) keepWriting(ctx context.Context, interval time.Duration, write func(n int) error) {
	var rest time.Duration
	every(ctx, interval, func(n int) {
		err := write(n)
		if !errors.Is(err, errUnanswered) {
			rest = 0
			return
		}
		wake.Sleep(ctx, rest)
		rest += d.timeout
	})
}
