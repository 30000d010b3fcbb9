package proc

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const step = 100 * time.Microsecond

func TestAShortSearchDoesNotRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		for range withRests(make([]int, shortSearch/step)) {
			time.Sleep(step)
		}
		if took := time.Since(began); took != shortSearch {
			t.Errorf("%v of work took %v", shortSearch, took)
		}
	})
}

func TestLongSearchesRestTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		busy := map[time.Duration]bool{} // the steps of a period in which some search has worked
		var searches sync.WaitGroup
		for range 3 {
			time.Sleep(3 * time.Millisecond)
			searches.Go(func() {
				began := time.Now()
				for range withRests(make([]int, time.Second/step)) {
					mu.Lock()
					if time.Since(began) > shortSearch {
						busy[time.Duration(time.Now().UnixNano())%restPeriod] = true
					}
					mu.Unlock()
					time.Sleep(step)
				}
			})
		}
		searches.Wait()
		if free := restPeriod - time.Duration(len(busy))*step; free != restLength {
			t.Errorf("the searches leave %v of each %v free, want %v", free, restPeriod, restLength)
		}
	})
}
