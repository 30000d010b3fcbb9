package routinecheck

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyACheckThatIsSlowTwiceRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := state{Verdicts: map[string]verdict{}}
		runs := 0
		slow := Check{
			Files: func() []string { return []string{"version-" + strconv.Itoa(runs)} },
			Run: func(context.Context) error {
				runs++
				time.Sleep(2 * slowCheck)
				return nil
			},
		}
		for range 5 {
			m.check(t.Context(), startCheck, slow)
		}
		if runs != 2 {
			t.Errorf("the check ran %d times, want 2", runs)
		}
	})
}
