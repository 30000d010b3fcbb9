package console

import (
	"crypto/rand"
	"net/http"
	"sync"
	"time"

	"systole/crm/service/cluster"
)

// These constants limit how long sessions last, and how many there are.
const (
	sessionIdle = time.Hour // the longest time without a request; an open page keeps its session alive
	sessionLife = 12 * time.Hour
	maxSessions = 256
)

// cookieName has the __Host- prefix, with which browsers accept the cookie only over HTTPS, and only for this exact host.
const cookieName = "__Host-systole"

// session is one sign-in of a user. It is immutable.
type session struct {
	id, name string
	hash     cluster.Secret // the password's hash at sign-in; a new password ends the session
	token    string         // proves that a request comes from the console's own page
	since    time.Time
}

// sessions stores the sessions in memory, so a restart ends them. It is safe for concurrent use.
type sessions struct {
	mu   sync.Mutex
	all  map[string]*session  // by ID
	seen map[string]time.Time // the time of each session's last request
}

// begin creates a session. At the limit, it ends the least recently used one.
func (s *sessions) begin(name string, hash cluster.Secret, now time.Time) *session {
	sess := &session{id: rand.Text(), name: name, hash: hash, token: rand.Text(), since: now}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all, s.seen = map[string]*session{}, map[string]time.Time{}
	}
	oldest := ""
	for id := range s.all {
		if s.expired(id, now) {
			s.drop(id)
		} else if oldest == "" || s.seen[id].Before(s.seen[oldest]) {
			oldest = id
		}
	}
	if len(s.all) >= maxSessions {
		s.drop(oldest)
	}
	s.all[sess.id], s.seen[sess.id] = sess, now
	return sess
}

func (s *sessions) expired(id string, now time.Time) bool {
	return now.Sub(s.seen[id]) > sessionIdle || now.Sub(s.all[id].since) > sessionLife
}

func (s *sessions) drop(id string) {
	delete(s.all, id)
	delete(s.seen, id)
}

// lookup returns the unexpired session that a request's cookie names, or nil, and records its use.
func (s *sessions) lookup(r *http.Request, now time.Time) *session {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sess := s.all[c.Value]
	if sess == nil {
		return nil
	}
	if s.expired(sess.id, now) {
		s.drop(sess.id)
		return nil
	}
	s.seen[sess.id] = now
	return sess
}

func (s *sessions) end(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(id)
}

func cookie(value string, age int) *http.Cookie {
	return &http.Cookie{Name: cookieName, Value: value, Path: "/", MaxAge: age, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode}
}
