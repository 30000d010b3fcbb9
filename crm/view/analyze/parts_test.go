package analyze

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/control/planner"

	"github.com/google/go-cmp/cmp"
)

// Parts say what the whole cluster says, in cases that random clusters seldom have.
func TestRareTies(t *testing.T) {
	cpus := func(each ...int) (text string) {
		for i, n := range each {
			text += fmt.Sprintf("node %d: %c utilization cpu=%d;", i+1, 'a'+i, n)
		}
		return text + "property placement-strategy=utilization;"
	}
	spell := strings.NewReplacer(";", "\n", "\t", "", "FREE", "ocf:systole:Dummy", "CPU", "ocf:systole:Dummy utilization cpu=1")
	for what, text := range map[string]string{
		"its favourite is full, and it stays": cpus(2, 2, 1, 0) + `primitive x CPU meta priority=1;location xc x 20: c;location xa x 10: a
			primitive r CPU;location rd r 20: d;location ra r 10: a;location rb r 10: b`,
		"what a guest needs loses its room": cpus(1, 1, 0, 0) + `primitive big CPU meta priority=1;primitive disk CPU;location db disk 10: b
			primitive vm FREE meta remote-node=guest;location vc vm 10: c;order o disk vm;primitive web FREE;location wg web 10: guest`,
		"a circle reads which nodes were full": cpus(1, 1, 0, 0) + `primitive x FREE meta priority=1;location xa x 1000: a;location xc x 10: c
			primitive y CPU;colocation xy 1: x y;colocation yx 500: y x`,
		"names of nodes decide who goes first": cpus(0, 0, 4, 2) + `location all /./ 5: c;primitive p1 CPU;primitive q1 CPU;primitive p2 CPU;primitive q2 CPU
			location k1 p1 10: a;location l1 q1 10: b;order o1 Optional: p1 q1;location k2 p2 10: b;location l2 q2 10: a;order o2 Optional: p2 q2`,
		"the cluster never comes to rest": `primitive first FREE;primitive far ocf:pacemaker:remote;order loop first far
			primitive vm FREE meta remote-node=guest;primitive web FREE;location wa web 20: a;location wg web 10: guest
			primitive x FREE;primitive y FREE;primitive z FREE`,
	} {
		t.Run(what, func(t *testing.T) {
			nodes, text := []string{"a", "b", "c", "d"}, spell.Replace(text)
			// A first start without utilization writes all histories in the same order, as a real cluster has them.
			started := planner.Settle(cluster(t, nodes, strings.ReplaceAll(text, "=utilization", "=default")), now, 1)[0].CIB
			root := started.WithChildren(cluster(t, nodes, text).Child("configuration"), started.Child("status"))
			s, got := study(t, root, Options{Depth: 2, KeepQuorum: true})
			s.parts = nil
			if diff := cmp.Diff(everything(t, s), got); diff != "" {
				t.Errorf("parts say otherwise (-whole +parts):\n%s", diff)
			}
		})
	}
}
