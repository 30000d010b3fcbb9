package console

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api"
)

// This file serves the cluster's events and the history of its configuration.

// maxEvents is the most events that one response has.
const maxEvents = 300

// Events is the response of GET /events, newest first. More is true if older events match too.
type Events struct {
	Events []api.HistoryEvent `json:"events"`
	More   bool               `json:"more"`
}

// events serves GET /events, with the filters since, until, node, resource and important; last lowers the limit.
func (s *Server) events(r *http.Request, _ *session) (any, error) {
	count, important := maxEvents, r.FormValue("important") != ""
	if n, err := strconv.Atoi(r.FormValue("last")); err == nil && n > 0 {
		count = min(count, n)
	}
	q := api.EventQuery{Resource: r.FormValue("resource"), Node: r.FormValue("node")}
	if !important {
		q.Last = count + 1 // one extra shows whether there are more; the filter "important" is applied below, so it needs all
	}
	for name, limit := range map[string]*time.Time{"since": &q.Since, "until": &q.Until} {
		if text := r.FormValue(name); text != "" && limit.UnmarshalText([]byte(text)) != nil {
			return nil, fmt.Errorf("%s=%q is not a valid time; use the form 2026-03-09T04:05:06Z", name, text)
		}
	}
	all, err := s.Daemon.Events(r.Context(), q)
	// Important events are the warnings and all problem events. Without the event that ends it, a problem would seem to go on.
	all = slices.DeleteFunc(all, func(e api.HistoryEvent) bool { return important && !e.Warning && e.Kind != api.EventProblem })
	slices.Reverse(all)
	return Events{all[:min(count, len(all))], len(all) > count}, err
}

// Change is one version of the configuration. Its field What has the text of the change's event, if that is still kept.
type Change struct {
	api.Change
	What string `json:"what,omitempty"`
}

func (s *Server) history(r *http.Request, _ *session) (any, error) {
	changes, err := s.Daemon.History(r.Context())
	if err != nil {
		return nil, err
	}
	events, err := s.Daemon.Events(r.Context(), api.EventQuery{})
	if err != nil {
		return nil, err
	}
	texts := map[string]string{} // event texts by index in the Raft log
	for _, e := range events {
		if index, _, _ := strings.Cut(e.ID, "."); e.Kind == api.EventChange && texts[index] == "" {
			texts[index] = e.Text
		}
	}
	all := []Change{}
	for _, c := range changes {
		sentence := texts[strconv.FormatUint(c.Index, 10)]
		all = append(all, Change{c, strings.TrimPrefix(sentence, c.User+" ("+c.Origin+") ")}) // the page shows user and origin separately
	}
	return all, nil
}
