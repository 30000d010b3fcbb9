package lease

import "fmt"

// Policy is what a node does by itself when its lease (its permission to run resources) ends: the cluster option
// no-quorum-policy (Pacemaker Explained, "Cluster Options").
type Policy byte

// The policies. NoPolicy means "not known"; no node ever acts on it.
const (
	NoPolicy      Policy = iota
	PolicyStop           // stop all resources
	PolicySuicide        // reset the machine
	PolicyDemote         // demote the promoted resources, and stop the others
	PolicyFreeze         // keep the resources running
	PolicyIgnore         // go on as if nothing had happened
)

var policyNames = [...]string{"", "stop", "suicide", "demote", "freeze", "ignore"}

// String is the value as the CIB has it, "" for NoPolicy.
func (p Policy) String() string {
	if int(p) < len(policyNames) {
		return policyNames[p]
	}
	return fmt.Sprintf("policy(%d)", byte(p))
}

// ParsePolicy reads a value of no-quorum-policy; "fence" is the newer name of suicide.
func ParsePolicy(s string) (Policy, error) {
	if s == "fence" {
		return PolicySuicide, nil
	}
	for p, name := range policyNames {
		if p > 0 && s == name {
			return Policy(p), nil
		}
	}
	return NoPolicy, fmt.Errorf("no-quorum-policy %q is not valid: use stop, suicide, demote, freeze or ignore", s)
}

// StopsAll reports whether a node with this policy stops all its resources when its lease ends. Only then does waiting
// long enough prove that a lost node runs nothing.
func (p Policy) StopsAll() bool { return p == PolicyStop || p == PolicySuicide }

// KeepsAll reports whether a node with this policy goes on running everything when its lease ends, including its
// virtual IPs.
func (p Policy) KeepsAll() bool { return p == PolicyFreeze || p == PolicyIgnore }
