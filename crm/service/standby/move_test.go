package standby

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/readiness"
	"systole/resources"
)

var webToB = readiness.Move{Starts: map[string][]string{"b": {"web"}}, Stops: map[string][]string{"a": {"web"}}}

// moveBlockers checks a move of web to b.
func (m *machine) moveBlockers() []readiness.Blocker {
	m.cfg.Workers = func() []string { return []string{"a", "b"} }
	m.cfg.Promotion = func(context.Context, readiness.Move) []readiness.Blocker { return nil }
	return m.blockers(m.t.Context(), webToB)
}

func awaits(all []readiness.Blocker) bool {
	return slices.ContainsFunc(all, func(b readiness.Blocker) bool { return b.AwaitsResult })
}

func TestUnfinishedCheckOfAMoveCountsWithItsLastResult(t *testing.T) {
	for code, want := range map[resources.Code]int{resources.OK: 0, resources.ErrInstalled: 1} {
		onStandby(t, nil, func(m *machine) {
			m.cfg.Native = func(resources.AgentID) bool { return true }
			m.after(2*tick, code, 0) // a fault is no problem yet
			m.hangs.Store(true)
			if got := m.moveBlockers(); len(got) != want || want == 1 && got[0].Weight != readiness.Fatal {
				t.Errorf("after code %d: got %+v", code, got)
			}
		})
	}
}

func TestMoveAwaitsAFirstResult(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.webIsSlow.Store(true)
		if got := m.moveBlockers(); !awaits(got) {
			t.Errorf("without a result: got %+v", got)
		}
		m.after(time.Minute, resources.OK, 0)
		if got := m.moveBlockers(); got != nil {
			t.Errorf("after the round: got %+v", got)
		}
		const parameter = `type="web"><instance_attributes id="p"><nvpair id="q" name="port" value="1"/></instance_attributes></primitive>`
		changed, err := cib.ParseCIB([]byte(strings.Replace(webRunsOnA, `type="web"/>`, parameter, 1)))
		if err != nil {
			t.Error(err)
		}
		m.doc.Store(changed)
		if got := m.moveBlockers(); !awaits(got) {
			t.Errorf("with another parameter: got %+v", got)
		}
		m.after(2*slowValidation, resources.OK, 0)
		if got := m.moveBlockers(); got != nil {
			t.Errorf("the check was not repeated: got %+v", got)
		}
	})
}

type silentPeer struct{}

func (silentPeer) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, errors.New("no answer")
}

func TestSilentNodeIsLeftAtOnce(t *testing.T) {
	onStandby(t, nil, func(m *machine) {
		m.cfg.Peers = &http.Client{Transport: silentPeer{}}
		if got := m.moveBlockers(); len(got) != 2 || awaits(got) {
			t.Errorf("got %+v", got)
		}
	})
}
