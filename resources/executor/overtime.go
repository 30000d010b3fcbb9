package executor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"systole/resources"
)

// This file extends the timeout of a start for as long as it shows progress, such as a database's crash recovery.

// maxExtension is the longest time by which one sign of progress extends the deadline.
const maxExtension = time.Minute

// overtime is the context of a start. Its deadline moves with each sign of progress, up to a limit.
type overtime struct {
	context.Context
	cancel context.CancelCauseFunc
	// done is not the channel of the embedded context, so that derived contexts take their error from Err.
	done      chan struct{}
	began     time.Time            // when the start began
	limit     func() time.Duration // returns the longest total time of the start
	extension time.Duration        // how far each sign of progress moves the deadline ahead
	report    func(reason string)  // notifies the DC that the start is still under way

	mu       sync.Mutex
	timer    *time.Timer
	deadline time.Time
	reported time.Time // when report was last called
	wanted   time.Time // the deadline if there were no limit
}

// newOvertime returns the context for a start. It calls report so often that the deadline is never more than timeout
// after the last call.
func newOvertime(parent context.Context, timeout time.Duration, limit func() time.Duration, report func(reason string)) *overtime {
	now := time.Now()
	o := &overtime{done: make(chan struct{}), began: now, limit: limit, extension: min(timeout/2, maxExtension), report: report, deadline: now.Add(timeout)}
	o.Context, o.cancel = context.WithCancelCause(resources.WithProgress(parent, o.progress))
	o.timer = time.AfterFunc(timeout, func() { o.cancel(context.DeadlineExceeded) })
	context.AfterFunc(o.Context, func() {
		o.timer.Stop()
		close(o.done)
	})
	return o
}

func (o *overtime) Deadline() (time.Time, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.deadline, true
}

func (o *overtime) Done() <-chan struct{} { return o.done }

func (o *overtime) Err() error {
	if o.Context.Err() == nil {
		return nil
	}
	<-o.done
	if context.Cause(o.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return context.Canceled
}

func (o *overtime) progress(sign string) {
	latest := o.began.Add(o.limit())
	if o.postpone(time.Now(), latest) {
		o.report(fmt.Sprintf("making progress: %s; the cluster waits until %s UTC at most", sign, latest.UTC().Format(time.TimeOnly)))
	}
}

// postpone moves the deadline, and says whether it is time to report that.
func (o *overtime) postpone(now, latest time.Time) (report bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.wanted = now.Add(o.extension)
	left := min(o.extension, latest.Sub(now))
	if left <= o.deadline.Sub(now) || !o.timer.Stop() { // no later than before, or already expired
		return false
	}
	o.timer.Reset(left)
	o.deadline = now.Add(left)
	if now.Sub(o.reported) < o.extension {
		return false
	}
	o.reported = now
	return true
}

// explain returns a clause for the reason of a timeout, which says how the start was extended; "" if it was not.
func (o *overtime) explain(timeout time.Duration) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	had := o.deadline.Sub(o.began)
	switch {
	case had > timeout && o.limit() == 0:
		return fmt.Sprintf("; it was given %v, until a stop was requested", had.Round(time.Second))
	case o.wanted.After(o.deadline):
		return fmt.Sprintf("; it was still making progress after %v (the meta attribute max-start-time allows more)", had.Round(time.Second))
	case had > timeout:
		return fmt.Sprintf("; it was given %v, until it stopped making progress", had.Round(time.Second))
	}
	return ""
}

// progressed reports a start as still pending, which makes the DC wait for one more timeout.
func (m *machine) progressed(j *job, reason string, now time.Time) {
	if j.res.current != j || j.abandoned != "" || j.answer != nil {
		return
	}
	m.report(Report{Key: j.order.Key, Extra: j.order.Extra, Op: j.run, Queued: j.queued, Began: j.began, Ended: now,
		Result: resources.Result{Status: resources.StatusPending, Code: resources.CodeNone, Reason: reason}})
}
