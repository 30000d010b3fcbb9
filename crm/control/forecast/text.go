package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/pair"
	"systole/resources/plaintext"
)

// This file formats forecasts for users: the reason, the remedy and the summary line.

// wording has the texts for a reason. SUBJECT and NODE stand for the fields of the cause, COMMAND for the command.
type wording struct{ clause, remedy, command string }

const pairChoices = "configure a fence device and set stonith-enabled=true, or set two-node-takeover"

var wordings = map[Reason]wording{
	SingleNode:  {clause: "there is no other node to run services"},
	Confined:    {clause: "constraints keep SUBJECT off the other nodes"},
	Unmanaged:   {"SUBJECT is unmanaged or in maintenance", "COMMAND shows why.", "crm explain SUBJECT"},
	Unconfirmed: {clause: "the pair has no fencing"},
	NoQuorum:    {"the remaining nodes would have no quorum", "Bring back or add a voting node; COMMAND lists them.", "crm cluster status"},
	Policy: {"no-quorum-policy=SUBJECT lets a lost node keep running, and there is no fencing",
		"Run COMMAND, or configure fencing.", "crm configure property no-quorum-policy=stop"},
	NoTakeover: {"no-quorum-policy=ignore does not make one of two nodes take over",
		"Run COMMAND. For automatic failover, also " + pairChoices + ".", "crm configure property no-quorum-policy=stop"},
	UnknownService: {clause: "two-node-takeover=addresses does not move SUBJECT, which may hold shared data",
		remedy:  "If SUBJECT holds none, run COMMAND. Otherwise, " + pairChoices + " to fenced for manual failover.",
		command: "crm resource meta SUBJECT set shared-data false"},
	NoDevice: {"no fence device can switch off NODE",
		"Add a device that another node may run, and name its targets in pcmk_host_list; COMMAND lists the devices.", "stonith_admin --list-registered"},
	Outdated: {"DRBD has marked the disk on NODE as outdated",
		"DRBD deletes the constraint SUBJECT after the resync. Delete it yourself only if COMMAND shows both disks as UpToDate.", "drbdadm status"},
	DeviceFailed:  {"the fence device SUBJECT has failed", "Fix the cause, then run COMMAND.", "crm resource cleanup SUBJECT"},
	DeviceWrong:   {"the fence device SUBJECT reports that NODE is off, although it is running", "Point the device at the right machine or host, then run COMMAND.", "crm health --check"},
	Joining:       {"a node is still joining", "If this lasts, check COMMAND.", "crm cluster status"},
	Offline:       {clause: "NODE is offline", remedy: "Bring NODE back."},
	Standby:       {"NODE is in standby", "Run COMMAND when the node is ready.", "crm node online NODE"},
	Maintenance:   {"NODE is in maintenance", "Run COMMAND when the node is ready.", "crm node ready NODE"},
	Banned:        {"the constraint SUBJECT leaves no other node", "Review it with COMMAND, and delete it if it is no longer needed.", "crm configure show SUBJECT"},
	Attribute:     {"a rule about a node attribute keeps SUBJECT off NODE", "COMMAND shows the rule.", "crm explain SUBJECT"},
	Failed:        {"SUBJECT has failed on NODE", "Fix the cause, then run COMMAND.", "crm resource cleanup SUBJECT"},
	NotPromotable: {"SUBJECT cannot be promoted on NODE", "Check the replica on NODE; COMMAND shows the promotion scores.", "crm explain SUBJECT"},
	NoPlace:       {"no other node could run SUBJECT", "Check its constraints and the capacity of the nodes with COMMAND.", "crm explain SUBJECT"},
	NotReady:      {clause: "SUBJECT fails its check on NODE"},
	Held:          {clause: "NODE cannot release SUBJECT"},
	LeftBehind:    {clause: "some data of SUBJECT would stay behind"},
	FilesDiffer:   {clause: "the files of SUBJECT may differ"},
	Degraded:      {clause: "SUBJECT is degraded"},
	TieBreaker:    {clause: "NODE has no usable tie-breaker"},
	Retried:       {clause: "SUBJECT has failed on NODE"},
	DrillFailed:   {clause: "the last drill failed"},
	NodeFault:     {clause: "NODE is not working properly"},
	Unchecked:     {clause: "a standby check did not finish"},
	TooLarge:      {clause: `at this size, use "crm analyze failures"`},

	DeviceUntested: {clause: `SUBJECT has never fenced; try "crm cluster drill --fence"`},
	PagesUnchecked: {clause: "some sites cannot be requested on NODE"},
	FollowsPrimary: {clause: "goes wherever its check passes"},
}

const whenDone = "Run COMMAND when the work is done."

