package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"systole/agents/support/client"
	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/readiness"
	"systole/crm/service/rpc"
	"systole/crm/service/standby/datasearch"
	"systole/crm/service/standby/usage"
	"systole/crm/view/verdict"
	"systole/resources"
)

// This file has the HTTP API: running the checks of all nodes on request, as "crm health --check" does.

// AdminPath is where [Checker.AdminHandler] is mounted.
const AdminPath = api.PathCluster + "readiness"

// checkPath is where other nodes request a round of checks. The routes below it serve single checks.
const checkPath = rpc.Prefix + "readiness"

var (
	controlRoute    = rpc.Route[string, resources.Code]{Path: checkPath + "/control"}
	needsRoute      = rpc.Route[struct{}, map[string]needs]{Path: checkPath + "/needs"}
	moveRoute       = rpc.Route[readiness.Move, []readiness.Blocker]{Path: checkPath + "/move"}
	pagesRoute      = rpc.Route[readiness.Move, []readiness.Blocker]{Path: checkPath + "/move/pages"}
	releasesRoute   = rpc.Route[readiness.Move, []readiness.Release]{Path: checkPath + "/move/releases"}
	usageRoute      = rpc.Route[string, usage.Usage]{Path: checkPath + "/ask/usage"}
	skewRoute       = rpc.Route[string, string]{Path: checkPath + "/ask/skew"}
	visitRoute      = rpc.Route[visitRequest, []client.Answer]{Path: checkPath + "/ask/visit"}
	tryRoute        = rpc.Route[tryRequest, tryResponse]{Path: checkPath + "/ask/try"}
	openRoute       = rpc.Route[readiness.Port, string]{Path: checkPath + "/ask/open"}
	probeRoute      = rpc.Route[probeRequest, probeResponse]{Path: checkPath + "/ask/probe"}
	standbyRoute    = rpc.Route[standbyRequest, standbyResponse]{Path: checkPath + "/ask/standby"}
	syncRoute       = rpc.Route[string, bool]{Path: checkPath + "/ask/sync"}
	addressesRoute  = rpc.Route[[]string, []readiness.Finding]{Path: checkPath + "/ask/addresses"}
	reportRoute     = rpc.Route[struct{}, Report]{Path: checkPath + "/ask/report"}
	dataRecordRoute = rpc.Route[struct{}, datasearch.Record]{Path: checkPath + "/ask/traces"}
	dataRoute       = rpc.Route[[]string, []readiness.Finding]{Path: checkPath + "/ask/left-behind"}
)

// roundTimeout bounds the wait for a node's round, which goes on afterwards.
const roundTimeout = time.Minute

// replyMargin is subtracted from a deadline before it is passed on, to leave this node the time to send its own answer.
const replyMargin = 400 * time.Millisecond

// withDeadline passes the deadline of ctx in the query of a path.
func withDeadline(ctx context.Context, path string) string {
	deadline, _ := ctx.Deadline()
	return fmt.Sprintf("%s?within=%dms", path, (time.Until(deadline) - replyMargin).Milliseconds())
}

// checkRequest asks for a round of checks.
type checkRequest struct {
	// Within replaces the query of [withDeadline]. This release only reads it; see crm/service/previous/DESIGN.md.
	Within time.Duration
}

// obeyingDeadline answers a checkRequest with check, whose context ends at the request's deadline.
func obeyingDeadline[Out any](check func(context.Context, struct{}) (Out, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		inQuery, _ := time.ParseDuration(r.URL.Query().Get("within")) // 0 if it is missing
		rpc.Endpoint(api.MaxBody, func(ctx context.Context, req checkRequest) (Out, error) {
			ctx, cancel := context.WithTimeout(ctx, cmp.Or(req.Within, inQuery, roundTimeout-replyMargin))
			defer cancel()
			return check(ctx, struct{}{})
		}).ServeHTTP(w, r)
	})
}

// Report has the last result of each of a node's checks.
type Report struct {
	Node     string
	Findings []readiness.Finding
	// Old repeats the good findings that date from before the request, because their checks did not finish in time.
	Old []readiness.Finding `json:",omitempty"`
	// At is the time on the node's clock.
	At time.Time `json:",omitzero"`
	// Problems are all that the node's checks have open now.
	Problems []problem.Problem
	// Error describes why the node has checked nothing. Without a Node, no node could be asked.
	Error string
}

// uncheckedNode returns a finding without a key, which says that none of the node's checks has a result.
func uncheckedNode(node, why string) readiness.Finding {
	return readiness.Finding{Node: node}.With(readiness.Unanswered, why)
}

// Gaps returns the checks that have not come to a conclusion. While there are any, nobody may say that the cluster is ready.
func Gaps(reports []Report) []readiness.Finding {
	return With(reports, readiness.Unanswered, readiness.Hung, readiness.Overdue)
}

// With returns the findings that have one of the given verdicts. A report with an Error counts as one Unanswered finding.
func With(reports []Report, verdicts ...readiness.Verdict) (all []readiness.Finding) {
	for _, r := range reports {
		if r.Error != "" {
			all = append(all, uncheckedNode(r.Node, r.Error))
		}
		all = append(all, r.Findings...)
	}
	return slices.DeleteFunc(all, func(f readiness.Finding) bool { return !slices.Contains(verdicts, f.Verdict) })
}

