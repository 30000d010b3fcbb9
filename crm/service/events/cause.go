package events

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// maxCauseChanges is how many changes [Cause] names. The event of the change itself names more.
const maxCauseChanges = 2

// publicValues are the only values that a cause may quote, because a cause is also shown to users who may not read the object.
var publicValues = []string{"on", "off", "true", "false", "yes", "no", "started", "stopped", "promoted", "unpromoted"}

// Cause describes a configuration change as the cause of a scheduler decision, such as "alice stopped web". It may return "".
func Cause(before, after *cib.CIB) string {
	var phrases []string
	differences(before.Configuration(), after.Configuration(),
		func(value string) bool { return slices.Contains(publicValues, strings.ToLower(value)) },
		func(_ *object, what string) { phrases = append(phrases, what) })
	if phrases == nil {
		return ""
	}
	return author(before, after) + " " + strings.Join(abbreviate(maxCauseChanges, phrases), ", ")
}

// author returns who has made the changes between two CIBs. The CIB records only the author of the last commit.
func author(before, after *cib.CIB) string {
	root := after.Root()
	e := command.Entry{User: root.Get("update-user"), Client: root.Get("update-client"), Origin: root.Get("update-origin")}
	switch {
	case after.Version().Epoch > before.Version().Epoch+1:
		return "several commits"
	case !requestedByUser(e): // there is no user to name
		return "the cluster itself"
	case e.User == "hacluster": // the cluster's own account, so the client program says more than the user
		return e.Client + " on " + e.Origin
	}
	return e.User
}
