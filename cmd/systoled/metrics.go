package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/conf/release"
	"systole/crm/consensus/command"
	"systole/crm/consensus/transport"
	"systole/crm/service/apiserver"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/metrics"
)

// metricsSource returns what /metrics shows, gathered at each scrape.
func (d *daemon) metricsSource() metrics.Source {
	st, dc, wire := d.node.Store().Stats(), d.node.Store().DC(), d.wire.Stats()
	s := metrics.Source{
		Now: time.Now(), CIB: d.node.ShownCIB(),
		Node: d.id.Node, DC: dc.Leader, Cluster: d.id.Cluster, Version: release.Version(),
		Quorum: dc.Active || d.node.LeaseRemaining() > 0,
		Lease:  d.node.LeaseRemaining(), Term: st.Term, Commit: st.Commit, Applied: st.Applied,
		FsyncP99: st.FsyncP99, Stalled: st.Stalled,
		Datagrams:        metrics.Datagrams{Sent: wire.Sent, Received: wire.Received, Dropped: wire.Dropped, Refused: wire.Refused},
		FailedHandshakes: wire.FailedHandshakes,
		CertificateEnds:  map[string]time.Time{d.id.Node: d.dir.Certificate().NotAfter},
		BeatAge:          d.node.BeatAges(),
		Directors:        ownDirectors(),
	}
	s.Health, _ = apiserver.Health(context.Background(), d.node.Backend()) // the local backend never fails here
	if r, paired := d.node.Pair(); paired {
		s.Pair = r.Shown()
	}
	online := map[string]bool{}
	for r := range command.Records(s.CIB) {
		online[r.Name] = r.Online
	}
	for _, v := range d.node.Store().Servers() {
		s.Servers = append(s.Servers, metrics.Server{Node: v.Node, Addr: v.Addr, Voter: v.Voter, Online: online[v.Node]})
		for _, l := range d.fabric.Peer(v.Node).Links {
			if v.Node != d.id.Node && l.State != transport.LinkUnknown {
				s.Links = append(s.Links, metrics.Link{Node: v.Node, Addr: l.Addr, Up: l.State == transport.LinkUp})
			}
		}
		if ends, ok := d.wire.CertificateEnds(v.Node); ok {
			s.CertificateEnds[v.Node] = ends
		}
	}
	return s
}

// ownDirectors queries the processes of this node's IPVS directors. A director that does not answer is omitted.
func ownDirectors() (all []metrics.Director) {
	for _, st := range directorstate.QueryLocal(context.Background(), os.Getenv("HA_RSCTMP")).Directors {
		d := metrics.Director{Resource: st.Resource, Active: st.Role == control.Active}
		for _, v := range st.Services {
			service := metrics.Service{Name: v.Service, Quorum: v.Quorum}
			for _, r := range v.Servers {
				service.Servers = append(service.Servers, metrics.RealServer{
					Name: r.Server, Node: r.Node, Up: r.State == director.StateUp, Weight: r.Weight, Active: r.Active, Inactive: r.Inactive,
				})
			}
			d.Services = append(d.Services, service)
		}
		all = append(all, d)
	}
	return all
}

// serveMetrics answers Prometheus over plain HTTP until ctx is done.
func (d *daemon) serveMetrics(ctx context.Context) error {
	l, err := listenAt("metrics", d.conf.Metrics)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics.Handler(d.metricsSource))
	srv := &http.Server{Handler: mux, ReadTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 2 * time.Minute}
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("metrics: %w", err)
	}
	return nil
}
