// Package apiserver is the daemon's side of crm/api. A [Handler] answers the requests with the help of a [Backend] (crm/node).
//
// The Handler decides who may ask, before it reads the body of a request. On the local socket the kernel says which user it is.
package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/service/acl"
	"systole/crm/service/rpc"
)

// Handler answers the requests of the API from a Backend. Cluster and
// Metrics may be nil.
type Handler struct {
	Backend Backend
	Access  Access
	// Cluster answers everything below PathCluster, with the path unchanged.
	Cluster http.Handler
	Metrics http.Handler
	Log     *slog.Logger
}

// Routes returns the http.Handler. The server must use [ConnContext].
func (h Handler) Routes() http.Handler {
	b := aclBackend{h.Backend, h.Access}
	h.Backend = b
	mux := http.NewServeMux()
	answer := func(pattern string, f func(r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			out, err := f(r)
			h.reply(w, r, out, err)
		})
	}
	answer("GET "+api.PathCIB, func(r *http.Request) (any, error) {
		if r.FormValue("local") == "false" && r.FormValue("status") == "false" {
			return b.Configuration(r.Context())
		}
		return b.CIB(r.Context(), r.FormValue("local") == "true")
	})
	answer("POST "+api.PathCIB, body(b.Propose))
	answer("GET "+api.PathStatus, func(r *http.Request) (any, error) { return b.Status(r.Context()) })
	answer("GET "+api.PathSettle, func(r *http.Request) (any, error) {
		timeout, err := time.ParseDuration(r.FormValue("timeout"))
		if err != nil {
			return nil, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("timeout %q is not a valid duration; use one such as 30s", r.FormValue("timeout"))}
		}
		return b.Settle(r.Context(), timeout)
	})
	mux.HandleFunc("GET "+api.PathWatch, h.watch)
	answer("GET "+api.PathAttrs, func(r *http.Request) (any, error) {
		return b.Attrs(r.Context(), r.FormValue("node"), r.FormValue("name"))
	})
	answer("POST "+api.PathAttrs, body(withoutResult(b.UpdateAttr)))
	answer("POST "+api.PathResource, body(b.Resource))
	answer("POST "+api.PathForce, body(b.Force))
	answer("GET "+api.PathAgents, func(r *http.Request) (any, error) {
		return b.Agents(r.Context(), r.FormValue("class"), r.FormValue("provider"))
	})
	answer("GET "+api.PathAgentMeta, func(r *http.Request) (any, error) { return b.AgentMeta(r.Context(), r.FormValue("agent")) })
	answer("POST "+api.PathFence, body(b.Fence))
	answer("POST "+api.PathFenceConfirm, body(withoutResult(func(ctx context.Context, r api.FenceRequest) error {
		return b.ConfirmFence(ctx, r.Target)
	})))
	answer("GET "+api.PathFenceHistory, func(r *http.Request) (any, error) {
		return b.FenceHistory(r.Context(), r.FormValue("target"))
	})
	answer("DELETE "+api.PathFenceHistory, func(r *http.Request) (any, error) {
		return nil, b.ForgetFenceHistory(r.Context(), r.FormValue("target"))
	})
	answer("GET "+api.PathFenceDevices, func(r *http.Request) (any, error) {
		return b.FenceDevices(r.Context(), r.FormValue("target"))
	})
	answer("GET "+api.PathDirectors, func(r *http.Request) (any, error) { return b.Directors(r.Context()) })
	answer("GET "+api.PathHealth, func(r *http.Request) (any, error) { return Health(r.Context(), b) })
	answer("POST "+api.PathInquiry, body(b.inquirer()))
	answer("GET "+api.PathFailover, func(r *http.Request) (any, error) {
		return failover(r.Context(), b, r.URL.Query().Get("plain") == "true")
	})
	answer("GET "+api.PathProblems, func(r *http.Request) (any, error) { return b.Problems(r.Context()) })
	answer("GET "+api.PathTiming, func(r *http.Request) (any, error) { return b.Timing(r.Context()) })
	answer("GET "+api.PathHistory, func(r *http.Request) (any, error) { return b.History(r.Context()) })
	mux.HandleFunc("GET "+api.PathEvents, h.events)
	answer("GET "+api.PathHistoryVersion, func(r *http.Request) (any, error) {
		return b.HistoryShow(r.Context(), r.FormValue("version"))
	})
	answer("GET "+api.PathTransition, func(r *http.Request) (any, error) { return b.TransitionGraph(r.Context()) })
	answer("GET "+api.PathInputs, func(r *http.Request) (any, error) {
		if name := r.FormValue("name"); name != "" {
			return b.Input(r.Context(), name)
		}
		return b.Inputs(r.Context())
	})
	if h.Cluster != nil {
		mux.Handle(api.PathCluster, h.Cluster)
	}
	if h.Metrics != nil {
		mux.Handle("GET "+api.PathMetrics, h.Metrics)
	}
	return h.guard(mux)
}

