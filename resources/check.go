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
	// Inert is a server that does nothing at all. The monitor of a cloned unit stores it in the attribute RESOURCE-silent.
	Inert Standing = "inert"
)

// IsBad reports whether a value is that of a server which does not pass its check.
func (s Standing) IsBad() bool { return s == Failing || s == Silent || s == Inert }

// The parameters that name a health check and its server, for [CheckAgent] and for the monitor of a systemd unit.
const (
	CheckParam        = "check"
	CheckAddressParam = "check_address"
)
