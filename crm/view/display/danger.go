package display

import (
	"time"

	"systole/crm/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/status"
)

// This file names services in the notices about data that nothing fences, and about lost nodes.

// Danger says which services of a configuration have such data, and the remedy; "" if none has.
func Danger(conf *cib.Element, now time.Time) string {
	u := risk.Look(conf, now)
	if len(u.Data) > 0 {
		u.Data = ServiceNames(conf, u.Data, now)
	}
	return u.Sentence()
}

// ServiceNames returns the names of the services that have some resources of a configuration.
func ServiceNames(conf *cib.Element, ids []string, now time.Time) []string {
	return catalog.NewIndex(status.Unpack(cib.New("cib").Append(conf), now)).NamesOf(ids)
}
