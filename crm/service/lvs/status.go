package lvs

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/view/display"
)

// StatusText formats a director's status for crm lvs status. Output of checks and agents is folded into one line.
func StatusText(st control.Status, now time.Time) string {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(display.OneLine(fmt.Sprintf(format, args...)) + "\n") }
	line("%s: %s, process %d, started %s", st.Resource, st.Role, st.PID, age(st.Since, now))
	if st.Problem != "" {
		line("  problem: %s", st.Problem)
	}
	if st.Feed != "" {
		line("  cluster: %s", st.Feed)
	}
	for _, d := range st.Daemons {
		line("  sync daemon: %s on %s, id %d", d.State, d.Interface, d.ID)
	}
	for _, v := range st.Services {
		quorum, more := "has quorum", ""
		if !v.Quorum {
			quorum = "has no quorum"
		}
		if v.Sorry != "" {
			more = ", requests go to the sorry server " + v.Sorry
		}
		if v.Panic {
			more += ", health checks are ignored because too many servers are down"
		}
		line("  %s %s: %s (total weight %d, required %d)%s", v.Service, v.Scheduler, quorum, v.Alive, v.Needed, more)
		if n := v.FullNAT; n != nil {
			line("    fullnat by %s, from %s", n.Backend, cmp.Or(strings.Trim(fmt.Sprint(n.Local), "[]"), "the address of the outgoing device"))
		}
		for _, s := range v.Servers {
			line("    %s", serverText(s, now))
		}
	}
	for _, e := range st.Events {
		line("  %s %s", e.Time.UTC().Format(time.DateTime), e.Text)
	}
	return b.String()
}

func serverText(s director.Server, now time.Time) string {
	text := s.Server
	if s.Node != "" {
		text += " (" + s.Node + ")"
	}
	text += fmt.Sprintf(" %s: %s, weight %d of %d, %d connections", s.Forward, s.State, s.Weight, s.Configured, s.Active)
	if s.Drained != "" {
		text += ", drained by the " + s.Drained
	}
	if !s.InTable {
		text += ", not in the table"
	}
	if s.Reason != "" {
		text += ": " + s.Reason
	}
	if !s.Since.IsZero() {
		text += ", " + age(s.Since, now)
	}
	return text
}

func age(t, now time.Time) string {
	return now.Sub(t).Round(time.Second).String() + " ago"
}
