package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/store"
	"systole/crm/service/cluster"
)

// A machine that joins a cluster with fencing is not fenced while its daemon starts. One that never
// comes is, since it may run something unseen.
func TestNewcomerIsNotFenced(t *testing.T) {
	for _, comes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, 3, 1)
			c.until("settled", c.settled)
			time.Sleep(time.Minute) // the DC no longer waits for those who have not come yet
			dc := c.dc()
			if err := dc.host.putInCIB(t.Context(), cluster.Entrant{Name: "d"}); err != nil {
				t.Fatal(err)
			}
			if comes {
				time.Sleep(2 * time.Second) // a slow disk
				d := &testNode{c: c, name: "d", disk: store.NewMemory()}
				c.nodes["d"] = d
				d.start(nil)
				if err := dc.Store().AddNonvoter(t.Context(), d.Store().ID(), d.addr()); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
			if fenced := c.world.count("fence d") > 0; fenced == comes {
				t.Errorf("a node that comes (%v) was fenced: %v", comes, fenced)
			}
			reported := strings.Join(c.dc().story(t), "\n")
			if says := strings.Count(reported, "d is fenced") + strings.Count(reported, "d was fenced"); says != map[bool]int{true: 0, false: 1}[comes] {
				t.Errorf("a node that comes (%v): fencing is mentioned %d times\n%s", comes, says, reported)
			}
		})
	}
}
