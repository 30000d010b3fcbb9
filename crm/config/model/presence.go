package model

import (
	"strconv"
	"time"

	"systole/crm/config/cib"
)

// This file reads a node's membership. Systole records it in words; newer releases of Pacemaker record the time when it began.

// Presence is what the status section says about a node's membership.
type Presence struct {
	Member      bool
	MemberKnown bool // false if the status does not say; likewise OnlineKnown
	// Since is when the node became a member; zero if that is not recorded.
	Since time.Time
	// Online is true if the node's daemon is running and accepts actions.
	Online      bool
	OnlineKnown bool
	// Expected says that the node should be online.
	Expected bool
}

// ReadPresence reads a node_state element.
func ReadPresence(state *cib.Element) Presence {
	member := state.Get("in_ccm") // a boolean, or the time of joining
	daemon := state.Get("crmd")   // "online", "offline", or the time of coming online
	p := Presence{
		Online:      daemon == "online" || !parseUnixTime(daemon).IsZero(),
		OnlineKnown: daemon != "",
		Expected:    state.Get("expected") == "member",
	}
	p.Member, p.MemberKnown = cib.ParseBool(member)
	if !p.MemberKnown {
		p.Since = parseUnixTime(member)
		p.Member = !p.Since.IsZero()
		p.MemberKnown = p.Member
	}
	return p
}

// parseUnixTime parses Unix seconds. It returns the zero time for 0, and for a word such as "online".
func parseUnixTime(text string) time.Time {
	seconds, _ := strconv.ParseInt(text, 10, 64)
	if seconds <= 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}
