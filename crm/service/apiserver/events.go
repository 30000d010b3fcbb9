package apiserver

import (
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"systole/crm/api"
)

// This file serves the history of the cluster ("crm history events"), also as a stream of new events.

// eventQuery reads a query from the parameters of a request. The error is about the first invalid one.
func eventQuery(v url.Values) (q api.EventQuery, err error) {
	parseTime := func(name string) (t time.Time) { // sets err
		if text := v.Get(name); text != "" && err == nil {
			if t, err = time.Parse(time.RFC3339, text); err != nil {
				err = &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("%s=%q is not a valid time; use the form 2026-03-09T04:05:06Z", name, text)}
			}
		}
		return t
	}
	q = api.EventQuery{
		Since: parseTime("since"), Until: parseTime("until"),
		Node: v.Get("node"), Resource: v.Get("resource"), After: v.Get("after"),
	}
	if text := v.Get("last"); text != "" && err == nil {
		if q.Last, err = strconv.Atoi(text); err != nil || q.Last < 1 {
			err = &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("last=%q is not a valid event count", text)}
		}
	}
	if q.After != "" && !api.IsEventID(q.After) && err == nil {
		err = &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("after=%q is not a valid event ID", q.After)}
	}
	return q, err
}

// events answers PathEvents.
func (h Handler) events(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		h.reply(w, r, nil, &api.Error{Code: api.CodeUsage, Message: "the request's parameters cannot be read"})
		return
	}
	q, err := eventQuery(r.Form)
	if err != nil || r.FormValue("follow") != "true" {
		var out []api.HistoryEvent
		if err == nil {
			out, err = h.Backend.Events(r.Context(), q)
		}
		if out == nil {
			out = []api.HistoryEvent{} // never null
		}
		h.reply(w, r, out, err)
		return
	}
	stream(w, h.Backend.FollowEvents(r.Context(), q))
}

// stream sends each value as a line of JSON as soon as it comes.
func stream[T any](w http.ResponseWriter, values iter.Seq2[T, error]) {
	w.Header().Set("Content-Type", "application/jsonl")
	enc, flush := json.NewEncoder(w), http.NewResponseController(w)
	if flush.Flush() != nil { // send the headers now, so that the client knows that the request was accepted
		return
	}
	for v, err := range values {
		if err != nil || enc.Encode(v) != nil || flush.Flush() != nil {
			return
		}
	}
}
