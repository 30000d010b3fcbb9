package transition

import (
	"strconv"
	"time"

	"systole/crm/config/cib"
)

// These node attributes record an unfencing, which restores a node's access to shared storage after fencing. Without them, the
// next plan would unfence the node again, and restart the resources that require unfencing.
const (
	AttrUnfenced      = "#node-unfenced"  // when, in Unix seconds
	AttrDigestsAll    = "#digests-all"    // hashes of the fence devices' parameters at that time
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
