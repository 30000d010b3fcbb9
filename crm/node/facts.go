package node

import (
	"crypto/rand"
	"fmt"
	"maps"
	"strconv"
	"time"

	"systole/crm/cib"
	"systole/crm/controller"
	"systole/crm/transition"
	"systole/resources"
)

// This file has small functions with facts that several parts of the node need: ages of beats, digests.

// termUUID makes the UUID for a term of this node as DC. It is part of all transition keys.
func (n *Node) termUUID() string {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// BeatAges says how long ago this node heard each other one; it is empty while this node is not the DC.
func (n *Node) BeatAges() map[string]time.Duration { return n.heart.ages() }

func number(s string) int64 {
	n, _ := strconv.ParseInt(s, 10, 64)
	return n
}

// extra returns the attributes of an lrm_rsc_op that command.Result has no field for.
func extra(op resources.Op, m paramRules) map[string]string {
	out := digests(op, m)
	out["on_node"] = op.Node
	maps.Copy(out, controller.MigrationEnds(op))
	return out
}

// digest returns the op-digest. The scheduler uses it to notice changed parameters.
func digest(op resources.Op) string {
	var attrs []cib.Attr
	for k, v := range op.Params {
		attrs = append(attrs, cib.Attr{Name: k, Value: v})
	}
	for k, v := range op.Meta {
		attrs = append(attrs, cib.Attr{Name: "CRM_meta_" + k, Value: v})
	}
	return transition.Digest(attrs, op.Interval > 0)
}
