package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/control/pair"
	"systole/crm/node"
	"systole/crm/service/alerts"
	"systole/integration/atrest"
)

// This file has the site on which faults are chained (chain.go): its configuration, what really runs, and who gets its alerts.

// chainServices have the two shapes that "crm template vip" writes: an address in front of a clone, and a group.
var chainServices = []atrest.Service{
	{Resources: []string{"www"}, Cloned: true},
	{Resources: []string{"ip1", "www"}},
	{Resources: []string{"ip2", "app"}},
}

var recipientNames = []string{"chat", "pager"}

// chainCIB returns the configuration of the site.
func (c *cluster) chainCIB() *cib.CIB {
	var webhooks string
	for _, name := range recipientNames {
		webhooks += fmt.Sprintf(`<alert id="%[1]s" path="webhook"><recipient id="%[1]s-url" value="http://%[1]s.invalid/"/></alert>`, name)
	}
	app, addressMeta := disk, atrest.SingleMeta
	if c.takeover == pair.Addresses { // the templates write that only for a service without data
		app, addressMeta = server, "requires=quorum "+atrest.SingleMeta
	}
	return c.cibWith(primitive("ip1", address, "10.0.0.1", "5s", "requires=quorum "+atrest.SingleMeta)+serversClone("1s")+
		`<group id="site">`+primitive("ip2", address, "10.0.0.2", "5s", addressMeta)+
		primitive("app", app, "app", "1s", atrest.SingleMeta)+`</group>`, besideServers("ip1"), webhooks)
}

// cibWith returns a CIB with the cluster's nodes, options and fence device, and with the given XML in three of its sections.
func (c *cluster) cibWith(resources, constraints, alerts string) *cib.CIB {
	var nodes, fence string
	for i, n := range c.names() {
		nodes += fmt.Sprintf(`<node id="%d" uname="%s"/>`, i+1, n)
	}
	settings := fmt.Sprint("stonith-enabled=", c.fencing)
	for _, o := range c.mode.options() {
		settings += " " + o[0] + "=" + o[1]
	}
	if c.fencing {
		fence = c.deviceXML()
	}
	first, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration>` +
		`<crm_config>` + nvpairs("cluster_property_set", "o", settings) + `</crm_config><nodes>` + nodes + `</nodes>` +
		`<resources>` + fence + resources + `</resources><constraints>` + constraints + `</constraints>` +
		`<alerts>` + alerts + `</alerts></configuration><status/></cib>`))
	if err != nil {
		panic(err)
	}
	return first
}

// serversClone returns a web server that runs on all machines.
func serversClone(monitorEvery string) string {
	return `<clone id="servers">` + nvpairs("meta_attributes", "servers-meta", "interleave=true") +
		primitive("www", server, "www", monitorEvery, atrest.CloneMeta) + `</clone>`
}

// besideServers returns the constraints that tie an address to the [serversClone].
func besideServers(id string) string {
	return fmt.Sprintf(`<rsc_colocation id="%[1]s-with-servers" rsc="%[1]s" with-rsc="servers" score="INFINITY"/>`+
		`<rsc_order id="servers-before-%[1]s" first="servers" then="%[1]s" kind="Mandatory"/>`, id)
}

func primitive(id string, k kind, of, monitorEvery, meta string) string {
	return fmt.Sprintf(`<primitive id="%[1]s" class="ocf" provider="sim" type="%[2]s">%[3]s%[4]s<operations>`+
		`<op id="%[1]s-monitor" name="monitor" interval="%[5]s" timeout="20s"/></operations></primitive>`,
		id, k, nvpairs("meta_attributes", id+"-meta", meta), nvpairs("instance_attributes", id+"-params", param[k]+"="+of), monitorEvery)
}

// nvpairs turns settings such as "a=1 b=2" into a set.
func nvpairs(tag, id, settings string) string {
	set := cib.New(tag, "id", id)
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		set = set.Append(cib.New("nvpair", "id", id+"-"+name, "name", name, "value", value))
	}
	return string(set.AppendCompact(nil))
}

// running returns what really runs. An address that the kernel guard has silenced meanwhile counts as a new run.
func (w *world) running() atrest.Running {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := atrest.Running{}
	for t, on := range w.uses {
		for name, u := range on {
			m := w.machines[name]
			if !w.heard(t, m) {
				continue
			}
			run := fmt.Sprint("start ", u.number)
			if t.kind == address {
				run += fmt.Sprint(", fall ", m.falls)
			}
			all[u.instance(name)] = run
		}
	}
	return all
}

func (u use) instance(machine string) atrest.Instance {
	return atrest.Instance{Resource: strings.TrimSuffix(u.rsc, "@"+machine), Node: machine}
}

// crashInstance ends an instance behind the cluster's back. The caller holds the lock.
func (w *world) crashInstance(i atrest.Instance) {
	for _, on := range w.uses {
		if u, used := on[i.Node]; used && u.instance(i.Node) == i {
			w.trace.add(i.Node, "%s crashes", i.Resource)
			delete(on, i.Node)
		}
	}
}

// awaitDoom lets the last monitor before an instance's planned crash last until that crash, so that it is noticed at once.
func (w *world) awaitDoom(ctx context.Context, i atrest.Instance, interval time.Duration) {
	w.mu.Lock()
	at, doomed := w.doomed[i]
	w.mu.Unlock()
	if doomed && time.Until(at) <= 2*interval && wait(ctx, time.Until(at)) {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.doomed, i)
		w.crashInstance(i)
	}
}

// equip gives a daemon what the other simulations do without: alerts, and the files that remember them.
func (ch *chain) equip(m *machine, nc *node.Config) {
	nc.Events, nc.AlertLedger = &m.journal, &m.ledger
	nc.Alerts = func(ctx context.Context, call alerts.Call) error {
		if !wait(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
		ch.world.mu.Lock()
		unreachable := m.offside || !m.on
		ch.world.mu.Unlock()
		if unreachable {
			return errors.New("the network is unreachable")
		}
		p := call.Problem
		if call.Kind != alerts.Problem {
			return ch.recipients[call.Alert].Receive("", "", true) // it ends no problem, and fails like any other message
		}
		err := ch.recipients[call.Alert].Receive(p.ID(), p.Summary, p.Over())
		if err == nil {
			ch.trace.add(m.name, "%s is told %s: %s", call.Alert, p.ID(), p.Headline())
			ch.world.note("problems told")
		}
		return err
	}
}

// journal is the file with a machine's history of events.
type journal struct {
	mu     sync.Mutex
	events []api.HistoryEvent
}

func (j *journal) Load() ([]api.HistoryEvent, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.events), nil
}

func (j *journal) Append(more []api.HistoryEvent) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, more...)
	return nil
}

func (j *journal) Replace(all []api.HistoryEvent) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = slices.Clone(all)
	return nil
}
