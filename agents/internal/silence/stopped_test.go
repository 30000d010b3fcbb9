package silence

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestOnlyAStoppedServerBesideASpareFailsEarly(t *testing.T) {
	const stop = "os.kill(os.getpid(), signal.SIGSTOP)"
	for name, c := range map[string]struct {
		code               string
		round              time.Duration
		spare, firm, early bool
	}{
		"stopped":       {code: stop, round: Brief, spare: true, early: true},
		"last copy":     {code: stop, round: Brief},
		"check_timeout": {code: stop, round: Brief, spare: true, firm: true},
		"longer check":  {code: stop, round: Brief + sampleEvery, spare: true},
		"slow request":  {code: "time.sleep(60)", round: Brief, spare: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, pid := occupy(t, c.code)
			announced := false
			s := Server{Dir: t.TempDir(), Firm: c.firm}
			s.Announce = func(_ context.Context, silent bool) error {
				announced = silent
				return nil
			}
			s.Spare = func(context.Context) bool {
				if !announced {
					t.Error("the copy counts on another before it has announced its own silence")
				}
				return c.spare
			}
			samples := 0 // they measure the round, whatever the load of this machine
			s.Processes = func() []int {
				samples++
				return []int{pid}
			}
			err := s.Ping(t.Context(), c.round, func(ctx context.Context) error { return Knock(ctx, "tcp", address) })
			if !errors.Is(err, ErrHung) || (samples == 2) != c.early {
				t.Errorf("after %d samples: %v; want early=%v", samples, err, c.early)
			}
		})
	}
}

func TestWhatCountsAsStopped(t *testing.T) {
	type state struct {
		letter, wchan string
		ticks         int
	}
	stopped := state{"T", "do_signal_stop", 7}
	always := func(threads ...state) [][]state { return [][]state{threads, threads} }
	for name, c := range map[string]struct {
		samples [][]state
		want    bool
	}{
		"SIGSTOP":                    {always(stopped, stopped), true},
		"only the master":            {always(stopped, state{"S", "ep_poll", 7}), false},
		"throttled with signals":     {[][]state{{stopped}, {{"T", "do_signal_stop", 8}}}, false},
		"continued":                  {[][]state{{stopped}, {{"R", "0", 7}}}, false},
		"stopped just now":           {[][]state{{{"R", "0", 7}}, {stopped}}, false},
		"debugger or core dump":      {always(state{"t", "ptrace_stop", 7}), false},
		"frozen for a snapshot":      {always(state{"S", "get_signal", 7}), false},
		"swapping or on a slow disk": {always(state{"D", "folio_wait_bit_common", 7}), false},
		"starved or over its quota":  {always(state{"R", "0", 7}), false},
		"asleep in a reload":         {always(state{"S", "hrtimer_nanosleep", 7}), false},
		"waiting for a lock":         {always(state{"S", "futex_wait_queue", 7}), false},
		"no process found":           {always(), false},
	} {
		var e evidence
		for _, states := range c.samples {
			var now sample
			for id, s := range states {
				parsed, _ := parseThread(fmt.Sprintf("%d (web) %s 1 7 7 0 -1 0 0 0 0 0 %d 0", id, s.letter, s.ticks), s.wchan)
				now.processes = append(now.processes, process{threads: []thread{parsed}})
			}
			e.add(now, General)
		}
		if e.stopped != c.want {
			t.Errorf("%s: stopped=%v", name, e.stopped)
		}
	}
}
