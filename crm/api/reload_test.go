package api

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestOutlastsAReload(t *testing.T) {
	tests := []struct {
		name     string
		in       func(context.Context) context.Context
		code     int
		awayFor  time.Duration
		succeeds bool
	}{
		{"a reload", OutlastingReloads, CodeNotConnected, 3 * time.Second, true},
		{"an election", OutlastingReloads, CodeNoDC, 3 * time.Second, true},
		{"a daemon that stays away", OutlastingReloads, CodeNotConnected, time.Hour, false},
		{"a refusal", OutlastingReloads, CodeUnsafe, time.Second, false},
		{"any other command", context.WithoutCancel, CodeNotConnected, time.Second, false},
	}
	for _, test := range tests {
		synctest.Test(t, func(t *testing.T) {
			back := time.Now().Add(test.awayFor)
			_, err := repeatDuringReload(test.in(t.Context()), func() (io.ReadCloser, error) {
				if time.Now().Before(back) {
					return nil, &Error{Code: test.code, Message: "away"}
				}
				return nil, nil
			})
			if (err == nil) != test.succeeds {
				t.Errorf("%s: the error is %v", test.name, err)
			}
		})
	}
}
