// Package console is the web console: a page that shows the cluster live, explains it, and lets users change it.
//
// systoled starts it as a separate process at normal priority ([Run]), so that no browser can hold up the daemon. It reaches
// the cluster only through the daemon's socket, and names the signed-in account in each request. The daemon's access lists,
// never this package, decide what a user may see and change. Changes run as crm commands, so they appear in the history.
//
// Text from users or agents never becomes markup: it is sent as JSON, and the page's script inserts it as text.
package console

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"mime"
	"net/http"
	"path"
	"time"

	"systole/crm/admin/account"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/ra"
	"systole/crm/service/cluster"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/rpc"
	"systole/crm/service/secret"
)

type Server struct {
	// Daemon is the client for the local systoled.
	Daemon *api.Client
	// Crm runs the crm shell in this process, with the environment Env.
	Crm cli.Program
	Env func(string) string
	Log *slog.Logger

	source           *source.Source
	agents           *ra.Agents // their metadata says which parameters are secret
	sessions         sessions
	attempts         attempts
	checkingPassword chan struct{} // a semaphore: one password is checked at a time
	runningCrm       chan struct{} // a semaphore: one crm command runs at a time
}

//go:embed assets
var assets embed.FS

// These are the largest request bodies, in bytes. An action comes with its preview, and is read only after the session is checked.
const (
	maxBody       = 16 << 10
	maxActionBody = 1 << 20
)

// Handler returns all routes of the console. It must be served only over TLS.
func (s *Server) Handler() http.Handler {
	s.checkingPassword, s.runningCrm = make(chan struct{}, 1), make(chan struct{}, 1)
	s.source = source.Open(s.Env)
	s.agents = ra.New(s.source)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { s.asset(w, "index.html") })
	mux.HandleFunc("GET /assets/{name}", func(w http.ResponseWriter, r *http.Request) { s.asset(w, r.PathValue("name")) })
	mux.HandleFunc("POST /session", s.signIn)
	mux.HandleFunc("DELETE /session", s.signOut)
	mux.Handle("GET /session", s.signedIn(func(_ *http.Request, x *session) (any, error) { return identity{x.name, x.token}, nil }))
	mux.Handle("GET /picture", s.signedIn(func(r *http.Request, _ *session) (any, error) { return s.overview(r.Context()) }))
	mux.HandleFunc("GET /live", s.live)
	mux.Handle("GET /explain", s.signedIn(s.explain))
	mux.Handle("GET /resource", s.signedIn(s.resource))
	mux.Handle("GET /node", s.signedIn(s.node))
	mux.Handle("GET /configuration", s.signedIn(s.configuration))
	mux.Handle("GET /failures", s.signedIn(s.failures))
	mux.Handle("GET /load", s.signedIn(s.load))
	mux.Handle("GET /directors", s.signedIn(func(r *http.Request, _ *session) (any, error) { return directorstate.Ask(r.Context(), s.Daemon) }))
	mux.Handle("GET /events", s.signedIn(s.events))
	mux.Handle("GET /history", s.signedIn(s.history))
	mux.Handle("GET /diff", s.signedIn(s.diff))
	mux.Handle("POST /permitted", s.signedIn(s.permitted))
	mux.Handle("POST /preview", s.signedIn(s.preview))
	mux.Handle("POST /act", s.signedIn(s.act))
	return s.guard(mux)
}

// policy is the Content-Security-Policy: the page may contact only this server, and run only its script files.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'none'; " +
	"base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// guard sets the security headers of every response, and refuses cross-origin requests.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if err := http.NewCrossOriginProtection().Check(r); err != nil {
			refuse(w, http.StatusForbidden, "this request was refused, because it came from another website")
			return
		}
		limit := int64(maxBody)
		if r.URL.Path == "/act" {
			limit = maxActionBody
		}
		r.Body = http.MaxBytesReader(w, r.Body, limit)
		next.ServeHTTP(w, r)
	})
}

func (s *Server) asset(w http.ResponseWriter, name string) {
	text, err := assets.ReadFile("assets/" + name)
	if err != nil {
		refuse(w, http.StatusNotFound, "there is no such page")
		return
	}
	w.Header().Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
	_, _ = w.Write(text) // an error means that the browser has disconnected
}

// identity is the signed-in user's name and CSRF token, for the page.
type identity struct {
	Name  string `json:"name"`
	Token string `json:"token"`
}

