package shop

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

var start = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func at(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }

// inserts returns one insert for each second, all served at once.
func inserts(count int) (l Log) {
	for i := range count {
		l = append(l, Request{Kind: Insert, Token: fmt.Sprint("t", i), Sent: at(i), Ended: at(i)})
	}
	return l
}

func TestOutage(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(Log)
		want  time.Duration
	}{
		"none":         {func(Log) {}, time.Second},
		"held back":    {func(l Log) { l[2].Ended, l[3].Ended = at(4), at(5) }, 3 * time.Second},
		"refused":      {func(l Log) { l[2].Err = syscall.ECONNREFUSED }, 2 * time.Second},
		"only reads":   {func(l Log) { l[1].Kind, l[2].Kind = Static, Session }, 3 * time.Second},
		"never ending": {func(l Log) { l[4].Ended, l[5].Ended = time.Time{}, time.Time{} }, 2 * time.Second},
	} {
		l := inserts(6)
		c.spoil(l)
		if got := l.Outage(Insert); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestLongestWait(t *testing.T) {
	l := inserts(6)
	l[1].Ended, l[5].Ended = at(8), time.Time{}
	if got := l.LongestWait(); got != 7*time.Second {
		t.Errorf("one visitor has waited 7 s while the others were served, but got %v", got)
	}
}

func TestCalm(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*Request)
		want  bool
	}{
		"served":    {func(*Request) {}, true},
		"failed":    {func(r *Request) { r.Err = syscall.ECONNRESET }, false},
		"slow":      {func(r *Request) { r.Ended = r.Sent.Add(2 * time.Second) }, false},
		"under way": {func(r *Request) { r.Ended = time.Time{} }, false},
		"too early": {func(r *Request) { r.Sent, r.Ended = at(-1), at(-1) }, false},
	} {
		l := inserts(calmRun + 2)
		c.spoil(&l[5])
		if got := l.Calm(start, time.Second); got != c.want {
			t.Errorf("one request is %s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyAcknowledgedWritesCanBeLost(t *testing.T) {
	l := inserts(6)
	l[2].Err = syscall.ECONNRESET
	l[3].Kind, l[4].Kind, l[5].Kind = Upload, Upload, Static
	got := l.missingFrom([]string{"t0", l[3].stored(), "t4 00000000"})
	if len(got) != 2 || !strings.HasPrefix(got[0], "insert t1,") || !strings.HasPrefix(got[1], "upload t4,") {
		t.Errorf("got %q, want the missing insert t1 and the damaged upload t4", got)
	}
}
