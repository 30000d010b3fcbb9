// Package farmtest gives tests the CIB of a small farm. It has the template's names, and only its constraints that
// place resources.
package farmtest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/planner"
)

// Roles lists machines, separated by spaces, from a, b and c. The first two are the pair.
type Roles struct {
	Webs, PHPs string
	// OnC has further attributes of c.
	OnC string
}

const machines = `<cib admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="a">
<configuration><crm_config/><nodes/><resources/><constraints/></configuration><status>
<node_state id="a" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="b" uname="b" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="c" uname="c" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>`

const configuration = `property stonith-enabled=false
primitive db ocf:systole:mysql
primitive php ocf:systole:php-fpm
primitive web ocf:systole:nginx
primitive vip ocf:systole:IPaddr2 params ip=192.0.2.10
group site db php web vip
location site-place site rule -inf: #uname ne b
primitive share-nfs ocf:systole:nfsserver
primitive share-ip ocf:systole:IPaddr2 params ip=169.254.1.1
group share share-nfs share-ip
colocation share-with-site inf: share site
primitive share-route ocf:systole:Route
clone share-routes share-route meta supplementary=true
location routes-place share-routes resource-discovery=exclusive rule 0: defined lamp-web or defined lamp-php
primitive farm-files ocf:systole:Filesystem
primitive farm-db ocf:systole:relay
group farm-client farm-files farm-db
clone farm farm-client meta supplementary=true
location farm-place farm resource-discovery=exclusive rule 0: defined lamp-web or defined lamp-php
colocation farm-apart-from-site -inf: farm site
primitive farm-gate ocf:systole:gate op monitor interval=5s
clone farm-gates farm-gate meta supplementary=true
colocation farm-gates-with-farm inf: farm-gates farm
primitive farm-php ocf:systole:php-fpm
clone farm-phps farm-php meta supplementary=true
location farm-phps-place farm-phps resource-discovery=exclusive rule 0: defined lamp-php
colocation farm-phps-with-farm inf: farm-phps farm
primitive farm-web ocf:systole:nginx
clone farm-webs farm-web meta supplementary=true
location farm-webs-place farm-webs resource-discovery=exclusive rule 0: defined lamp-web
colocation farm-webs-with-farm inf: farm-webs farm
primitive real ocf:systole:realserver
clone reals real meta supplementary=true
location reals-place reals resource-discovery=exclusive rule 0: defined lamp-web
`

// Settled returns the farm at rest, with b as its active machine.
func Settled(t *testing.T, roles Roles) *cib.CIB {
	t.Helper()
	text := configuration
	for _, node := range []string{"a", "b", "c"} {
		text += "node " + node + ": " + node + " attributes " + roles.attributes(node) + "\n"
	}
	doc, err := cib.ParseCIB([]byte(machines))
	if err != nil {
		t.Fatal(err)
	}
	draft := clitext.NewDraft(doc.Configuration())
	if err := draft.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	root := doc.Root().WithChildren(draft.Configuration(), doc.Root().Child("status"))
	rounds := planner.Settle(root, time.Unix(1e9, 0), 10)
	if doc, err = cib.FromRoot(rounds[len(rounds)-1].CIB); err != nil {
		t.Fatal(err)
	}
	return doc
}

func (r Roles) attributes(node string) string {
	text := "lamp-pair=prepared lamp-share=prepared"
	if node == "c" {
		text = "needs-fencing=false " + r.OnC
	}
	if slices.Contains(strings.Fields(r.Webs), node) {
		text += " lamp-web=prepared"
	}
	if slices.Contains(strings.Fields(r.PHPs), node) {
		text += " lamp-php=prepared"
	}
	return text
}
