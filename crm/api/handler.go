package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"systole/crm/acl"
	"systole/crm/problem"
)

// MaxBody is the largest request in bytes: enough for a CIB of 10 MB in JSON.
const MaxBody = 32 << 20

// Handler answers the requests of this package from a Backend. Cluster and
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
	h.Backend = aclBackend{h.Backend, h.Access}
	b := h.Backend
	mux := http.NewServeMux()
	answer := func(pattern string, f func(r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			out, err := f(r)
			h.reply(w, r, out, err)
		})
	}
	answer("GET "+PathCIB, func(r *http.Request) (any, error) {
		if r.FormValue("local") == "false" && r.FormValue("status") == "false" {
			return b.Configuration(r.Context())
		}
		return b.CIB(r.Context(), r.FormValue("local") == "true")
	})
	answer("POST "+PathCIB, body(b.Propose))
	answer("GET "+PathStatus, func(r *http.Request) (any, error) { return b.Status(r.Context()) })
	answer("GET "+PathSettle, func(r *http.Request) (any, error) {
		timeout, err := time.ParseDuration(r.FormValue("timeout"))
		if err != nil {
			return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("timeout %q is not a valid duration; use one such as 30s", r.FormValue("timeout"))}
		}
		return b.Settle(r.Context(), timeout)
	})
	mux.HandleFunc("GET "+PathWatch, h.watch)
	answer("GET "+PathAttrs, func(r *http.Request) (any, error) {
		return b.Attrs(r.Context(), r.FormValue("node"), r.FormValue("name"))
	})
	answer("POST "+PathAttrs, body(withoutResult(b.UpdateAttr)))
	answer("POST "+PathResource, body(b.Resource))
	answer("POST "+PathForce, body(b.Force))
	answer("GET "+PathAgents, func(r *http.Request) (any, error) {
		return b.Agents(r.Context(), r.FormValue("class"), r.FormValue("provider"))
	})
	answer("GET "+PathAgentMeta, func(r *http.Request) (any, error) { return b.AgentMeta(r.Context(), r.FormValue("agent")) })
	answer("POST "+PathFence, body(b.Fence))
	answer("POST "+PathFenceConfirm, body(withoutResult(func(ctx context.Context, r FenceRequest) error {
		return b.ConfirmFence(ctx, r.Target)
	})))
	answer("GET "+PathFenceHistory, func(r *http.Request) (any, error) {
		return b.FenceHistory(r.Context(), r.FormValue("target"))
	})
	answer("DELETE "+PathFenceHistory, func(r *http.Request) (any, error) {
		return nil, b.ForgetFenceHistory(r.Context(), r.FormValue("target"))
	})
	answer("GET "+PathFenceDevices, func(r *http.Request) (any, error) {
		return b.FenceDevices(r.Context(), r.FormValue("target"))
	})
	answer("GET "+PathDirectors, func(r *http.Request) (any, error) { return b.Directors(r.Context()) })
	answer("GET "+PathFailover, func(r *http.Request) (any, error) {
		return failover(r.Context(), b, r.URL.Query().Get("plain") == "true")
	})
	answer("GET "+PathProblems, func(r *http.Request) (any, error) { return b.Problems(r.Context()) })
	answer("GET "+PathTiming, func(r *http.Request) (any, error) { return b.Timing(r.Context()) })
	answer("GET "+PathHistory, func(r *http.Request) (any, error) { return b.History(r.Context()) })
	mux.HandleFunc("GET "+PathEvents, h.events)
	answer("GET "+PathHistoryVersion, func(r *http.Request) (any, error) {
		return b.HistoryShow(r.Context(), r.FormValue("version"))
	})
	answer("GET "+PathTransition, func(r *http.Request) (any, error) { return b.TransitionGraph(r.Context()) })
	answer("GET "+PathInputs, func(r *http.Request) (any, error) {
		if name := r.FormValue("name"); name != "" {
			return b.Input(r.Context(), name)
		}
		return b.Inputs(r.Context())
	})
	if h.Cluster != nil {
		mux.Handle(PathCluster, h.Cluster)
	}
	if h.Metrics != nil {
		mux.Handle("GET "+PathMetrics, h.Metrics)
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
			h.reply(w, r, nil, &Error{Code: CodePrivilege, Message: fmt.Sprintf(
				"user %s may not use this cluster: run as root or as a member of group %q", p.User, h.Access.Group)})
			return
		}
		if r.ContentLength > MaxBody {
			h.reply(w, r, nil, bodyTooLarge(MaxBody))
			return
		}
		r = r.WithContext(WithPeer(r.Context(), p))
		s, err := h.checkOtherHandlers(r)
		if err != nil {
			h.reply(w, r, nil, err)
			return
		}
		r = r.WithContext(context.WithValue(r.Context(), viewKey{}, s))
		r.Body = http.MaxBytesReader(w, r.Body, MaxBody)
		next.ServeHTTP(w, r)
	})
}

// checkOtherHandlers checks the rights for requests that go to h.Cluster and h.Metrics, because these handlers do not know the
// access lists. It returns a restricted user's view of the CIB, for [Redact]; nil for other users.
func (h Handler) checkOtherHandlers(r *http.Request) (*acl.Sight, error) {
	inCluster := strings.HasPrefix(r.URL.Path, PathCluster)
	if !inCluster && r.URL.Path != PathMetrics {
		return nil, nil
	}
	s, err := aclBackend{h.Backend, h.Access}.userView(r.Context())
	onlyReads := r.URL.Path == PathCluster+"status" || r.URL.Path == PathCluster+"readiness/move"
	switch {
	case err != nil || s == nil:
		return nil, err
	case onlyReads && s.Reads("configuration", "nodes"):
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
	return redactProblem(s, hiddenResources(s), problem.Problem{Cause: text}).Cause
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
	if c, ok := out.(CIBReply); ok {
		h.logSendError(r, c.encode(w))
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
		h.reply(w, r, nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("after=%q is not a valid index", r.FormValue("after"))})
		return
	}
	stream(w, h.Backend.Watch(r.Context(), after))
}

// body decodes the request's body for f. An unknown field is an error, because the request might mean something that this
// release cannot do.
func body[In, Out any](f func(context.Context, In) (Out, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		in, err := Decode[In](&valueLimiter{from: r.Body})
		if err != nil {
			return nil, err
		}
		return f(r.Context(), in)
	}
}

// Decode reads one JSON value of a request. Unknown fields, and anything after the value, are errors with code 64.
func Decode[T any](from io.Reader) (T, error) {
	var in T
	dec := json.NewDecoder(from)
	dec.DisallowUnknownFields()
	if err := dec.Decode(&in); err != nil {
		if long, ok := errors.AsType[*http.MaxBytesError](err); ok {
			return in, bodyTooLarge(long.Limit)
		}
		return in, &Error{Code: CodeUsage, Message: "cannot read the request body: " + err.Error()}
	}
	if dec.More() {
		return in, &Error{Code: CodeUsage, Message: "the request body contains more than one JSON value"}
	}
	return in, nil
}

// withoutResult adapts a function that returns only an error to the signature that body needs.
func withoutResult[In any](f func(context.Context, In) error) func(context.Context, In) (struct{}, error) {
	return func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, f(ctx, in) }
}
