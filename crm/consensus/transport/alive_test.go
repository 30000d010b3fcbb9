package transport

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"
)

// frozen returns a port that completes the TCP handshake, and never reads.
func frozen(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func TestWhatCountsAsAnAnswer(t *testing.T) {
	t.Parallel()
	ca, next := newTestCA(t), newTestCA(t)
	year := time.Now().AddDate(1, 0, 0)
	serving := func(c Credentials) string {
		s := open(t, c)
		s.Listener(ProtoRPC)
		return s.Addr()
	}
	off := open(t, ca.node("b"))
	off.Close()
	revoking := ca.node("b")
	revoking.Revoked = map[string]uint64{"a": 5}
	for name, c := range map[string]struct {
		links           []string
		answered, oldCA bool
	}{
		"running":              {links: []string{serving(ca.node("b"))}, answered: true},
		"starting":             {links: []string{open(t, ca.node("b")).Addr()}, answered: true},
		"has removed a":        {links: []string{serving(revoking)}, answered: true},
		"has a newer CA":       {links: []string{serving(next.issue("b", 3, year))}, answered: true, oldCA: true},
		"has an older CA":      {links: []string{serving(next.issue("b", 1, year))}, answered: true},
		"only the last link":   {links: []string{frozen(t), off.Addr(), serving(next.node("b"))}, answered: true},
		"off":                  {links: []string{off.Addr()}},
		"frozen":               {links: []string{frozen(t)}},
		"another member there": {links: []string{serving(ca.node("c"))}},
		"a stranger there":     {links: []string{serving(next.issue("c", 3, year))}},
	} {
		t.Run(name, func(t *testing.T) {
			a, _ := meshOf(t, ca.issue("a", 2, year), map[string][]string{"b": c.links})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			conn, err := a.Dial(ctx, "b", ProtoRPC)
			if err == nil {
				conn.Close()
			}
			if Answered(err) != c.answered || errors.Is(err, ErrOldCA) != c.oldCA {
				t.Errorf("answered %v, old CA %v: %v", Answered(err), errors.Is(err, ErrOldCA), err)
			}
		})
	}
}

func TestDatagramsFromAnotherAddressAreASignOfLife(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	old := open(t, ca.node("b"))
	old.Close()
	a, _ := meshOf(t, ca.node("a"), map[string][]string{"b": {old.Addr()}})
	began := time.Now()
	if Alive(t.Context(), a, "b", began) {
		t.Fatal("b is alive before it runs")
	}
	b := open(t, ca.node("b")) // it sends no probes, so a never learns its address
	eventually(t, a, "b is alive", func() bool {
		b.SendTo(a.Addr(), ChannelBeat, []byte("beat"))
		return Alive(t.Context(), a, "b", began)
	})
}
