package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/command"
	"systole/crm/problem"
	"systole/crm/service/cluster"
	"systole/crm/view/readiness"
)

// This file has the HTTP API: running the checks of all nodes on request, as "crm health --check" does.

// Where the handlers are mounted: below the paths of crm/service/cluster.
const (
	PeerPath  = cluster.PeerPrefix + "readiness"
	AdminPath = api.PathCluster + "readiness"
	// QuestionsPrefix is for [Checker.QuestionsHandler].
	QuestionsPrefix = PeerPath + "/ask/"

	usagePath = QuestionsPrefix + "usage"
	skewPath  = QuestionsPrefix + "skew"
	portsPath = QuestionsPrefix + "ports"
	visitPath = QuestionsPrefix + "visit"

	probePath      = QuestionsPrefix + "probe"
	standbyPath    = QuestionsPrefix + "standby"
	syncPath       = QuestionsPrefix + "sync"
	addressesPath  = QuestionsPrefix + "addresses"
	reportPath     = QuestionsPrefix + "report"
	dataRecordPath = QuestionsPrefix + "traces"
	dataPath       = QuestionsPrefix + "left-behind"
)

// roundTimeout bounds the wait for a node's round, which goes on afterwards.
const roundTimeout = time.Minute

// replyMargin is the time that each node on the way reserves from a deadline to send its own answer.
const replyMargin = 400 * time.Millisecond

// withDeadline passes the deadline of ctx in the query of a path, which earlier releases ignore.
func withDeadline(ctx context.Context, path string) string {
	deadline, _ := ctx.Deadline()
	return fmt.Sprintf("%s?within=%dms", path, (time.Until(deadline) - replyMargin).Milliseconds())
}

// obeyingDeadline is the other end of [withDeadline].
func obeyingDeadline(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		within, _ := time.ParseDuration(r.URL.Query().Get("within")) // earlier releases give none
		ctx, cancel := context.WithTimeout(r.Context(), cmp.Or(within, roundTimeout-replyMargin))
		defer cancel()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// Report has the last result of each of a node's checks.
type Report struct {
	Node     string
	Findings []readiness.Finding
	// At is the time on the node's clock.
	At time.Time `json:",omitzero"`
	// Problems are all that the node's checks have open now.
	Problems []problem.Problem
	// Error describes why the node has checked nothing. Without a Node, no node could be asked.
	Error string
}

// unfinished returns the finding that stands for all checks that a node has not run.
func unfinished(node, why string) readiness.Finding {
	return readiness.Finding{Node: node}.With(readiness.Unanswered, why)
}

// Gaps returns the checks that have not come to a conclusion. While there are any, nobody may say that the cluster is ready.
func Gaps(reports []Report) []readiness.Finding {
	return With(reports, readiness.Unanswered, readiness.Hung, readiness.Overdue)
}

// With returns the findings that have one of some verdicts. A node that has checked nothing is unanswered.
func With(reports []Report, verdicts ...readiness.Verdict) (all []readiness.Finding) {
	for _, r := range reports {
		if r.Error != "" {
			all = append(all, unfinished(r.Node, r.Error))
		}
		all = append(all, r.Findings...)
	}
	return slices.DeleteFunc(all, func(f readiness.Finding) bool { return !slices.Contains(verdicts, f.Verdict) })
}

// PeerHandler answers other daemons.
func (c *Checker) PeerHandler() http.Handler {
	return obeyingDeadline(api.Endpoint(api.MaxBody, c.checkNow))
}

// QuestionsHandler answers what the checks of other daemons want to know.
func (c *Checker) QuestionsHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+usagePath, api.Endpoint(api.MaxBody, c.usage))
	mux.Handle("POST "+skewPath, api.Endpoint(api.MaxBody, c.packageSkew))
	mux.Handle("POST "+portsPath, api.Endpoint(api.MaxBody, c.tcpPorts))
	mux.Handle("POST "+visitPath, api.Endpoint(api.MaxBody, c.visit))
	mux.Handle("POST "+probePath, api.Endpoint(api.MaxBody, c.probePorts))
	mux.Handle("POST "+standbyPath, api.Endpoint(api.MaxBody, c.describeStandby))
	mux.Handle("POST "+syncPath, api.Endpoint(api.MaxBody, receivesSync))
	mux.Handle("POST "+addressesPath, api.Endpoint(api.MaxBody, c.addressFindings))
	mux.Handle("POST "+reportPath, api.Endpoint(api.MaxBody, c.report))
	mux.Handle("POST "+dataRecordPath, api.Endpoint(api.MaxBody, c.dataRecord))
	mux.Handle("POST "+dataPath, api.Endpoint(api.MaxBody, c.searchDataNow))
	return mux
}