// Unchecked returns all that the reports have not checked afresh, each with the reason as its detail.
func Unchecked(reports []Report) []readiness.Finding {
	all := slices.Concat(Gaps(reports), With(reports, readiness.NotChecked))
	for _, r := range reports {
		for _, f := range r.Old {
			all = append(all, f.With(readiness.NotChecked, "its check has not finished in time, so the last result counts"))
		}
	}
	return all
}

// Mount adds the routes that other nodes ask.
func (c *Checker) Mount(mux *rpc.Mux) {
	mux.Handle(checkPath, obeyingDeadline(c.checkNow))
	controlRoute.Mount(mux, c.validateForPeer)
	needsRoute.Mount(mux, c.needs)
	moveRoute.Mount(mux, c.localBlockers)
	pagesRoute.Mount(mux, c.slowPageBlockers)
	releasesRoute.Mount(mux, c.localReleases)
	usageRoute.Mount(mux, c.usage)
	skewRoute.Mount(mux, c.packageSkew)
	visitRoute.Mount(mux, c.visit)
	tryRoute.Mount(mux, c.try)
	openRoute.Mount(mux, openCommand)
	probeRoute.Mount(mux, c.probePorts)
	standbyRoute.Mount(mux, c.describeStandby)
	syncRoute.Mount(mux, receivesSync)
	addressesRoute.Mount(mux, c.addressFindings)
	reportRoute.Mount(mux, c.report)
	dataRecordRoute.Mount(mux, c.dataRecord)
	dataRoute.Mount(mux, c.searchDataNow)
}

// AdminHandler serves the requests of [Cluster].
func (c *Checker) AdminHandler() http.Handler {
	everywhere := func(ctx context.Context, _ struct{}) ([]Report, error) { return c.Everywhere(ctx), nil }
	return obeyingDeadline(everywhere)
}

// checkNow runs all checks of this node. A slow check that has not finished when ctx ends counts with its previous result. But it
// is unanswered if it is much slower than usual, or if it probes an address: probes are slow only if packets are lost or a server hangs.
// So is a quick check that has not had its turn, as on a starved machine.
func (c *Checker) checkNow(ctx context.Context, _ struct{}) (Report, error) {
	if !c.cfg.HasLease() {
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
	c.awaitPages(ctx, nil)
	c.results.each(func(e *entry) { e.confirmed = e.confirmed || e.fault != nil && e.finding.Verdict.Concludes() })
	r, err := c.report(ctx, struct{}{})
	for i, f := range r.Findings {
		isGood := f.Verdict == readiness.Passed || f.PortIsOpen
		if f.Check.OfAddress() && isGood && f.At.Before(began) {
			r.Findings[i] = f.With(readiness.Unanswered, "its address has not answered in time")
		} else if f.Verdict.Concludes() && c.results.get(idOf(f)).isMuchSlowerThanUsual() {
			r.Findings[i] = f.With(readiness.Unanswered, "a check takes much longer than before; a mount may hang")
		} else if isGood && f.At.Before(began) && !c.results.get(idOf(f)).mayBeSlow() {
			r.Findings[i] = f.With(readiness.Unanswered, "its check has not had its turn in time")
		} else if isGood && f.At.Before(began) {
			r.Old = append(r.Old, f)
		}
	}
	r.Problems = append(r.Problems, c.cfg.FullRunDir()...)
	return r, err
}

// Everywhere has all nodes run their checks now.
func (c *Checker) Everywhere(ctx context.Context) []Report {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return rpc.FromAll(c.cfg.Workers(), func(node string) Report {
		if node != c.cfg.Node && !command.RecordOf(c.cfg.CIB(), node).Online {
			return Report{Node: node, Error: "it is offline"}
		}
		route := rpc.Route[struct{}, Report]{Path: withDeadline(ctx, checkPath)}
		r, err := route.Local(c.cfg.Node, c.checkNow).Ask(ctx, c.cfg.Peers, node, struct{}{})
		if err != nil {
			return Report{Node: node, Error: err.Error()}
		}
		c.collect(r)
		return r
	})
}

// Cluster asks the daemon to run the checks of all nodes now. It returns before ctx ends, with the old results of slow checks.
func Cluster(ctx context.Context, c *api.Client) (all []Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout+5*time.Second)
	defer cancel()
	err = c.Do(ctx, http.MethodPost, withDeadline(ctx, AdminPath), struct{}{}, &all)
	return all, err
}

// Rejudge returns the verdict after the checks that a user has asked for. It is OK only if all of them have finished.
func Rejudge(v verdict.Verdict, reports []Report) verdict.Verdict {
	f, gaps := v.Forecast().Given(Update(v.Problems, reports)), Gaps(reports)
	for _, gap := range gaps {
		f = f.Without(gap.Resource, gap.Node)
	}
	if v = verdict.Of(f); v.State == verdict.OK && len(gaps) > 0 {
		v.State, v.Summary = verdict.Unknown, "The standby checks did not finish"
	}
	return v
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
