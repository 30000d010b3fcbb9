package command

import (
	"fmt"
	"strconv"

	"systole/crm/cib"
)

// This file stores the members of the DLM lockspaces (crm/service/lockspace) as one element in the CIB's status. Its
// entries must mean the same to every release.

const (
	lockspacesTag  = "lockspaces"
	lockspacesPath = "/cib/status/" + lockspacesTag
)

// Lockspaces returns the text of the record; "" if controld has never started in this cluster.
func Lockspaces(c *cib.CIB) string {
	if e := c.Status().Child(lockspacesTag); e != nil {
		return e.Get("record")
	}
	return ""
}

// SetLockspaces returns the change that writes a version of the record, counted from 1. It fails unless the CIB has the
// version before.
func SetLockspaces(version int, text string) *Change {
	op := Op{Kind: cib.OpCreate, Section: "status", Data: cib.New(lockspacesTag, "version", strconv.Itoa(version), "record", text).String()}
	if version > 1 {
		op.Kind, op.Section, op.XPath = cib.OpReplace, "", fmt.Sprintf("%s[@version='%d']", lockspacesPath, version-1)
	}
	return &Change{Ops: []Op{op}}
}