// guard refuses users whom Access does not allow, before it reads anything of the request. It also limits the size of the
// body.
func (h Handler) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := requester(r)
		if err != nil {
			h.reply(w, r, nil, err)
			return
		}
		if !h.Access.Allows(p) {
			h.reply(w, r, nil, &api.Error{Code: api.CodePrivilege, Message: fmt.Sprintf(
				"user %s may not use this cluster: run as root or as a member of group %q", p.User, h.Access.Group)})
			return
		}
		if r.ContentLength > api.MaxBody {
			h.reply(w, r, nil, api.BodyTooLarge(api.MaxBody))
			return
		}
		r = r.WithContext(api.WithPeer(r.Context(), p))
		s, err := h.checkOtherHandlers(r)
		if err != nil {
			h.reply(w, r, nil, err)
			return
		}
		r = r.WithContext(context.WithValue(r.Context(), viewKey{}, s))
		r.Body = http.MaxBytesReader(w, r.Body, api.MaxBody)
		next.ServeHTTP(w, r)
	})
}

// checkOtherHandlers checks the rights for requests that go to h.Cluster and h.Metrics, because these handlers do not know the
// access lists. It returns a restricted user's view of the CIB, for [Redact]; nil for other users.
func (h Handler) checkOtherHandlers(r *http.Request) (*acl.Sight, error) {
	inCluster := strings.HasPrefix(r.URL.Path, api.PathCluster)
	if !inCluster && r.URL.Path != api.PathMetrics {
		return nil, nil
	}
	s, err := aclBackend{h.Backend, h.Access}.userView(r.Context())
	endpoint := strings.TrimPrefix(r.URL.Path, api.PathCluster)
	onlyReads := slices.Contains([]string{"status", "readiness/move", "readiness/move/releases", "readiness/served"}, endpoint)
	switch {
	case err != nil || s == nil:
		return nil, err
	case onlyReads && s.Reads("configuration", "nodes"):
		return s, nil
	case endpoint == "operation" && !s.ReadOnly() && s.Reads("configuration", "nodes"): // it only takes turns with others
		return s, nil
	case !inCluster && s.Reads("configuration", "nodes") && s.Reads("status"):
		return s, nil
	}
	return s, denied(needsAll("use "+r.URL.Path, writesAll)(s))
}

type viewKey struct{}

// Redact removes from a text what the access lists hide from the user of a request below [PathCluster].
func Redact(ctx context.Context, text string) string {
	s, _ := ctx.Value(viewKey{}).(*acl.Sight)
	if s == nil {
		return text
	}
	return redactText(s, hiddenResources(s), text)
}

// reply sends an answer: bytes as they are, an error as [Error], anything else as JSON.
func (h Handler) reply(w http.ResponseWriter, r *http.Request, out any, err error) {
	if err != nil {
		e := asError(err)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(httpStatus(e.Code))
		out = e
	} else if raw, ok := out.([]byte); ok {
		w.Header().Set("Content-Type", "application/xml")
		_, err := w.Write(raw)
		h.logSendError(r, err)
		return
	} else {
		w.Header().Set("Content-Type", "application/json")
	}
	if c, ok := out.(api.CIBReply); ok {
		h.logSendError(r, encodeCIB(w, c))
		return
	}
	h.logSendError(r, json.NewEncoder(w).Encode(out))
}

// logSendError logs that an answer could not be sent, because the client has gone.
func (h Handler) logSendError(r *http.Request, err error) {
	if err != nil {
		h.Log.Debug("a response could not be sent: the client has disconnected", "path", r.URL.Path, "err", err)
	}
}

func (h Handler) watch(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseUint(r.FormValue("after"), 10, 64)
	if err != nil && r.FormValue("after") != "" {
		h.reply(w, r, nil, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("after=%q is not a valid index", r.FormValue("after"))})
		return
	}
	stream(w, h.Backend.Watch(r.Context(), after))
}

// body decodes the request's body for f. An unknown field is an error, even if a node has passed the request on: it comes
// from a user, and might mean something that this release cannot do.
func body[In, Out any](f func(context.Context, In) (Out, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		in, err := rpc.Decode[In](&valueLimiter{from: r.Body})
		if err != nil {
			return nil, err
		}
		return f(r.Context(), in)
	}
}

// withoutResult adapts a function that returns only an error to the signature that body needs.
func withoutResult[In any](f func(context.Context, In) error) func(context.Context, In) (struct{}, error) {
	return func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, f(ctx, in) }
}