// settingWordings take the place of the wording of [Unmanaged].
var settingWordings = map[Setting]wording{
	MetaMaintenance: {"SUBJECT is in maintenance", whenDone, "crm resource maintenance SUBJECT off"},
	MetaIsManaged:   {"SUBJECT is unmanaged", whenDone, "crm resource manage SUBJECT"},
	DefaultMaintenance: {"resources are in maintenance by default", whenDone,
		"crm configure rsc_defaults SUBJECT: maintenance=false"},
	DefaultIsManaged: {"resources are unmanaged by default", whenDone,
		"crm configure rsc_defaults SUBJECT: is-managed=true"},
	IsManagedDefault: {"resources are unmanaged by default", whenDone, "crm configure rsc_defaults is-managed=true"},
	MaintenanceMode:  {"the cluster is in maintenance", whenDone, "crm configure property maintenance-mode=false"},
}

func (c Cause) wording() wording { return cmp.Or(settingWordings[c.Setting], wordings[c.Reason]) }

func (c Cause) fill(text string) string {
	return strings.NewReplacer("SUBJECT", c.Subject, "NODE", cmp.Or(c.Node, "a failed node")).Replace(text)
}

// String describes the cause as a clause: "b is in standby".
func (c Cause) String() string {
	if c.Reason == Unconfirmed && c.Subject != "" {
		c.Reason = UnknownService
	}
	return c.fill(cmp.Or(c.wording().clause, string(c.Reason))) // a later release may have more reasons
}

// Command returns the command that the remedy recommends; "" if there is none.
func (c Cause) Command() string { return c.fill(c.wording().command) }

// Remedy says in sentences what to do for a service that is blocked.
func (c Cause) Remedy() string {
	w := c.wording()
	return c.fill(strings.Replace(w.remedy, "COMMAND", `"`+w.command+`"`, 1))
}

var verdictWords = map[Verdict]string{
	Ready: "ready", Untested: "untested", AtRisk: "at risk", Manual: "manual", Follows: "follows the primary", Stays: "none",
	Blocked: "not possible", Unknown: "not checked",
}

// Outlook describes the forecast in a few words: "ready, to b (begins within 6 s)".
func (s Service) Outlook() string {
	switch s.Verdict {
	case Ready:
		return "ready" + toNode(s.To) + within(s.Wait())
	case Untested:
		return fmt.Sprintf("untested%s (%v)", toNode(s.To), s.Cause)
	case Manual:
		return fmt.Sprintf(`manual%s after "stonith_admin --confirm %s" (%v)`, toNode(s.To), s.Node, s.Cause)
	}
	return fmt.Sprintf("%s (%v)", verdictWords[s.Verdict], s.briefCause())
}

// toNode names the target of a failover. It is unknown if the cluster is too large to simulate.
func toNode(node string) string {
	if node == "" {
		return ""
	}
	return ", to " + node
}

// briefCause returns the cause, in which a risk names the whole service instead of one of its resources.
func (s Service) briefCause() Cause {
	cause := s.Cause
	if s.Verdict == AtRisk && slices.Contains(s.Resources, cause.Subject) {
		cause.Subject = s.Whole()
	}
	return cause
}

// within formats a wait, rounded up to whole seconds; "" for none.
func within(wait time.Duration) string {
	if wait == 0 {
		return ""
	}
	return " (begins within " + problem.Length(pair.WholeSeconds(wait)) + ")"
}

// Some lists the first few names.
func Some(names []string) string {
	const shown = 5
	return plaintext.Some(names, shown)
}

var worstFirst = []Verdict{Blocked, AtRisk, Manual, Stays, Unknown, Untested, Follows, Ready}

// Compare puts the worse verdict first.
func Compare(a, b Service) int {
	return slices.Index(worstFirst, a.Verdict) - slices.Index(worstFirst, b.Verdict)
}

// Summary describes all services in one line, the worst verdict first; "" if no service runs.
func (f Forecast) Summary() string {
	f.Services = Wholes(f.Services)
	var parts []string
	for _, verdict := range worstFirst {
		services := f.With(verdict)
		if len(services) == 0 {
			continue
		}
		text := verdictWords[verdict]
		switch {
		case len(services) == len(f.Services):
		case len(services) == 1:
			text += " for " + services[0].Whole()
		default:
			text += fmt.Sprintf(" for %d services", len(services))
		}
		if len(parts) == 0 {
			text += detail(services)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// detail describes what services with the same verdict have in common.
func detail(services []Service) string {
	slowest := slices.MaxFunc(services, func(a, b Service) int { return cmp.Compare(a.WaitMS, b.WaitMS) })
	switch {
	case len(ByCause(services)) > 1:
		return ` (see "crm health")`
	case slowest.Verdict != Ready:
		return fmt.Sprintf(" (%v)", slowest.briefCause())
	case slices.ContainsFunc(services, func(s Service) bool { return s.To != slowest.To }):
		return within(slowest.Wait())
	}
	return toNode(slowest.To) + within(slowest.Wait())
}
