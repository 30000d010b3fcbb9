package lab

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// record is a test that only notes its verdict.
type record struct {
	testing.TB
	verdict string
}

func (r *record) Errorf(string, ...any) { r.verdict = "failed" }
func (r *record) Fatal(...any)          { r.verdict = "failed" }
func (r *record) Log(...any)            {}
func (r *record) Failed() bool          { return r.verdict == "failed" }
func (r *record) Skip(why ...any)       { r.verdict, _, _ = strings.Cut(fmt.Sprint(why...), ": ") }

// hostWith has had a reading each second for two minutes. They are calm, except for count that begin so many seconds ago.
func hostWith(odd reading, ago, count int) *host {
	var all []reading
	for age := 120; age > 0; age-- {
		r := reading{crowd: 1}
		if age <= ago && age > ago-count {
			r = odd
		}
		r.at = time.Now().Add(-time.Duration(age) * time.Second)
		all = append(all, r)
	}
	return &host{readings: [][]reading{nil, all}}
}

func TestVerdicts(t *testing.T) {
	outage := func(took time.Duration) func(*Judge) {
		return func(j *Judge) { j.Outage("cut", time.Now(), took, time.Second) }
	}
	giveUp := func(why string) func(*Judge) { return func(j *Judge) { j.NextAct(); j.GiveUp(j.t, "%s", why) } }
	late, stall := outage(3*time.Second), reading{stall: time.Second}
	for _, c := range []struct {
		name       string
		odd        reading
		ago, count int
		play       func(*Judge)
		want       string
	}{
		{"in time", reading{}, 0, 0, outage(2900 * time.Millisecond), "passed"},
		{"in time despite a stall", stall, 5, 1, outage(time.Second), "passed"},
		{"late", reading{}, 0, 0, late, "failed"},
		{"late after a stall", stall, 5, 1, late, "incomplete"},
		{"late long after a stall", stall, 90, 1, late, "failed"},
		{"late among other programs", reading{crowd: 5}, 30, 30, late, "incomplete"},
		{"late with a busy machine", reading{crowd: 2.2}, 30, 30, late, "failed"},
		{"late after an unlucky moment", reading{crowd: 9}, 5, 1, late, "failed"},
		{"waited in vain", stall, 90, 1, giveUp("no page"), "failed"},
		{"waited in vain after a stall", stall, 5, 1, giveUp("no page"), "incomplete"},
		{"data lost after a stall", stall, 5, 1, giveUp("reading back: SAFETY: lost"), "failed"},
		{"unsafe and incomplete", stall, 5, 1, func(j *Judge) { late(j); Broken(j.t, "twice") }, "failed"},
		{"left out", reading{}, 0, 0, func(j *Judge) { j.Incomplete("no time") }, "incomplete"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &record{t, "passed"}
			j := &Judge{t: r, host: hostWith(c.odd, c.ago, c.count), machines: 1}
			c.play(j)
			if j.conclude(); r.verdict != c.want {
				t.Errorf("%s: %s, want %s", c.name, r.verdict, c.want)
			}
		})
	}
}

func TestAStallBetweenReadingsCounts(t *testing.T) {
	if r := takeReading(time.Now().Add(-time.Second)); r.stall < time.Second {
		t.Errorf("got %+v", r)
	}
}
