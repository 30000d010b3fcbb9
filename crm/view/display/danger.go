package display

import (
	"time"

	"systole/crm/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/status"
)

// This file words the notice about data that nothing fences.

// Danger says which services of a configuration have such data, and the remedy; "" if none has.
func Danger(conf *cib.Element, now time.Time) string {
	u := risk.Look(conf, now)
	if len(u.Data) > 0 {
		u.Data = catalog.NewIndex(status.Unpack(cib.New("cib").Append(conf), now)).NamesOf(u.Data)
	}
	return u.Sentence()
}