// ask has a node answer a question. local is how this node answers it.
func ask[In, Out any](ctx context.Context, c *Checker, node, path string, local func(context.Context, In) (Out, error), in In) (out Out, err error) {
	if node == c.cfg.Node {
		return local(ctx, in)
	}
	err = api.AskNode(ctx, c.cfg.Peers, node, path, api.MaxBody, in, &out)
	return out, err
}

// AdminHandler serves the requests of [Cluster].
func (c *Checker) AdminHandler() http.Handler {
	everywhere := func(ctx context.Context, _ struct{}) ([]Report, error) { return c.Everywhere(ctx), nil }
	return obeyingDeadline(api.Endpoint(api.MaxBody, everywhere))
}

// checkNow runs all checks of this node. One that has not ended when ctx does keeps its last result. It counts as unanswered
// instead if it stalls, or if it is about an address, which is slow only if packets are lost or a server hangs.
func (c *Checker) checkNow(ctx context.Context, _ struct{}) (Report, error) {
	if !c.cfg.InTouch() {
		return Report{}, errors.New("it has no contact with a DC")
	}
	began := time.Now()
	c.cfg.CatchUp(ctx)
	for _, done := range []<-chan struct{}{requestRound(c.requests[standbyChecks], userRequest), requestRound(c.requests[addressChecks], userRequest)} {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	c.results.each(func(e *entry) { e.confirmed = e.confirmed || e.fault != nil && e.finding.Verdict.Concludes() })
	r, err := c.report(ctx, struct{}{})
	for i, f := range r.Findings {
		if f.Check.OfAddress() && f.Verdict == readiness.Passed && f.At.Before(began) {
			r.Findings[i] = f.With(readiness.Unanswered, "its address has not answered in time")
		} else if f.Verdict.Concludes() && c.results.get(idOf(f)).stalls() {
			r.Findings[i] = f.With(readiness.Unanswered, "a check takes much longer than before; a mount may hang")
		}
	}
	r.Problems = append(r.Problems, c.cfg.FullRunDir()...)
	return r, err
}

// Everywhere has all nodes run their checks now.
func (c *Checker) Everywhere(ctx context.Context) []Report {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return api.FromAll(c.cfg.Workers(), func(node string) Report {
		if node != c.cfg.Node && !command.RecordOf(c.cfg.CIB(), node).Online {
			return Report{Node: node, Error: "it is offline"}
		}
		r, err := ask(ctx, c, node, withDeadline(ctx, PeerPath), c.checkNow, struct{}{})
		if err != nil {
			return Report{Node: node, Error: err.Error()}
		}
		c.collect(r)
		return r
	})
}

// Cluster has all nodes run their checks now, through a running daemon. It returns before ctx ends, with the last results of slow checks.
func Cluster(ctx context.Context, c *api.Client) (all []Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout+5*time.Second)
	defer cancel()
	err = c.Do(ctx, http.MethodPost, withDeadline(ctx, AdminPath), struct{}{}, &all)
	return all, err
}

// Update merges fresh reports into a list of problems, which would otherwise get them a second or two later.
func Update(known []problem.Problem, reports []Report) []problem.Problem {
	all := slices.Clone(known)
	for _, r := range reports {
		all = slices.DeleteFunc(all, func(p problem.Problem) bool {
			_, ours := readiness.KeyOf(p)
			isRepeated := slices.ContainsFunc(r.Problems, func(q problem.Problem) bool { return q.ID() == p.ID() })
			return isRepeated || ours && p.SeenBy == r.Node && r.Error == ""
		})
		all = append(all, r.Problems...)
	}
	return problem.Merge(all, known, func(string) bool { return false })
}
