package command

import (
	"fmt"
	"strconv"

	"systole/crm/config/cib"
)

// This file stores the members of the DLM lockspaces (crm/service/lockspace) as one element in the CIB's status. Its
// entries must mean the same to every release.

const (
	lockspacesTag  = "lockspaces"
	lockspacesPath = "/cib/status/" + lockspacesTag
)

// Lockspaces returns the encoded lockspace membership; "" if controld has never started in this cluster.
func Lockspaces(c *cib.CIB) string {
	if e := c.Status().Child(lockspacesTag); e != nil {
		return e.Get("record")
	}
	return ""
}

// SetLockspaces returns the change that writes the encoded lockspace membership. Versions count from 1. The change is a
// compare-and-set: it fails unless the CIB has version-1.
func SetLockspaces(version int, text string) *Change {
	op := Op{Kind: cib.OpCreate, Section: "status", Data: cib.New(lockspacesTag, "version", strconv.Itoa(version), "record", text).String()}
	if version > 1 {
		op.Kind, op.Section, op.XPath = cib.OpReplace, "", fmt.Sprintf("%s[@version='%d']", lockspacesPath, version-1)
	}
	return &Change{Ops: []Op{op}}
}
