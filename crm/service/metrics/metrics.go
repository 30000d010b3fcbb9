// Package metrics exposes a node to Prometheus: the series of ha_cluster_exporter,
// by its names and labels, so that ready-made dashboards work, and Systole's own.
//
// Everything is computed from one [Source] at each scrape; the package keeps no state and starts nothing. Labels are bounded by
// the configuration: nodes, resources, constraints, node attributes.
package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
	"systole/crm/view/verdict"
)

// Source is what a node knows at one moment. Zero values are shown as zero.
type Source struct {
	Now time.Time
	// CIB is the node's own copy; it need not be the newest.
	CIB *cib.CIB
	// Node is this node's name. DC is the name of the current DC (the coordinating node), or "".
	Node, DC, Cluster, Version string
	// Quorum is true if a majority of the voters follows a DC.
	Quorum  bool
	Servers []Server
	// Pair is this node's state in a two-node cluster, such as "together" or "alone"; "" in any other cluster.
	Pair   string
	Health verdict.Verdict

	// Lease is how long this node may still run resources.
	Lease time.Duration
	Term  uint64
	// Commit and Applied are indexes of the log.
	Commit, Applied uint64
	// FsyncP99 is the 99th percentile of recent writes to the Raft log. Stalled is the age of the write in progress.
	FsyncP99, Stalled time.Duration
	Datagrams         Datagrams
	FailedHandshakes  uint64
	// CertificateEnds has the expiry times of the certificates of this node and of the peers that it has connected to.
	CertificateEnds map[string]time.Time
	// BeatAge is the age of each node's last heartbeat. Only the DC has it.
	BeatAge map[string]time.Duration
	// Links are those from this node to the others, as far as their state is known.
	Links []Link
	// Directors are the IPVS directors that run on this node.
	Directors []Director
}

// Server is one raft server.
type Server struct {
	Node, Addr string
	Voter      bool
	Online     bool
}

// Link is the path to one address of another node.
type Link struct {
	Node, Addr string
	Up         bool
}

// Datagrams are counts since the daemon's start.
type Datagrams struct{ Sent, Received, Dropped, Refused uint64 }

// maxScrapes bounds concurrent scrapes, because each one unpacks the whole CIB.
const maxScrapes = 4

// Handler answers /metrics from the source, with the Go runtime's and the process's own series beside it.
func Handler(source func() Source) http.Handler {
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(
		collector{source},
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes})
}

type collector struct{ source func() Source }

// Describe implements prometheus.Collector.
func (collector) Describe(ch chan<- *prometheus.Desc) {
	for _, f := range families {
		ch <- f.desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	for _, m := range gather(c.source()) {
		ch <- m
	}
}

func gather(s Source) []prometheus.Metric {
	out := &series{seen: map[string]bool{}}
	began := time.Now()
	systoleMetrics(out, s)
	healthState(out, s.Health.State)
	problems(out, s.Health.Problems)
	conditions(out, s.Health.Conditions)
	corosync(out, s)
	directors(out, s.Directors)
	if s.CIB != nil {
		state := status.Unpack(s.CIB.Root(), s.Now)
		pacemaker(out, state, s.DC)
		replicas(out, state)
	}
	scraped(out, time.Since(began))
	return out.list
}
