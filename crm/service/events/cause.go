package events

import (
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/command"
)

// maxCauseChanges is how many changes the cause of a decision names. The event of the change has more.
const maxCauseChanges = 2

// publicValues are the only values that a cause has: a decision is also shown to people who may not read what was changed.
var publicValues = []string{"on", "off", "true", "false", "yes", "no", "started", "stopped", "promoted", "unpromoted"}

// Cause says who has changed what in the configuration, as the cause of a decision; "" if there are no words for it.
func Cause(before, after *cib.CIB) string {
	var did []string
	differences(before.Configuration(), after.Configuration(),
		func(value string) bool { return slices.Contains(publicValues, strings.ToLower(value)) },
		func(_ *object, what string) { did = append(did, what) })
	if did == nil {
		return ""
	}
	return author(before, after) + " " + strings.Join(abbreviate(maxCauseChanges, did), ", ")
}

// author is who has made the changes between two CIBs. The CIB names only the author of the last one.
func author(before, after *cib.CIB) string {
	root := after.Root()
	e := command.Entry{User: root.Get("update-user"), Client: root.Get("update-client"), Origin: root.Get("update-origin")}
	switch {
	case after.Version().Epoch > before.Version().Epoch+1:
		return "several commits"
	case !requestedByUser(e):
		return "the cluster itself"
	case e.User == "hacluster":
		return e.Client + " on " + e.Origin
	}
	return e.User
}
