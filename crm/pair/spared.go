package pair

import (
	"strings"

	"systole/crm/effective"
	"systole/crm/harm"
	"systole/crm/lease"
	"systole/crm/model"
)

// This file says what a machine keeps when its daemon stalls or dies.

// Spares returns what the peer may not take from a machine, and what the end of that machine's held lease therefore leaves running.
func (r Reach) Spares(v *effective.View, node string) lease.Spared {
	var ids []string
	var keepsAddress, losesAddress, losesData bool
	for _, rsc := range v.Resources() {
		if rsc.Kind != model.Primitive {
			continue
		}
		address := harm.Of(rsc.Agent()) == harm.Address
		if r.Covers(v, rsc) {
			losesAddress = losesAddress || address
			losesData = losesData || harm.MayShareData(v, rsc)
			continue
		}
		ids = append(ids, rsc.ID)
		keepsAddress = keepsAddress || address
	}
	return lease.Spared{Resources: strings.Join(ids, " "), Addresses: keepsAddress && !losesAddress, Data: len(ids) > 0 && !losesData}
}
