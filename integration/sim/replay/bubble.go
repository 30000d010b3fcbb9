package replay

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"testing/cryptotest"
	"time"
)

// collectEvery is the virtual time between two collections of garbage.
const collectEvery = 20 * time.Second

// InBubble completes the seeding of a test that [Main] runs, and does nothing in any other. A fixture calls it inside the synctest bubble.
// It seeds the package crypto/rand, and collects garbage at times that the seed decides.
func InBubble(t *testing.T) {
	if !Seeded() {
		return
	}
	cryptotest.SetGlobalRandom(t, rand.Uint64())
	go func() {
		// At an odd nanosecond nothing else is due, and virtual time stands still until the collection has ended.
		for pause := time.Duration(0); ; pause = collectEvery {
			select {
			case <-t.Context().Done():
				return
			case <-time.After(pause + rand.N(time.Second)):
			}
			next := rand.Uint64()
			runtime.GC() // this takes more random numbers in one run than in another
			seedRuntime(next)
		}
	}()
}
