package executor

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSparedStartOutlastsTheLease(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.spared = func(instance string) bool { return instance == "db" }
		w.slow["start db"] = time.Second
		n := w.boot("i1", nil, 0)
		n.order("start vip", "start db", "monitor db 10s")
		synctest.Wait()
		w.took()
		w.lease.end(true)
		if err := n.Kill(t.Context(), false); err != nil {
			t.Error(err)
		}
		if err := n.StopUnspared(t.Context(), "lease ended"); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Second)
		want(t, "db starts and is monitored", w.took(), "kill vip", "+stop vip", "-stop vip", "-start db", "+monitor db", "-monitor db")
	})
}

func TestStopAllSparesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.spared = func(instance string) bool { return instance == "db" }
		w.slow["stop vip"] = time.Second
		n := w.boot("i1", nil, 1)
		n.order("start db", "start vip")
		synctest.Wait()
		go func() {
			time.Sleep(time.Millisecond)
			_ = n.StopUnspared(t.Context(), "the lease ends meanwhile")
		}()
		if err := n.StopAll(t.Context(), "shutdown"); err != nil {
			t.Error(err)
		}
		want(t, "left", roles(n))
	})
}
