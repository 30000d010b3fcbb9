package resources

// CheckAgent is the type of Systole's agent that checks a server which the cluster does not run.
const CheckAgent = "check"

// The parameters of [CheckAgent] that the cluster reads too.
const (
	CheckAttributeParam = "attribute"
	CheckPrimaryParam   = "primary"
)

// Standing is the check result that [CheckAgent] stores in its node attribute. Location rules use the values, so they
// never change.
type Standing string

// The results of a check.
const (
	Passing Standing = "pass"
	Failing Standing = "fail"
	// Silent is a server that gives no answer at all. It may only be busy.
	Silent Standing = "silent"
)

// The parameters that name a health check and its server, for [CheckAgent] and for the monitor of a systemd unit.
const (
	CheckParam        = "check"
	CheckAddressParam = "check_address"
)
