package waittest

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaiting(t *testing.T) {
	const interval, never = 4 * time.Second, time.Hour
	waits := map[string]func(timeout time.Duration, holds func() bool) bool{
		"Within": func(timeout time.Duration, holds func() bool) bool { return Within(timeout, interval, holds) },
		"Until": func(timeout time.Duration, holds func() bool) bool {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			return Until(ctx, interval, holds)
		},
	}
	for _, c := range []struct {
		wait                     string
		timeout, trueAfter, took time.Duration
		want                     bool
	}{
		{"Within", 0, 0, 0, true},
		{"Within", 0, never, 0, false},
		{"Within", 10 * time.Second, time.Second, interval, true},
		{"Within", 10 * time.Second, 10 * time.Second, 10 * time.Second, true},
		{"Within", 10 * time.Second, 11 * time.Second, 10 * time.Second, false},
		{"Until", 0, 0, 0, true},
		{"Until", 10 * time.Second, time.Second, interval, true},
		{"Until", 10 * time.Second, never, 10 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got := waits[c.wait](c.timeout, func() bool { return time.Since(began) >= c.trueAfter })
			if took := time.Since(began); got != c.want || took != c.took {
				t.Errorf("%+v: got %v after %v", c, got, took)
			}
		})
	}
}

func TestSucceedsReturnsTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checks := 0
		check := func() error {
			if checks++; checks < 5 {
				return fmt.Errorf("check %d", checks)
			}
			return nil
		}
		if err := Succeeds(2*time.Second, time.Second, check); err == nil || err.Error() != "check 3" {
			t.Errorf("got %v, want the error of check 3", err)
		}
		if err := Succeeds(2*time.Second, time.Second, check); err != nil {
			t.Error(err)
		}
	})
}
