package pairloop

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"systole/crm/control/pair"
	"systole/resources"
)

func TestSideListsWhatMayRunOnlyOnce(t *testing.T) {
	withFixture(t, "a working disk", func(t *testing.T, f *fixture) {
		f.execute("db", start)
		f.execute("web:0", start)
		f.execute("mirror:0", start, promote)
		f.execute("guest", start, resources.ActionMigrateTo)
		got, err := f.Answer(t.Context(), "b", Side{})
		if want := []string{"mirror:0", "db"}; err != nil || !slices.Equal(got.Runs, want) {
			t.Errorf("got %q, %v; want %q", got.Runs, err, want)
		}
	})
	withFixture(t, "a full disk", func(t *testing.T, f *fixture) {
		f.disk.Fill(true)
		if _, err := f.Answer(t.Context(), "b", Side{}); err == nil {
			t.Error("it offers to share a log")
		}
	})
}

// Rule P8. The machine runs fs, db, which uses fs, vip and mail.
func TestMeetingStopsWhatRunsOnBoth(t *testing.T) {
	for name, c := range map[string]struct {
		peer    pair.State
		runs    string // on the peer
		heavier bool   // this machine
		err     error
		stops   string
		dirty   bool
		want    pair.MeetResult
	}{
		"nothing runs twice":    {peer: pair.Meeting, runs: "other", want: pair.Settled},
		"the lighter one stops": {peer: pair.Meeting, runs: "mail", stops: "mail", dirty: true, want: pair.Unsettled},
		"the heavier one waits": {peer: pair.Meeting, runs: "mail", heavier: true, want: pair.Unsettled},
		"users before the data": {peer: pair.Meeting, runs: "fs", stops: "db fs", dirty: true, want: pair.Unsettled},
		"addresses first": {peer: pair.Meeting, runs: "mail vip", stops: "vip mail", dirty: true,
			want: pair.Unsettled},
		"the peer is alone":      {peer: pair.Alone, heavier: true, stops: "mail vip db fs", want: pair.Settled},
		"no answer is no result": {peer: pair.Meeting, err: errors.New("no route"), want: pair.Unreached},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			for _, id := range []string{"fs", "db", "vip", "mail"} {
				f.execute(id, start)
			}
			theirs := pair.Heartbeat{State: c.peer}
			f.lastSent.State = pair.Meeting
			if c.heavier {
				f.lastSent.Weight = pair.Weight{Active: 4}
			} else {
				theirs.Weight = pair.Weight{Active: 4}
			}
			f.cfg.Call = func(_ context.Context, _, _ string, _, out any) error {
				head, tail := theirs.Split()
				*out.(*Side) = Side{Head: head, Tail: tail, Runs: strings.Fields(c.runs)}
				return c.err
			}
			got := f.meetOnce(t.Context(), pair.Names{Self: "a", Peer: "b"})
			if stops := f.agent.stops(); got != c.want || stops != c.stops || f.isDirty() != c.dirty {
				t.Errorf("got %v, the stops %q, dirty %t; want %v, %q, %t",
					got, stops, f.isDirty(), c.want, c.stops, c.dirty)
			}
		})
	}
}
