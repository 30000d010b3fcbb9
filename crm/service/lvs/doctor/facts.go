// Package doctor implements crm lvs doctor. [Collect] gathers the network facts of one node, [Diagnose] compares them
// with what the directors' IPVS tables require, and [Examine] drives both. Each fault is reported with its remedy.
//
// The expected setup comes from the kernel's tables, so the cluster need not have made them. The directors' processes
// are asked only about health checks and FULLNAT. Nothing is changed anywhere.
package doctor

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/agents/realserver/survey"
	"systole/agents/support/client"
	"systole/agents/support/footprint"
	"systole/crm/service/lvs/directorstate"
)

// Questions lists the lookups and tests that a node is to run.
type Questions struct {
	survey.Questions
	// Connect are the virtual services to which the node makes test connections.
	Connect []Trial `json:"connect,omitempty"`
	// Trace is the third round of [Examine].
	Trace *TraceRequest `json:"follow,omitempty"`
}

// Trial requests a number of test connections to a TCP service.
type Trial struct {
	To    netip.AddrPort `json:"to"`
	Times int            `json:"times"`
}

// Facts are one node's network setup, IPVS table and test results.
type Facts struct {
	Node  string `json:"node"`
	Error string `json:"error,omitempty"` // why facts are missing
	survey.Facts
	Services []Service     `json:"services,omitempty"` // of its IPVS table
	Trials   []TrialResult `json:"tried,omitempty"`
	Sync     *table.Daemon `json:"sync,omitempty"` // its IPVS sync daemon, if any
	Traced   *TraceResult  `json:"followed,omitempty"`
	// Limited is true if the node's firewall limits the rate of connections to some port, as "ufw limit" does.
	Limited bool `json:"limited,omitempty"`
}

// Service is a virtual service of a table.
type Service struct {
	Service string         `json:"service"` // as messages name it
	Addr    netip.AddrPort `json:"addr,omitzero"`
	TCP     bool           `json:"tcp,omitempty"`
	Servers []RealServer   `json:"servers"`
	FullNAT *FullNAT       `json:"fullnat,omitempty"`
	// Down are the real servers that fail their checks, each with the reason.
	Down []string `json:"down,omitempty"`
}

type RealServer struct {
	Addr    netip.AddrPort   `json:"addr"`
	Forward table.Forward    `json:"forward"`
	Tunnel  table.TunnelType `json:"tunnel,omitempty"`
	Weight  int              `json:"weight"`
}

// TrialResult counts the failed connections of a [Trial].
type TrialResult struct {
	To     netip.AddrPort `json:"to"`
	Times  int            `json:"times"`
	Failed int            `json:"failed"`
	Error  string         `json:"error,omitempty"` // the last one
	// Client is the source address of an additional test connection, which consists only of a raw SYN and FIN. The directors
	// later look it up in their connection tables, to see whether both packets have arrived.
	Client netip.AddrPort `json:"client,omitzero"`
}

// Collect gathers the facts of this node. A failure is recorded in Facts.Error, and the rest is still collected.
func Collect(ctx context.Context, node string, q Questions) Facts {
	f := Facts{Node: node, Limited: footprint.CountsConnections()}
	var err error
	if f.Facts, err = survey.Look(ctx, q.Questions); err != nil {
		f.Error = err.Error()
	}
	if f.Modules["ip_vs"] == "loaded" { // otherwise, querying IPVS would load the module as a side effect
		if f.Services, err = services(); err != nil {
			f.Error = err.Error()
		}
		if daemons, err := connsync.Daemons(); err != nil {
			f.Error = err.Error()
		} else if len(daemons) > 0 {
			f.Sync = &daemons[0]
		}
		if q.Trace != nil {
			if err := f.trace(ctx, *q.Trace); err != nil {
				f.Error = err.Error()
			}
		}
		running := directorstate.QueryLocal(ctx, control.DefaultDir).Directors
		f.addDown(running)
		if err := f.collectFullNAT(running); err != nil {
			f.Error = err.Error()
		}
	}
	for _, t := range q.Connect {
		if len(f.devicesWith(t.To.Addr())) > 0 {
			t.Times = 0 // a connection to a local address would not cross the network
		}
		f.Trials = append(f.Trials, runTrial(ctx, t))
	}
	return f
}

// addDown adds the results of the directors' checks, which the kernel's table does not have.
func (f *Facts) addDown(running []control.Status) {
	for _, st := range running {
		for _, v := range st.Services {
			i := slices.IndexFunc(f.Services, func(s Service) bool { return s.Service == v.Service })
			for _, r := range v.Servers {
				if i >= 0 && r.State == director.StateDown && r.Drained == "" && r.Configured > 0 {
					f.Services[i].Down = append(f.Services[i].Down, r.Server+" ("+r.Reason+")")
				}
			}
		}
	}
}

func services() ([]Service, error) {
	h, err := kernel.Open()
	if err != nil {
		return nil, err
	}
	defer h.Close()
	entries, err := h.Services()
	if err != nil {
		return nil, err
	}
	var all []Service
	for _, e := range entries {
		s := Service{Service: e.Key.String(), Addr: e.Addr, TCP: e.Protocol == table.TCP}
		for _, r := range e.Servers {
			s.Servers = append(s.Servers, RealServer{r.Addr, r.Forward, r.Tunnel.Type, r.Weight})
		}
		all = append(all, s)
	}
	return all, nil
}

// maxConnections limits the test connections to one service.
const maxConnections = 16

// runTrial makes the test connections concurrently. They complete no handshake, so no server logs them.
func runTrial(ctx context.Context, t Trial) TrialResult {
	r := TrialResult{To: t.To, Times: min(t.Times, maxConnections)}
	r.Client, _ = client.OpenAndClose(t.To) // fails on the active director, and in another subnet
	var mu sync.Mutex
	var wait sync.WaitGroup
	for range r.Times {
		wait.Go(func() {
			err := client.TouchForwarded(ctx, t.To)
			if err == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			r.Failed++
			r.Error = err.Error()
		})
	}
	wait.Wait()
	return r
}
