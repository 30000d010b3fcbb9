package ipvs

import "time"

// warmth estimates when a standby has received the active director's connections. The kernel syncs a connection only
// when it has traffic, so the table counts as complete ("warm") once it has stopped growing, or when bound has passed.
type warmth struct {
	bound time.Duration
	began time.Time // the first observation; zero before it
	grown time.Time // when the count last grew by more than 5 %
	count int       // the count at that time
	warm  bool
}

// warmSteady is how long the count must not grow. An active connection sends sync_threshold's 50 packets in this time.
const warmSteady = 5 * time.Second

// observe takes the number of synchronised connections, and reports whether the table is warm.
func (w *warmth) observe(count int, now time.Time) bool {
	if w.began.IsZero() {
		w.began, w.grown, w.count = now, now, count
	}
	if count > w.count+w.count/20 {
		w.grown, w.count = now, count
	}
	steady := count > 0 && now.Sub(w.grown) >= min(warmSteady, w.bound)
	w.warm = w.warm || steady || now.Sub(w.began) >= w.bound
	return w.warm
}

// reset starts again, because the backup daemon may have missed connections.
func (w *warmth) reset() { *w = warmth{bound: w.bound} }
