package oracle

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// The service has ten directories, with a hundred subdirectories each.
	largeDirs, filesPerDir, fileBytes = 10, 10_000, 20_000
	// settleTime makes the files so old that the plan does not expect them to change.
	settleTime = 31 * time.Second
)

// TestDowntimeOfALargeService measures, as a client, how long a service is down when it enters the cluster, gets a further
// directory, moves, and leaves again. The plan's estimates must be right within a factor of two.
func TestDowntimeOfALargeService(t *testing.T) {
	from := os.Getenv(fromEnv)
	if from == "" {
		t.Skip("a benchmark: make bench-downtime runs it")
	}
	isolate(t, "earlier", earlierPrograms(t, from), service, measureDowntimes)
	isolate(t, "today", built(t), service, measureDowntimes)
}

func measureDowntimes(t *testing.T) {
	s, lab := &site{t: t, kind: service}, newLab(t)
	s.addServers(lab, page)
	disk := attachDisk(t, t.TempDir()+"/disk", "4G", s.pair)
	t.Cleanup(lab.Close)
	a, b := s.pair[0], s.pair[1]
	var dirs []string
	for i := range largeDirs {
		dirs = append(dirs, fmt.Sprint("/srv/customer", i))
		plantFiles(t, a.root+dirs[i])
	}
	planted := time.Now()
	a.boot()
	b.boot()
	s.form("")
	time.Sleep(settleTime - time.Since(planted))
	const template = "crm template service --yes name=web "
	for _, step := range []struct{ name, host, command string }{
		{"setup", a.Addr.String(), template + "--apply from=a units=nginx check=/ port=80 tiebreaker=none address=" + address +
			" storage=shared:" + disk + " dirs=" + strings.Join(dirs[1:], ",")},
		{"one more directory", address, template + "--apply dirs=" + strings.Join(dirs, ",")},
		{"move", address, "crm -w resource move web b; crm resource clear web"},
		{"move back", address, "crm -w resource move web a; crm resource clear web"},
		{"removal", a.Addr.String(), template + "--remove"},
	} {
		stop := watchOutage("http://" + step.host + "/")
		output := a.until("exec 2>&1; " + step.command) // the disk seems to be in use while the other machine inspects it
		outage, estimate := stop(), estimateIn(output)
		t.Logf("%s: down for %v, estimated %v", step.name, outage.Round(100*time.Millisecond), estimate)
		if estimate > 0 && (outage > 2*estimate || outage < estimate/2) {
			t.Errorf("%s: the estimate is wrong:\n%s", step.name, output)
		}
		if step.name != "removal" {
			s.awaitOK()
		}
	}
}

func plantFiles(t *testing.T, dir string) {
	contents := []byte(strings.Repeat("x", fileBytes))
	for i := range filesPerDir {
		parent := fmt.Sprint(dir, "/", i%100)
		must(t, os.MkdirAll(parent, 0o755))
		must(t, os.WriteFile(fmt.Sprint(parent, "/", i), contents, 0o644))
	}
}

// watchOutage requests a page again and again, until stop is called. That returns the longest time between two good answers.
func watchOutage(url string) (stop func() time.Duration) {
	visitor := http.Client{Timeout: 200 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}
	stopped, longest := make(chan struct{}), make(chan time.Duration)
	go func() {
		var gap time.Duration
		for last, ticks := time.Now(), time.Tick(50*time.Millisecond); ; <-ticks {
			gap = max(gap, time.Since(last))
			if answer, err := visitor.Get(url); err == nil {
				if answer.Body.Close(); answer.StatusCode == http.StatusOK {
					last = time.Now()
				}
			}
			select {
			case <-stopped:
				longest <- gap
				return
			default:
			}
		}
	}()
	return func() time.Duration { close(stopped); return <-longest }
}

// estimateIn returns the interruption that a plan announces; zero if it has none.
func estimateIn(output string) time.Duration {
	match := regexp.MustCompile(`down for about (\d+) s`).FindStringSubmatch(output)
	if match == nil {
		return 0
	}
	seconds, _ := strconv.Atoi(match[1])
	return time.Duration(seconds) * time.Second
}
