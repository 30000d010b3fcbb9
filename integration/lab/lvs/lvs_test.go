package lvs

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
)

func TestMain(m *testing.M) {
	if os.Getenv(insideEnv) != "" {
		if err := inside(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	lab.MainWithNftables(m)
}

// Environment variables with settings of this suite.
const (
	fullEnv = "SYSTOLE_LONG"
	onlyEnv = "SYSTOLE_LAB_ONLY" // test only the examples that match this regular expression
	actEnv  = "SYSTOLE_LAB_ACT"  // run only the acts that match, with the last example
)

func full() bool { return os.Getenv(fullEnv) == "1" }

func TestLVS(t *testing.T) {
	began := time.Now()
	s := newSite(t, time.Second)
	s.protect("10.77.0.13:80 10.77.0.14:80 10.78.0.13:80 10.78.0.14:80")
	s.form()
	t.Logf("four nodes are a cluster after %v", time.Since(began).Round(time.Second))
	for _, story := range []struct {
		example string
		play    func(site)
	}{
		{"lvs-dr/site.crm", direct},
		{"lvs-nat/one-network.crm", withNAT},
		{"lvs-nat/site.crm", withNAT},
		{"lvs-tun/site.crm", withTunnels},
		{"lvs-dr-ipv6/site.crm", overIPv6},
	} {
		if only := os.Getenv(onlyEnv); !regexp.MustCompile(only).MatchString(story.example) {
			continue
		}
		if !s.Lab.TimeFor(t, story.example, actTime) {
			continue
		}
		ok := s.Lab.Act(t, story.example, func(t *testing.T) {
			s := s.with(t)
			at := time.Now()
			s.load(story.example)
			s.ready()
			s.Logf("served after %v", time.Since(at).Round(100*time.Millisecond))
			story.play(s)
			if !t.Failed() && !s.Lab.GaveUp() {
				s.clear()
			}
		})
		if !ok {
			s.logState()
			break
		}
	}
	s.quiet()
	s.print(began)
}

// TestImported imports configurations of other programs into a cluster, as an administrator would, and adds the
// web servers. Each must serve, its health checks must work, and crm lvs doctor must find no fault. This test is
// the last one because it is the least important: a slow machine may have no time for it.
func TestImported(t *testing.T) {
	s := newSite(t, 2*time.Second)
	if !s.Lab.TimeFor(t, "imported configurations", 2*actTime) {
		return
	}
	s.protect("10.78.0.13:81 10.78.0.14:81")
	s.form()
	type story struct {
		name string
		play func(site)
	}
	var stories []story
	for _, l := range legacies {
		stories = append(stories, story{l.name, func(s site) { imported(s, l) }})
	}
	for _, l := range append(stories, story{"piranha-nat", piranhaNAT}, story{"piranha-fos", piranhaFailover}) {
		if only := os.Getenv(onlyEnv); !regexp.MustCompile(only).MatchString(l.name) {
			continue
		}
		if !s.Lab.TimeFor(t, l.name, actTime) {
			continue
		}
		if !s.Lab.Act(t, l.name, func(t *testing.T) { l.play(s.with(t)) }) {
			s.logState()
			break
		}
	}
	s.quiet()
}

// with returns the same site for a subtest.
func (s site) with(t *testing.T) site {
	s.T = t
	return s
}

// quiet checks that only directors have answered for the address, and never two at the same time.
func (s site) quiet() {
	s.Helper()
	for _, u := range s.wire.Speakers() {
		if !strings.HasPrefix(u.Node, "director-") {
			lab.Broken(s, fmt.Sprintf("%s answered for the address at %v: %s", u.Node, u.At.Format("15:04:05.000"), u.What))
		}
	}
	for _, v := range s.wire.Violations() {
		lab.Broken(s, v)
	}
	probes, answered := s.wire.Asked()
	if answered < probes/10 && !s.Lab.GaveUp() {
		s.Errorf("only %[2]d of %[1]d ARP requests were answered: that is too few to test anything", probes, answered)
	}
	s.table.add("questions for the address / answered, all by a director", "%d / %d", probes, answered)
}

// print prints the measured times as a table.
func (s site) print(began time.Time) {
	commit, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		commit = []byte("unknown")
	}
	s.Logf("lvs at commit %s, %.1f times as slow as the reference machine, detect-within %v, %v in all\n%s", strings.TrimSpace(string(commit)), s.Lab.Slowness(), s.DetectWithin,
		time.Since(began).Round(time.Second), strings.Join(s.table.rows, "\n"))
}
