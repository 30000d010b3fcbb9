// Package waittest lets a test wait for a condition by polling it. Every test may import it; the product must not.
//
// Each function checks the condition at once, on the caller's goroutine, and pauses for the interval after each failed
// check. None interrupts a check that is running. Inside a testing/synctest bubble they wait in virtual time.
// The caller reports a timeout itself, because it knows what explains the failure:
//
//	if !waittest.Within(time.Minute, 50*time.Millisecond, server.Listens) {
//		t.Fatalf("the server does not listen:\n%s", server.Log())
//	}
package waittest

import (
	"context"
	"time"
)

// Within reports whether holds returns true within the timeout. The last pause is shortened, so that the last check
// begins when the timeout ends. With a timeout of 0 it checks once.
func Within(timeout, interval time.Duration, holds func() bool) bool {
	deadline := time.Now().Add(timeout)
	for !holds() {
		left := time.Until(deadline)
		if left <= 0 {
			return false
		}
		time.Sleep(min(interval, left))
	}
	return true
}

// Succeeds is like Within for a check that returns an error. It returns nil, or the error of the last check.
func Succeeds(timeout, interval time.Duration, check func() error) (err error) {
	Within(timeout, interval, func() bool {
		err = check()
		return err == nil
	})
	return err
}

// Until reports whether holds returns true before ctx ends. It checks once even if ctx has already ended.
func Until(ctx context.Context, interval time.Duration, holds func() bool) bool {
	for !holds() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(interval):
		}
	}
	return true
}
