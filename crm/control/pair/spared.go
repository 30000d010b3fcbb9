package pair

import (
	"strings"

	"systole/crm/control/risk"
	"systole/crm/effective"
	"systole/crm/lease"
	"systole/crm/model"
	"systole/resources"
)

// This file says what a machine keeps when its daemon stalls or dies.

// Taker is the peer, as far as it may take resources without proof.
type Taker struct {
	Name  string
	Reach Reach
	// Legacy says that it runs release 1.0.0, which takes resources whatever depends on them.
	Legacy bool
}

// Spared returns what the end of the held lease spares: all that an isolated machine would keep too.
func (t Taker) Spared(v *effective.View) lease.Spared {
	ceded := readDependencies(v).ceded(t.Reach, t.Name)
	var kept []string
	var keepsAddress, losesAddress, losesData bool
	for _, r := range v.Resources() {
		if r.Kind != model.Primitive || r.Agent().Class == resources.ClassStonith {
			continue
		}
		address := risk.Of(r.Agent()) == risk.Address
		if ceded[r.ID] || (t.Legacy && t.Reach.Covers(v, r)) {
			losesAddress = losesAddress || address
			losesData = losesData || risk.MayShareData(v, r)
			continue
		}
		kept = append(kept, r.ID)
		keepsAddress = keepsAddress || address
	}
	return lease.Spared{Resources: strings.Join(kept, " "), Addresses: keepsAddress && !losesAddress, Data: len(kept) > 0 && !losesData}
}

// InterimSpared returns what is spared after a change, until [Taker.Spared] has answered again. An outdated answer must not let data run twice.
func (t Taker) InterimSpared(outdated lease.Spared) lease.Spared {
	if t.Reach == Everything {
		return lease.Spared{}
	}
	return outdated
}