func (s *Server) signIn(w http.ResponseWriter, r *http.Request) {
	credentials, err := rpc.Decode[struct {
		Name     string `json:"name"`
		Password string `json:"password"`
	}](r.Body)
	if err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	hash, wait, err := s.verify(r.Context(), origin(r.RemoteAddr), credentials.Name, []byte(credentials.Password))
	switch {
	case err != nil:
		s.Log.Warn("nobody can sign in to the console", "err", err)
		refuse(w, http.StatusServiceUnavailable, "systoled is not responding on this node; try again, or use another node")
		return
	case wait > 0:
		refuse(w, http.StatusTooManyRequests, fmt.Sprintf("too many attempts; try again in %.0f min", math.Ceil(wait.Minutes())))
		return
	case hash == nil:
		s.Log.Warn("console sign-in failed: wrong name or password", "from", r.RemoteAddr)
		refuse(w, http.StatusUnauthorized, "incorrect name or password")
		return
	}
	sess := s.sessions.begin(credentials.Name, hash, time.Now())
	s.Log.Info("signed in to the console", "user", sess.name, "from", r.RemoteAddr)
	http.SetCookie(w, cookie(sess.id, int(sessionLife.Seconds())))
	reply(w, identity{sess.name, sess.token})
}

// verify checks a password, and returns the matching hash, nil for a mismatch, or how long the client must wait. Checks
// run one at a time, so that parallel requests gain no attempts. An unknown account takes as long as a known one.
func (s *Server) verify(ctx context.Context, from, name string, password []byte) (hash cluster.Secret, wait time.Duration, err error) {
	select {
	case s.checkingPassword <- struct{}{}:
		defer func() { <-s.checkingPassword }()
	case <-ctx.Done():
		return nil, 0, context.Cause(ctx)
	}
	now := time.Now()
	if wait := s.attempts.wait(from, name, now); wait > 0 {
		return nil, wait, nil
	}
	if hash, err = s.hash(ctx, name); err != nil {
		return nil, 0, err
	}
	if !account.Matches(hash, password) {
		s.attempts.failed(from, name, now)
		return nil, 0, nil
	}
	return hash, 0, nil
}

// hash returns an account's password hash, or nil if there is no such account.
func (s *Server) hash(ctx context.Context, name string) (cluster.Secret, error) {
	if account.Check(name) != nil {
		return nil, nil
	}
	v, err := secret.Admin{API: s.Daemon}.Here(ctx, account.Key(name))
	if e, refused := errors.AsType[*api.Error](err); refused && e.Code == api.CodeNoSuch {
		return nil, nil
	}
	return v.Value, err
}

// session returns a request's session, or nil. It ends a session whose account has a new password or was deleted.
func (s *Server) session(r *http.Request) *session {
	sess := s.sessions.lookup(r, time.Now())
	if sess == nil {
		return nil
	}
	if hash, err := s.hash(r.Context(), sess.name); err == nil && !bytes.Equal(hash, sess.hash) {
		s.sessions.end(sess.id)
		return nil
	}
	return sess // keeping the session is safe even if the daemon is down, because then no data can be read
}

func (s *Server) signOut(w http.ResponseWriter, r *http.Request) {
	if sess := s.sessions.lookup(r, time.Now()); sess != nil {
		s.sessions.end(sess.id)
	}
	http.SetCookie(w, cookie("", -1))
	reply(w, struct{}{})
}

// tokenHeader carries the session's CSRF token in every request that changes something.
const tokenHeader = "X-Systole-Token"

// signedIn wraps a JSON handler so that it requires a session, and so that its calls to the daemon name the user.
func (s *Server) signedIn(f func(*http.Request, *session) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sess := s.session(r)
		if sess == nil {
			refuse(w, http.StatusUnauthorized, "sign in first")
			return
		}
		if r.Method != http.MethodGet && r.Header.Get(tokenHeader) != sess.token {
			refuse(w, http.StatusForbidden, "this request did not come from the console's own page; reload the page")
			return
		}
		out, err := f(r.WithContext(asUser(r.Context(), sess.name)), sess)
		if err != nil {
			refuse(w, http.StatusConflict, err.Error())
			return
		}
		reply(w, out)
	})
}

// asUser returns a context in which requests to the daemon are made on behalf of an account.
func asUser(ctx context.Context, name string) context.Context {
	return api.WithPeer(ctx, api.Peer{User: name, UID: -1, GID: -1, Account: true})
}

func reply(w http.ResponseWriter, out any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out) // an error means that the browser has disconnected
}

func refuse(w http.ResponseWriter, status int, why string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": cmp.Or(why, http.StatusText(status))})
}
