package placement

import (
	"systole/crm/config/effective"
	"systole/crm/planning/status"
)

// This file has the reasons for scores and refusals as values, so that no caller has to read their text.

// Reason is the source of a score or of a ban.
type Reason struct {
	Kind ReasonKind
	// ID names the constraint or the ticket, for the kinds that have one.
	ID string
	// Text is for people.
	Text string
}

// ReasonKind classifies a Reason for programs.
type ReasonKind uint8

const (
	OtherReason ReasonKind = iota
	ByLocation
	ByColocation
	ByDependent // the preference of a colocation's dependent
	ByStickiness
	ByPromotionScore
	ByTargetRole
	NodeOffline
	NodeUnavailable // lost, unclean, shutting down, in standby or in maintenance, or a bundle's container
	NodeRemote
	NotOptedIn
	ExclusiveElsewhere
	NoCapacity
	NoRoomForInstance
	NoInstanceLeft
	TicketMissing
	TicketStandby
	FailedOnce // a start or a stop
	FailedTooOften
	FailurePolicy // an exit status or on-fail
)

func reason(kind ReasonKind, text string) Reason { return Reason{Kind: kind, Text: text} }

func byConstraint(kind ReasonKind, id string) Reason { return Reason{Kind: kind, ID: id, Text: id} }

var originKinds = [...]ReasonKind{
	status.NoFailure: OtherReason, status.FailedOperation: FailurePolicy, status.PermanentError: FailurePolicy, status.FailedStop: FailedOnce,
}

func byHistory(w status.Want) Reason { return reason(originKinds[w.Origin], w.Reason) }

// mustStop returns the reason why the status has set a resource's next role to Stopped.
func mustStop(r *status.Resource) Reason {
	switch {
	case effective.TargetRole(r.Meta) == status.RoleStopped:
		return reason(ByTargetRole, r.NextRoleReason)
	case r.RemoteConnection && !r.Failed: // its node shuts down
		return reason(OtherReason, r.NextRoleReason)
	}
	return reason(FailurePolicy, r.NextRoleReason)
}
