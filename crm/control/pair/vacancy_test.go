package pair

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/resources"
)

func TestWhichAddressesAreVacant(t *testing.T) {
	peer := []Responder{{MAC: "peer"}}
	got := Segment{}.Summarize([]Probe{
		{ID: "answers", RunsOnPeer: true, Asked: true, Responders: peer},
		{ID: "beacon", RunsOnPeer: true, Asked: true, InBeacon: true},
		{ID: "unasked", RunsOnPeer: true},
		{ID: "silent", RunsOnPeer: true, Asked: true},
		{ID: "given-up", Used: true, Asked: true},
		{ID: "taken", RunsHere: true, RunsOnPeer: true, Asked: true}, // before a reload
		{ID: "own", RunsHere: true, Used: true, Asked: true},
		{ID: "never-ran", Asked: true},
	}, Addresses).Vacancy
	if want := (Vacancy{"given-up silent taken", "answers beacon unasked"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestWhatAVacancyLetsAMachineTake(t *testing.T) {
	const web = "primitive web nginx\n"
	for text, want := range map[string]string{
		"":                         "+vip",
		"group g app ip":           "+vip",
		"group g vip app":          "+vip",
		"group g app vip":          "",
		"group g vip ip":           "",
		"group g ip vip":           "",
		"order o Optional: vip ip": "",
		"colocation c 100: vip ip": "+vip",
		web:                        "+vip +web",
		web + "group g app vip":    "",
		web + "group g web vip":    "+vip +web",
		web + "group g web ip":     "+vip",
		"location l vip -inf: b":   "",
		"group g app ip\norder o Mandatory: g vip":                           "+vip",
		web + "colocation c inf: vip web\ncolocation d inf: ip web":          "",
		web + "clone w web\ncolocation c inf: vip w\ncolocation d inf: ip w": "+vip",
	} {
		c := onPaper(t, "a", "primitive ip IPaddr2\n"+text)
		facts := Facts{Armed: true, Takeover: Everything, Survey: Survey{Vacancy: Vacancy{"vip", "ip"}}}
		scope := Waiting.Scope(scopeOn(c, "b"), facts, true)
		if got := played(t, scope, c); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
		for id, allowed := range map[string]bool{"vip": want != "", "ip": false, "app": false} {
			start := resources.Op{Action: resources.ActionStart, Instance: id}
			if scope.Allows(effective.Read(c.Root(), paperTime), start) != allowed {
				t.Errorf("%q: the start of %s must be allowed: %v", text, id, allowed)
			}
		}
	}
}

func TestYieldedMachineKeepsWhatThePeerHasLeftVacant(t *testing.T) {
	for _, text := range []string{"", "group g app vip"} {
		c := onPaper(t, "a", "primitive ip IPaddr2\n"+text)
		scope := Yielded.Scope(scopeOn(c, "a"), Facts{Takeover: Addresses, LostAddressConflict: true}, false)
		scope = Yielded.Scope(scope, Facts{Takeover: Addresses, Survey: Survey{Vacancy: Vacancy{"vip", "ip"}}}, false)
		if got := played(t, scope, c); got != "-ip" {
			t.Errorf("%q: got %q", text, got)
		}
	}
}

func TestWhenAVacancyCounts(t *testing.T) {
	const step, never = 100 * time.Millisecond, time.Duration(0)
	timing := lease.Default()
	wait, vacancy := vacancyWait(timing), Vacancy{"vip", "ip"}
	for name, c := range map[string]struct {
		state  State
		change func(f *Facts, at time.Duration)
		want   time.Duration
	}{
		"it waits":         {Waiting, func(*Facts, time.Duration) {}, wait},
		"it has booted":    {Newcomer, func(*Facts, time.Duration) {}, wait},
		"it has yielded":   {Yielded, func(*Facts, time.Duration) {}, wait + timing.NoProgressTimeout},
		"and given data":   {Yielded, func(f *Facts, _ time.Duration) { f.Takeover = Everything }, never},
		"it gives way":     {Yielded, func(f *Facts, _ time.Duration) { f.GivesWay = true }, never},
		"it is outclaimed": {Yielded, func(f *Facts, _ time.Duration) { f.LostAddressConflict = true }, never},
		"it is isolated":   {Isolated, func(*Facts, time.Duration) {}, never},
		"maintenance":      {Waiting, func(f *Facts, _ time.Duration) { f.Takeover = Nothing }, never},
		"it hears":         {Waiting, func(f *Facts, _ time.Duration) { f.Contact = InTouch }, never},
		"no tie-breaker":   {Waiting, func(f *Facts, _ time.Duration) { f.TieBreaker = Unanswered }, never},
		"no neighbour":     {Waiting, func(f *Facts, _ time.Duration) { f.Neighbour = Unanswered }, never},
		"restarts": {Waiting, func(f *Facts, at time.Duration) {
			if at%wait == 0 {
				f.Vacancy = Vacancy{Occupied: "ip vip"}
			}
		}, never},
	} {
		var timer vacancyTimer
		got := never
		for at := time.Duration(0); at < time.Minute && got == never; at += step {
			f := Facts{Takeover: Addresses, Survey: Survey{TieBreaker: Answered, Vacancy: vacancy}}
			c.change(&f, at)
			if timer.update(step, c.state, Observation{Survey: f.Survey}, f, timing) == vacancy {
				got = max(at, step)
			}
		}
		if got != c.want {
			t.Errorf("%s: it counts after %v, want %v", name, got, c.want)
		}
	}
}

func TestReportOfAVacancy(t *testing.T) {
	s := Survey{InUse: Claim{"192.0.2.21", "02:00:00:00:00:01"}, Vacancy: Vacancy{"vip", "ip"}}
	r := Report{Node: "b", Peer: "a", State: Waiting, Facts: Facts{Armed: true, Takeover: Addresses, Survey: s}}
	got := r.Sentence()
	if !strings.Contains(got, "only virtual IPs that are free, because") || strings.Contains(got, "unless") {
		t.Errorf("got %q", got)
	}
}
