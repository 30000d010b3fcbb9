package startprogress

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"systole/resources"
)

func TestOnlyMovedDataCounts(t *testing.T) {
	if _, err := os.Stat("/proc/self/io"); err != nil {
		t.Skip("this kernel does not count I/O")
	}
	for loop, works := range map[string]bool{"head -c 100000 /dev/zero >pages": true, "echo waiting for the database": false} {
		t.Run(loop, func(t *testing.T) {
			t.Parallel()
			server := exec.Command("sh", "-c", "while sleep 0.2; do "+loop+"; done")
			server.Dir = t.TempDir()
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			defer server.Wait()
			defer server.Process.Kill()
			signs := make(chan string, 100)
			ctx := resources.WithProgress(t.Context(), func(sign string) { signs <- sign })
			defer Watch(ctx, func() []int { return []int{server.Process.Pid} })()
			watch := 3200 * time.Millisecond
			if works {
				watch = time.Minute
			}
			over := time.After(watch)
			for range 2 { // loading the programs may count once
				select {
				case <-signs:
				case <-over:
					if works {
						t.Error("no progress was reported")
					}
					return
				}
			}
			if !works {
				t.Error("progress was reported")
			}
		})
	}
}

func FuzzTraffic(f *testing.F) {
	f.Add("rchar: 4096\nwchar: 7\nsyscr: 9\nread_bytes: 0\nwrite_bytes: 512\n")
	f.Fuzz(func(t *testing.T, counters string) {
		var once, twice traffic
		once.add(counters)
		twice.add(counters + "\n" + counters)
		if twice.written != 2*once.written {
			t.Errorf("%+v, and twice %+v", once, twice)
		}
	})
}
