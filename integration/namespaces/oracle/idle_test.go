package oracle

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
)

const (
	// fromEnv names the directory with the programs to compare with, or is "release" for those of the latest release.
	fromEnv = "SYSTOLE_COMPARE_WITH"
	// idleTime is two rounds of the standby checks.
	idleTime = 6 * time.Minute
	// idlePairs is the number of pairs with each of the programs.
	idlePairs = 2
)

// TestIdleCost compares the processor time of idle pairs with a vip site. They all run at once, so a busy computer slows them alike.
func TestIdleCost(t *testing.T) {
	from := os.Getenv(fromEnv)
	if from == "" {
		t.Skip("a benchmark: make bench-idle runs it")
	}
	earlier := earlierPrograms(t, from)
	var costs [2][idlePairs]time.Duration
	var sites sync.WaitGroup
	for i, dir := range []string{earlier, built(t)} {
		for j := range idlePairs {
			sites.Go(func() {
				_, figure, _ := strings.Cut(isolate(t, fmt.Sprint(i, "-", j), dir, vip, idle), "cost: ")
				fmt.Sscan(figure, &costs[i][j])
			})
		}
	}
	sites.Wait()
	if inLab() {
		return
	}
	var before, now time.Duration
	for j := range idlePairs {
		before, now = before+costs[0][j], now+costs[1][j]
	}
	t.Logf("in %v, the earlier pairs used %v, and today's %v: %+.1f %%", idleTime, costs[0], costs[1], 100*(now.Seconds()/before.Seconds()-1))
	if now > before+before/10 {
		t.Error("the idle cost has risen by more than a tenth")
	}
}

// earlierPrograms returns the [programs] that a value of fromEnv names.
func earlierPrograms(t *testing.T, from string) string {
	return programs(t, func(dir string) (err error) {
		if from == "release" {
			if from, err = nscluster.Released(nscluster.LastRelease); err != nil {
				return err
			}
		}
		return exec.Command("cp", from+"/crm", from+"/systoled", dir).Run()
	})
}

func idle(t *testing.T) {
	s := newSite(t, vip, "")
	time.Sleep(alarmDelay)
	before := s.daemonTime()
	time.Sleep(idleTime)
	t.Logf("cost: %d", s.daemonTime()-before)
	s.requireOK("idling", plain)
}

// daemonTime returns the processor time of both daemons, with all the programs that they have started.
func (s *site) daemonTime() (total time.Duration) {
	for _, m := range s.pair {
		stat, err := os.ReadFile(filepath.Join(m.cgroup, "machine/payload/system.slice/systoled.service/cpu.stat"))
		must(s.t, err)
		var micros time.Duration
		_, err = fmt.Sscanf(string(stat), "usage_usec %d", &micros)
		must(s.t, err)
		total += micros * time.Microsecond
	}
	return total
}
