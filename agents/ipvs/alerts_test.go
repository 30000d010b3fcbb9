package ipvs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
)

// Changes are notified in order, those that come together by one call, and again
// until the cluster takes them; what nobody takes for long is forgotten.
func TestAlertSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var output, reported []string
		refusing := false
		c := newAlertSender(func(s string) { output = append(output, s) })
		c.program = func(_ context.Context, argv, _ []string, lines []byte) error {
			if refusing {
				return errors.New("no daemon")
			}
			reported = append(reported, fmt.Sprintf("%s %d", argv[0], strings.Count(string(lines), "\n")))
			return nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		go c.run(ctx)
		add := func(n int) {
			changes := make([]director.Change, n)
			for i := range changes {
				changes[i].Time = time.Now()
			}
			c.add([]string{"/tell"}, nil, changes)
			synctest.Wait()
		}
		add(1)
		add(2)
		add(3)
		time.Sleep(2 * time.Second)
		refusing = true
		add(maxQueuedChanges + 1)
		time.Sleep(time.Minute)
		refusing = false
		time.Sleep(time.Minute)
		refusing = true
		add(1)
		time.Sleep(maxChangeAge + time.Minute)
		refusing = false
		time.Sleep(time.Minute)
		c.add(nil, nil, make([]director.Change, 1)) // there is no program
		cancel()
		synctest.Wait()
		if got, want := strings.Join(reported, ", "), fmt.Sprintf("/tell 1, /tell 5, /tell %d", maxQueuedChanges); got != want {
			t.Errorf("told %s, want %s", got, want)
		}
		if len(output) != 3 || !strings.Contains(output[0], "alerts for 1 real server state changes were dropped") || !strings.Contains(output[1], "no daemon") {
			t.Errorf("said %q", output)
		}
	})
}

// The active director reports a server whose checks fail, while nothing waits for the program.
func TestReconcilerSendsAlerts(t *testing.T) {
	keep(t, func(d *desk) {
		var reported []string
		d.alerts.program = func(_ context.Context, argv, _ []string, lines []byte) error {
			time.Sleep(time.Hour)
			reported = append(reported, strings.Join(argv, " ")+" "+string(lines))
			return nil
		}
		s := shop
		s.Tell = []string{"crm", "lvs", "tell", "r"}
		d.become(control.Active, s)
		time.Sleep(time.Minute)
		d.mu.Lock()
		d.dead["10.0.0.2"] = true
		d.mu.Unlock()
		time.Sleep(2 * time.Second)
		d.isTable("tcp 192.0.2.10:80 10.0.0.1=1")
		time.Sleep(2 * time.Hour)
		if len(reported) != 1 || !strings.HasPrefix(reported[0], "crm lvs tell r {") || !strings.Contains(reported[0], `"service":"tcp 192.0.2.10:80","server":"10.0.0.2:80","up":false`) {
			t.Errorf("told %q", reported)
		}
	})
}
