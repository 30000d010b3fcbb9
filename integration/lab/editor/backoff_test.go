package editor

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWriterRestsOnlyWhileTheSiteIsOverloaded(t *testing.T) {
	down := errors.New("connection refused")
	for _, row := range []struct {
		name    string
		results []error
		want    []time.Duration // between the requests
	}{
		{"a power cut", []error{errUnanswered, down, down, nil}, []time.Duration{time.Second, time.Second, time.Second}},
		{"an overload", []error{errUnanswered, errUnanswered, errUnanswered, nil, errUnanswered, nil},
			[]time.Duration{time.Second, DefaultTimeout, 2 * DefaultTimeout, time.Second, time.Second}},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				var gaps []time.Duration
				var last time.Time
				NewDiary(New("", Account{}, DefaultTimeout)).keepWriting(ctx, time.Second, func(n int) error {
					if n > 0 {
						gaps = append(gaps, time.Since(last))
					}
					last = time.Now()
					if n == len(row.results)-1 {
						stop()
					}
					return row.results[n]
				})
				if !slices.Equal(gaps, row.want) {
					t.Errorf("gaps %v, want %v", gaps, row.want)
				}
			})
		})
	}
}

func TestOnlyAnAcceptedRequestIsUnanswered(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	_, err := New(server.URL, Account{}, time.Second).Read(t.Context(), "/")
	if !errors.Is(err, errUnanswered) {
		t.Errorf("a site that hangs: %v", err)
	}
	_, err = New(server.URL, Account{}, 0).Read(t.Context(), "/")
	if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errUnanswered) {
		t.Errorf("no connection in time: %v", err)
	}
}
