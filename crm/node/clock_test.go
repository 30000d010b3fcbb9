package node

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// shiftedClock makes the answers of other nodes look as if their clocks were wrong.
type shiftedClock struct {
	http.RoundTripper
	by time.Duration
}

func (s shiftedClock) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := s.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		resp.Header.Set("Date", date.Add(s.by).Format(http.TimeFormat))
	}
	return resp, nil
}

func TestWrongClockIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.allIn()
		real := c.nodes["b"].api.problemMonitor
		for shift, want := range map[time.Duration]string{
			20 * time.Second:     "",
			365 * 24 * time.Hour: "The clock of node a is 365 days ahead of that of b",
			-3 * time.Hour:       "The clock of node b is 3 h 0 min ahead of that of a",
		} {
			l := &problemMonitor{name: "b", store: real.store, peers: caller{&http.Client{Transport: shiftedClock{real.peers.Transport, shift}}}}
			l.noteClock(t.Context())
			got := ""
			for _, p := range l.wrongClock() {
				got += p.Summary
			}
			if got != want {
				t.Errorf("shift %v: got %q, want %q", shift, got, want)
			}
		}
	})
}
