package process

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"systole/resources"
)

func TestScopeName(t *testing.T) {
	for mark, want := range map[string]string{
		"n1/web":                          `^systole-web\.scope$`,
		"/run/n1/my-db_2.a:1":             `^systole-my-db_2\.a:1\.scope$`,
		"n1/bär@":                         `^systole-b\\xc3\\xa4r\\x40\.scope$`,
		"n1/" + strings.Repeat("w", 1000): `^systole-w{200}-[0-9a-f]{16}\.scope$`,
	} {
		if got := scopeName(mark, true); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("scope of %s is %s, want %s", mark, got, want)
		}
	}
	if a, b := scopeName("n1/web", false), scopeName("n2/web", false); a == b {
		t.Errorf("two daemons on one machine share %s: a stop on one would end the other's service", a)
	}
}

func TestLimitsAreNotInherited(t *testing.T) {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &l); err != nil || l.Max < 2048 || os.Geteuid() != 0 {
		t.Skip("needs root, and a limit on locked memory that can be lowered")
	}
	defer func(was uint64) { ordinaryLimits[unix.RLIMIT_MEMLOCK] = was }(ordinaryLimits[unix.RLIMIT_MEMLOCK])
	ordinaryLimits[unix.RLIMIT_MEMLOCK] = 1024 // raising ours instead would need a capability that containers lack
	exit, err := Run(t.Context(), Command{Path: "/bin/sh", Args: []string{"-c", "(ulimit -H -l; ulimit -H -r)"}})
	if got := string(exit.Stdout); err != nil || got != "1\n0\n" {
		t.Errorf("a grandchild may lock so many kB, and have this real-time priority: %q %v", got, err)
	}
}

func TestServiceHasAScope(t *testing.T) {
	ctx := resources.WithMark(t.Context(), "TestScope"+strconv.Itoa(os.Getpid())+"/web")
	scope := ScopeOf(ctx)
	if scope.name == "" {
		t.Skip("needs root, and systemd as process 1")
	}
	t.Cleanup(func() { scope.End(context.WithoutCancel(ctx)) })
	for round := range 20 { // the scope of the round before is just going
		// It forks at once, leaves its session, wipes its environment and ignores TERM.
		script := "trap '' TERM; setsid env -i sleep 60 >/dev/null 2>&1 & echo $!"
		exit, err := Run(ctx, Command{Path: "/bin/sh", Args: []string{"-c", script}, Service: true})
		if err != nil {
			t.Fatal(err)
		}
		left, _ := strconv.Atoi(strings.TrimSpace(string(exit.Stdout)))
		second, err := Spawn(ctx, Command{Path: "/bin/sleep", Args: []string{"60"}, Service: true})
		if err != nil || !scope.Has(left) || !scope.Has(second) || len(scope.Processes()) != 2 {
			t.Fatalf("round %d: %v; the scope has %v, want %d and %d", round, err, scope.Processes(), left, second)
		}
		end := Kill
		if round == 0 {
			end = scope.End
			shown, _ := exec.Command("systemctl", "show", "-p", "OOMPolicy,TasksMax,Before", scope.name).Output()
			if s := string(shown); strings.Contains(s, "OOMPolicy=stop") || !strings.Contains(s, "TasksMax=infinity") || !strings.Contains(s, daemonUnit) {
				t.Errorf("the scope has\n%s", s)
			}
		}
		if err := end(ctx); err != nil || alive(left) || alive(second) {
			t.Fatalf("round %d: %v; left are %v", round, err, scope.Processes())
		}
	}
}
