package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheTimeoutDoesNotHideTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := errors.New("access denied")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		err := Until(ctx, time.Millisecond, func(ctx context.Context) error {
			select {
			case <-time.After(3 * time.Second):
				return denied
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		if !errors.Is(err, denied) {
			t.Errorf("got %v, want %v", err, denied)
		}
	})
}

func TestFinalEndsTheWait(t *testing.T) {
	tries, ended := 0, errors.New("ended")
	err := Until(t.Context(), time.Millisecond, func(context.Context) error {
		tries++
		return map[int]error{1: errors.New("not yet"), 2: Final(ended)}[tries]
	})
	if !errors.Is(err, ended) {
		t.Errorf("got %v after %d tries, want %v", err, tries, ended)
	}
}

func TestAQuestionGetsMostOfTheOperationsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for operation, want := range map[time.Duration]time.Duration{time.Minute: 45 * time.Second, 6 * time.Second: 5 * time.Second, time.Second: time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), operation)
			question, done := RequestContext(ctx, 5*time.Second)
			if end, _ := question.Deadline(); time.Until(end) != want {
				t.Errorf("of %v a question gets %v, want %v", operation, time.Until(end), want)
			}
			done()
			cancel()
		}
	})
}
