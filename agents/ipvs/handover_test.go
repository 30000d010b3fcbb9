package ipvs

import (
	"slices"
	"testing"
	"testing/synctest"

	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/table"
)

type fakeGroup struct {
	*desk
	closed chan struct{}
}

func (g fakeGroup) note(what string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.exchanged = append(g.exchanged, what)
}

func (g fakeGroup) SendTable([]table.Connection, []table.Entry, connsync.Pace) error {
	g.note("table")
	return nil
}

func (g fakeGroup) RequestTable() { g.note("request") }

func (g fakeGroup) OnRequest(answer func()) {
	for {
		select {
		case <-g.standbyAsks:
			answer()
		case <-g.closed:
			return
		}
	}
}

func (g fakeGroup) Close() error {
	close(g.closed)
	return nil
}

func TestWhenTheTableIsSent(t *testing.T) {
	keep(t, func(d *desk) {
		want := func(after string, exchanged ...string) {
			t.Helper()
			synctest.Wait()
			if !slices.Equal(d.exchanged, exchanged) {
				t.Errorf("after %s: %q, want %q", after, d.exchanged, exchanged)
			}
			d.exchanged = nil
		}
		d.become(control.Standby, shopSync)
		want("a start", "request")
		d.standbyAsks <- struct{}{}
		want("a request to a standby")
		d.become(control.Active, shopSync)
		want("a promotion")
		d.standbyAsks <- struct{}{}
		want("a request to the active director", "table")
		d.become(control.Standby, shopSync)
		want("a demotion", "table")
	})
}
