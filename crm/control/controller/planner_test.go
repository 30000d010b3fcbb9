package controller

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
)

func TestPanicCostsOnePlan(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	s.saw()
	working := s.ctl.plan
	s.ctl.plan = func(*cib.CIB, time.Time) (Plan, error) { panic("index out of range") }
	reports := func() (reported, saved int) {
		s.ctl.requestPlan("a test")
		for _, e := range s.ctl.Step(Tick{}, s.now) {
			switch e := e.(type) {
			case ReportEvent:
				if e.Warning && strings.Contains(e.Text, "index out of range") {
					reported++
				}
			case SaveInput:
				saved++
			}
		}
		return reported, saved
	}
	if reported, saved := reports(); reported != 1 || saved != 1 {
		t.Errorf("the first panic: %d reports and %d inputs, want one of each", reported, saved)
	}
	if reported, saved := reports(); reported != 0 || saved != 0 {
		t.Errorf("the same again: %d reports and %d inputs, want none", reported, saved)
	}
	s.ctl.plan = working
	s.next(chain("stop r b"))
	s.reconsider("the cause is removed")
	s.want("order stop r b")
}
