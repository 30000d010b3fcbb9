package executor

import (
	"strings"
	"testing"
	"testing/synctest"

	"systole/resources"
)

// A step with "!" fails, and one with "?" answers "not running". The daemon is restarted before the last one, which is a stop that fails.
func TestFailureSaysWhetherPromoted(t *testing.T) {
	for steps, unpromoted := range map[string]bool{
		"start":                         true,
		"start!":                        true,
		"start monitor!":                true,
		"start promote demote":          true,
		"start promote demote! stop!":   false,
		"start promote demote?":         false,
		"start promote!":                false,
		"start promote":                 false,
		"start promote start":           false,
		"start promote demote! monitor": false,
		"monitor!":                      false,
	} {
		bubble(t, func(t *testing.T, w *world) {
			state := &memory{}
			n := w.boot("i1", state, 0)
			order := func(step string) {
				action, fails := strings.CutSuffix(step, "!")
				action, findsNothing := strings.CutSuffix(action, "?")
				o := op(action + " db")
				o.Meta = map[string]string{"promoted_max": "1"}
				w.set(func() {
					clear(w.fail)
					if findsNothing {
						w.fail[action+" db"] = resources.Result{Code: resources.NotRunning}
					}
					if fails {
						w.fail[action+" db"] = resources.Result{Code: resources.ErrGeneric}
					}
				})
				if err := n.Execute(t.Context(), Order{Op: o}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			for step := range strings.FieldsSeq(steps) {
				order(step)
			}
			n.stop()
			w.set(func() { w.fail["monitor db"] = resources.Result{Code: resources.ErrGeneric} })
			n = w.boot("i2", state, 0)
			synctest.Wait()
			order("stop!")
			if last := w.committed[len(w.committed)-1]; last.Op.Action != resources.ActionStop || last.Unpromoted != unpromoted {
				t.Errorf("after %q the %s reports unpromoted=%v, want a stop with %v", steps, last.Op.Action, last.Unpromoted, unpromoted)
			}
		})
	}
}
