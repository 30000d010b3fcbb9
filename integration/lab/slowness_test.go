package lab

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func TestWithLongerTimeouts(t *testing.T) {
	defer func(was float64) { slowness.factor = was }(slowness.factor)
	slowness.factor = 2.5
	l := &Lab{}
	text := `check http path=/ interval=1s timeout=1s; op start timeout=60s interval=0
property stonith-timeout=60s failure-timeout=2min
php_admin_value[mysqlnd.net_read_timeout] = 5
ping-int 2; ping-timeout 200; fastcgi_read_timeout 20s; use_stale error timeout http_500;`
	want := `check http path=/ interval=1s timeout=3s; op start timeout=150s interval=0
property stonith-timeout=150s failure-timeout=2min
php_admin_value[mysqlnd.net_read_timeout] = 13
ping-int 5; ping-timeout 300; fastcgi_read_timeout 50s; use_stale error timeout http_500;`
	if got := l.WithLongerTimeouts(text); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := l.Long(time.Second); got != 2500*time.Millisecond {
		t.Errorf("a second is %v", got)
	}
}

// On a slow machine the DC's heartbeat must be longer by the whole factor. On the reference machine nothing may change.
func TestDetectWithin(t *testing.T) {
	t.Setenv(detectEnv, "")
	defer func(was float64) { slowness.factor = was }(slowness.factor)
	l := &Lab{}
	for _, factor := range []float64{1, 4, 1000} {
		slowness.factor = factor
		got := l.DetectWithin(time.Second)
		here, err := lease.Derive(got)
		there, _ := lease.Derive(time.Second)
		if err != nil || got < lease.MaxDetectWithin && here.Heartbeat < l.Long(there.Heartbeat) || factor == 1 && got != time.Second {
			t.Errorf("%v times as slow: detect-within %v, heartbeat %v, %v", factor, got, here.Heartbeat, err)
		}
	}
}

func TestTimeFor(t *testing.T) {
	end, limited := t.Deadline()
	if !limited {
		t.Skip("this run has no end")
	}
	l := &Lab{Judge: &Judge{t: &record{TB: t}}}
	for _, c := range []struct {
		there time.Duration
		want  bool
	}{{0, true}, {time.Until(end), false}} { // the factor is more than 1
		if got := l.TimeFor(t, "nothing", c.there); got != c.want || got != (l.gaps() == "") {
			t.Errorf("time for %v of %v: %t", c.there, time.Until(end), got)
		}
	}
}
