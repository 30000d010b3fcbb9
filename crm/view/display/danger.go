package display

import (
	"time"

	"systole/crm/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/status"
)

// Danger returns a warning about the services whose data no fencing protects, with the remedy, or "" if there are none.
func Danger(conf *cib.Element, now time.Time) string {
	u := risk.Look(conf, now)
	if len(u.Data) > 0 {
		u.Data = ServiceNames(conf, u.Data, now)
	}
	return u.Sentence()
}

// ServiceNames returns the names of the services that the resources ids belong to.
func ServiceNames(conf *cib.Element, ids []string, now time.Time) []string {
	return catalog.NewIndex(status.Unpack(cib.New("cib").Append(conf), now)).NamesOf(ids)
}
