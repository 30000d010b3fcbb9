package builtin

import (
	"strings"
	"testing"
)

const (
	takesVotes = "let only the machines with data vote, so that the site does not depend on c"
	newFarm    = "lamp-pair --apply address=192.0.2.10 app=own nodes=a,b webs=a,b,c "
	pairWithC  = "a: lamp-pair --apply address=192.0.2.10 app=own; c joins; "
	grow       = "a: lamp-pair --update webs=a,b,c"
	grown      = grow + "; "
)

// TestVotes judges what the lines of a story after "before" print.
func TestVotes(t *testing.T) {
	for name, tc := range map[string]struct {
		before, lines, want string
		takes               bool
	}{
		"a pair grows":       {before: pairWithC, lines: grow, takes: true},
		"only once":          {before: pairWithC + grown, lines: "a: lamp-pair --update", want: "jobs: []"},
		"no further machine": {before: pairWithC, lines: "a: lamp-pair --update webs=a,b", want: "commit"},
		"the owner has chosen": {
			before: pairWithC + "configure property voting-nodes=all", lines: grow, want: "commit",
		},
		"the owner fences c": {
			before: pairWithC + "configure node c attributes needs-fencing=true", lines: grow, want: "commit",
		},
		"a new farm takes over": {
			before: "c joins", lines: "a: " + newFarm + "after-crash=takeover",
			want: "If a machine is silent for 30s", takes: true,
		},
		"takeover with a witness": {
			before: "c joins; w joins; configure node w attributes witness=true",
			lines:  "a: " + newFarm + "after-crash=takeover", want: "works only with two voters",
		},
		"watchdogs": {
			before: "c joins", lines: "a: " + newFarm + "fencing=watchdog",
			want: "watchdog fencing needs those votes",
		},
		"watchdogs with a witness": {
			before: "c joins; w joins; configure node w attributes witness=true",
			lines:  "a: " + newFarm + "fencing=watchdog", takes: true,
		},
	} {
		s := story{world: newWorld(t), out: newTranscript()}
		for _, lines := range []string{tc.before, tc.lines} {
			s.out.Reset()
			for line := range strings.SplitSeq(strings.TrimSuffix(lines, "; "), "; ") {
				s.play(line)
			}
		}
		got := s.out.String()
		if !strings.Contains(got, tc.want) || strings.Contains(got, takesVotes) != tc.takes {
			t.Errorf("%s: want %q, and votes taken: %v; got:\n%s", name, tc.want, tc.takes, got)
		}
	}
}
