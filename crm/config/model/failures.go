package model

import "strings"

// This file reads and writes the names of the node attributes that record failures.

const (
	countPrefix = "fail-count-"
	timePrefix  = "last-failure-"
)

// FailureAttr is the name of such an attribute: fail-count-RESOURCE#OPERATION or last-failure-RESOURCE#OPERATION.
type FailureAttr struct {
	Resource string
	// Operation has the interval in milliseconds, as in "monitor_10000". It is empty in the form of Pacemaker before 1.1.17,
	// which stands for all operations.
	Operation string
	// Count says that the value is the number of failures. Otherwise it is the time of the last one, in Unix seconds.
	Count bool
}

// ParseFailureAttr parses such a name, and returns false for any other attribute. Applying the replicated log depends on
// it, so all releases must parse a name in the same way.
func ParseFailureAttr(name string) (FailureAttr, bool) {
	var a FailureAttr
	switch {
	case strings.HasPrefix(name, countPrefix):
		a = FailureAttr{Resource: name[len(countPrefix):], Count: true}
	case strings.HasPrefix(name, timePrefix):
		a = FailureAttr{Resource: name[len(timePrefix):]}
	default:
		return a, false
	}
	if i := strings.LastIndexByte(a.Resource, '#'); i >= 0 {
		a.Operation = a.Resource[i+1:]
		a.Resource = a.Resource[:i]
	}
	return a, true
}

// IsFailureAttr reports whether a node attribute records failures.
func IsFailureAttr(name string) bool {
	_, ok := ParseFailureAttr(name)
	return ok
}

// String returns the attribute's name.
func (a FailureAttr) String() string {
	prefix := timePrefix
	if a.Count {
		prefix = countPrefix
	}
	if a.Operation == "" {
		return prefix + a.Resource
	}
	return prefix + a.Resource + "#" + a.Operation
}

// AttrResource returns the resource that a node attribute is about, if it records failures or a promotion score; otherwise "".
func AttrResource(name string) string {
	if resource, ok := strings.CutPrefix(name, "master-"); ok {
		return resource
	}
	a, _ := ParseFailureAttr(name)
	return a.Resource
}

// AttrRecoveredAt is an XML attribute of a demote's history entry (lrm_rsc_op). That entry overwrites the previous one. If the
// previous operation had recovered the resource from a failure, this attribute keeps its call id.
const AttrRecoveredAt = "recovered-at-call"
