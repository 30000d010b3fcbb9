package role

import (
	"errors"
	"testing"

	wire "github.com/go-sql-driver/mysql"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/lineage"
	"systole/resources"
)

func monitorOf(role string) Config {
	return Config{Op: resources.Op{Meta: map[string]string{"role": role}}}
}

func TestWhoIsMonitoredAsPrimary(t *testing.T) {
	for _, c := range []struct {
		name, role, writer string // writer is the node in the newest row
		readOnly, want     bool
	}{
		{name: "writable in its own term", writer: "b", want: true},
		{name: "writable before the first promotion", want: true},
		{name: "writable in another's term", writer: "a"},
		{name: "writable in another's term, but promoted", role: "Promoted", writer: "a", want: true},
		{name: "read-only in its own term", role: "Promoted", writer: "b", readOnly: true},
	} {
		self := lineage.Instance{Node: "b"}
		if c.writer != "" {
			self = instanceOf(2, "x", c.writer)
		}
		self.ReadOnly = c.readOnly
		if got := newFixture(t, monitorOf(c.role)).isPrimary(self); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

// The cluster answers a failure with a restart, which discards the backlog.
func TestWhichMonitorsFail(t *testing.T) {
	const withA = "primary term=2 nonce=x at= gen=4 with=a:4"
	const fails = resources.ErrGeneric
	broken := errors.New("the query has failed")
	denied, crowded := &wire.MySQLError{Number: 1045}, &wire.MySQLError{Number: 1040}
	busy := ocferr.Busyf(resources.BusySlow, "the server is busy")
	for _, c := range []struct {
		name, role        string
		a, b              string
		stopped           bool // the instance on a
		primary, onlyCopy bool
		err               error
		want              resources.Code
	}{
		{name: "a healthy primary", primary: true, want: resources.RunningPromoted},
		{name: "a primary without redundancy", primary: true, err: broken, want: resources.DegradedPromoted},
		{name: "a healthy replica", want: resources.OK},
		{name: "a cluster that does not answer", err: clusterFault(errNoDC), want: resources.Degraded},
		{name: "a broken replica", err: broken, want: fails},
		{name: "a broken replica with the only copy", err: broken, onlyCopy: true, want: resources.Degraded},
		{name: "a hung replica with the only copy", err: hangcheck.ErrHung, onlyCopy: true, want: resources.Degraded},
		{name: "a broken primary", role: "Promoted", err: broken, onlyCopy: true, want: fails},

		{name: "a replica refuses the login", a: primaryWithB, b: replicaIn, err: denied, want: resources.Degraded},
		{name: "the primary refuses it", role: "Master", err: denied, want: resources.DegradedPromoted},
		{name: "the primary refuses a probe", b: primaryAlone, err: denied, want: resources.DegradedPromoted},
		{name: "a restarted primary refuses it", role: "Unpromoted", b: primaryAlone, err: denied,
			want: resources.Degraded},
		{name: "a demoted primary refuses a probe", b: demoted, err: denied, want: resources.Degraded},

		{name: "a crowded primary", a: replicaIn, b: withA, err: crowded, want: resources.DegradedPromoted},
		{name: "its member is out", a: replicaOut, b: withA, err: crowded, want: fails},
		{name: "its member has stopped", a: replicaIn, b: withA, stopped: true, err: crowded, want: fails},
		{name: "a crowded replica that is out", a: primaryWithB, b: replicaOut, err: crowded, want: resources.Degraded},
		{name: "a busy primary", a: replicaIn, b: withA, err: busy, want: resources.DegradedPromoted},
		{name: "a busy primary whose member is out", a: replicaOut, b: withA, err: busy, want: fails},
	} {
		f := newFixture(t, monitorOf(c.role), c.a, c.b)
		if !c.stopped {
			f.cluster.active = []string{"a", "b"}
		}
		res, decided := f.resultIfAlive(t.Context(), c.primary, c.err, func() bool { return c.onlyCopy })
		if !decided {
			res = ocferr.Result(t.Context(), c.err)
		}
		if res.Code != c.want {
			t.Errorf("%s: got %d (%s), want %d", c.name, res.Code, res.Reason, c.want)
		}
	}
}
