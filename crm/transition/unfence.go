package transition

import (
	"strconv"
	"time"

	"systole/crm/cib"
)

// These node attributes record an unfencing. Without them, the next plan that starts or probes anything on the node unfences it again,
// and restarts what runs there.
const (
	AttrUnfenced      = "#node-unfenced"  // when, in Unix seconds
	AttrDigestsAll    = "#digests-all"    // with which parameters of the devices
	AttrDigestsSecure = "#digests-secure" // the same without their secrets
)

// Unfenced returns the attributes that a node gets when this action has unfenced it.
func (a *Action) Unfenced(at time.Time) []cib.Attr {
	attrs := []cib.Attr{{Name: AttrUnfenced, Value: strconv.FormatInt(at.Unix(), 10)}}
	if all := a.Meta("digests_all"); all != "" {
		attrs = append(attrs, cib.Attr{Name: AttrDigestsAll, Value: all}, cib.Attr{Name: AttrDigestsSecure, Value: a.Meta("digests_secure")})
	}
	return attrs
}
