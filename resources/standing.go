package resources

// CheckAgent is the type of Systole's agent that checks a server which the cluster does not run.
const CheckAgent = "check"

// The parameters of [CheckAgent] that the cluster reads too.
const (
	CheckAttributeParam = "attribute"
	CheckPrimaryParam   = "primary"
)

// Standing is what [CheckAgent] stores in its node attribute. Location rules have these words, so they never change.
type Standing string

// The standings.
const (
	Passing Standing = "pass"
	Failing Standing = "fail"
	// Silent is a server that gives no answer at all. It may only be busy.
	Silent Standing = "silent"
)

// The parameters that give a check and its server, to that agent and to the monitor of a unit.
const (
	CheckParam        = "check"
	CheckAddressParam = "check_address"
)
