package wake

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second+1)
		defer cancel()
		began, calls := time.Now(), 0
		if !Until(ctx, time.Second, func() bool { calls++; return calls == 3 }) || time.Since(began) != 2*time.Second {
			t.Errorf("%d calls in %v, want success after two pauses", calls, time.Since(began))
		}
		if Until(ctx, time.Second, func() bool { return false }) || Sleep(ctx, 0) {
			t.Error("success after the context has ended")
		}
	})
}

func TestBellWakesOnlyThoseWhoWait(t *testing.T) {
	var b Bell
	b.Ring()
	first, second := b.Wait(), b.Wait()
	select {
	case <-first:
		t.Fatal("woken by an earlier ring")
	default:
	}
	b.Ring()
	<-first
	<-second
}

func TestQueueKeepsOrderAndLosesNothingAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		q := NewQueue[int]()
		time.AfterFunc(time.Second, func() { q.Post(1) })
		var got [][]int
		for batch := range q.Batches(ctx) {
			if got = append(got, batch); len(got) == 1 {
				q.Post(2)
				q.Post(3)
				cancel()
			}
		}
		cancel()
		if fmt.Sprint(got) != "[[1] [2 3]]" {
			t.Errorf("batches %v", got)
		}
	})
}

func TestNextWakesLoopsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		for _, c := range []struct{ work, want time.Duration }{{100, 500}, {0, 1000}, {700, 2000}} {
			time.Sleep(c.work * time.Millisecond)
			if Next(t.Context(), 500*time.Millisecond); time.Since(began) != c.want*time.Millisecond {
				t.Errorf("woke after %v, want %d ms", time.Since(began), c.want)
			}
		}
	})
}
