package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// This file distributes the [Trust] (cluster keys, CAs and revocations) and rotates the keys. The DC pushes each new
// version to all nodes, and every node also polls the others for a version that it has missed.

// peerTimeout bounds one request to a node, including a certificate renewal that the request may trigger there.
const peerTimeout = 10 * time.Second

// lateNode is a node to which a push has failed.
type lateNode struct {
	node string
	err  error
}

// pushTrust applies t here, and sends it to all other members except the named one. It returns the nodes that it did not reach.
func (s *Server) pushTrust(ctx context.Context, t Trust, except string) ([]lateNode, error) {
	if err := s.applyTrust(ctx, t); err != nil {
		return nil, err
	}
	members, err := s.o.Host.Members(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var late []lateNode
	s.eachPeer(ctx, members, func(ctx context.Context, m Member) {
		if m.Name == except {
			return
		}
		if _, err := askPeer(ctx, s, m.Name, adoptRoute, json.RawMessage(t.encode())); err != nil {
			mu.Lock()
			defer mu.Unlock()
			late = append(late, lateNode{m.Name, err})
		}
	})
	slices.SortFunc(late, func(a, b lateNode) int { return cmp.Compare(a.node, b.node) })
	return late, nil
}

// eachPeer calls f for all members but this node, at once, and waits.
func (s *Server) eachPeer(ctx context.Context, members []Member, f func(context.Context, Member)) {
	self := s.o.Dir.Identity().Node
	var wg sync.WaitGroup
	for _, m := range members {
		if m.Name == self {
			continue
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, peerTimeout)
			defer cancel()
			f(ctx, m)
		})
	}
	wg.Wait()
}

// applyTrust stores t if it is newer, uses it for new connections, and then fetches the CA key and renews the certificate
// as needed. The renewal may succeed even if t no longer accepts this node's certificate.
func (s *Server) applyTrust(ctx context.Context, t Trust) error {
	changed, err := s.o.Dir.adopt(t)
	if err != nil || !changed {
		return err
	}
	s.o.Log.Info("the cluster's keys or certificates have changed", "generation", t.Generation)
	return errors.Join(s.reload(), s.refreshCredentials(ctx))
}

func (s *Server) handleTrustPush(ctx context.Context, raw json.RawMessage) (struct{}, error) {
	t, err := parseTrust(raw)
	if err != nil {
		return struct{}{}, refuse(api.CodeConfig, "%v", err)
	}
	return struct{}{}, s.applyTrust(ctx, t)
}

// trustRequest asks for a trust newer than the one described.
type trustRequest struct {
	Generation uint64 `json:"generation"`
	Digest     Secret `json:"digest"`
}

type trustReply struct {
	Trust  json.RawMessage `json:"trust,omitempty"` // nothing when there is none newer
	Issued certificates    `json:"issued,omitempty"`
}

// handleTrustPull returns the issued certificates, and this node's trust if it is newer than the requester's.
func (s *Server) handleTrustPull(_ context.Context, r trustRequest) (trustReply, error) {
	t := s.o.Dir.Trust()
	reply := trustReply{Issued: s.o.Dir.issued()}
	if t.order(r.Generation, r.Digest) > 0 {
		reply.Trust = t.encode()
	}
	return reply, nil
}

// pullTrust fetches and applies the newest trust of all peers. It fails if all that respond reject this node as removed.
func (s *Server) pullTrust(ctx context.Context) error {
	var mu sync.Mutex
	newest := s.o.Dir.Trust()
	question := trustRequest{newest.Generation, newest.digest()}
	answered, refused := 0, 0
	issued := certificates{}
	s.eachPeer(ctx, s.o.Dir.Members(), func(ctx context.Context, m Member) {
		r, err := askPeer(ctx, s, m.Name, trustRoute, question)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case errors.Is(err, transport.ErrDisowned):
			refused++
			return
		case err != nil:
			return
		}
		answered++
		for name, c := range r.Issued {
			if c.Generation >= issued[name].Generation {
				issued[name] = c
			}
		}
		if r.Trust == nil {
			return
		}
		t, err := parseTrust(r.Trust)
		if err != nil {
			s.o.Log.Warn("the cluster's keys and certificates could not be parsed", "peer", m.Name, "err", err)
			return
		}
		if t.newerThan(newest) {
			newest = t
		}
	})
	s.removed.Store(refused > 0 && answered == 0)
	if s.removed.Load() {
		return fmt.Errorf("every reachable node rejected this node: %w", transport.ErrRevoked)
	}
	return errors.Join(s.applyTrust(ctx, newest), s.o.Dir.recordIssued(issued))
}

// rotate replaces the cluster key, and optionally the CA, on the DC. The steps are: install the new key, use it, and remove
// the old one. All nodes can communicate after each step, so an interrupted rotation can be started again.
func (s *Server) rotate(ctx context.Context, r RotateRequest) (Report, error) {
	return onDC(ctx, s, rotateRoute, r, func(ctx context.Context, r RotateRequest) (Report, error) {
		if !s.changing.TryLock() {
			return Report{}, errChanging
		}
		defer s.changing.Unlock()
		if err := s.pullTrust(ctx); err != nil { // a former DC may have made a newer one
			return Report{}, err
		}
		var ca *authority
		var caDER []byte
		if r.CA {
			var err error
			if ca, err = newAuthority(s.o.Dir.Identity().Cluster, s.o.Now()); err != nil {
				return Report{}, err
			}
			caDER = ca.cert.Raw
		}
		return s.rotateSteps(ctx, r, ca, []trustStep{
			{"install", func(t Trust) Trust { return t.installing(random(32), caDER) }},
			{stepUse, func(t Trust) Trust { return t.using(r.CA, s.o.Now()) }},
			{"remove", Trust.removing},
		})
	})
}

const stepUse = "use"

// trustStep makes the next trust of a rotation.
type trustStep struct {
	name string
	make func(Trust) Trust
}

// rotateSteps pushes the trust of each step. Without r.Force, it stops if a node misses any step but the last.
func (s *Server) rotateSteps(ctx context.Context, r RotateRequest, ca *authority, steps []trustStep) (Report, error) {
	var report Report
	var late, withOldCA []lateNode
	for i, step := range steps {
		if step.name == stepUse && ca != nil { // store the new CA key only now, because it overwrites the key that has signed so far
			key, err := encodeKey(ca.key)
			if err != nil {
				return report, err
			}
			if err := s.o.Dir.setCAKey(key); err != nil {
				return report, err
			}
		}
		var err error
		if late, err = s.pushTrust(ctx, step.make(s.o.Dir.Trust()), ""); err != nil {
			return report, err
		}
		if step.name == stepUse && r.CA {
			withOldCA = late
		}
		last := i == len(steps)-1 // a node that misses the last step only accepts the old key for longer
		if len(late) > 0 && !r.Force && !last {
			consequence := ""
			if r.CA {
				consequence = ", after which the absent nodes must be removed and join again"
			}
			return report, refuse(api.CodeTemporary, "%s. The rotation stopped after step %d of %d (%s); both the old and the new keys are still valid. "+
				"Run %q when all nodes are responding, or now with --force%s",
				describeLate(late), i+1, len(steps), step.name, rotateCommand(r.CA), consequence)
		}
	}
	what, where := "cluster key", "all nodes"
	for _, l := range late {
		where = "all other nodes"
		outcome := "it will fetch the new keys when it is back"
		if slices.ContainsFunc(withOldCA, func(o lateNode) bool { return o.node == l.node }) {
			outcome = "it is locked out by the new CA. " + s.joinAgain(l.node)
		}
		report.Done = append(report.Done, fmt.Sprintf("During the key rotation, node %s did not respond; %s.", l.node, outcome))
	}
	if r.CA {
		what = "cluster key, CA and all certificates"
	}
	report.Done = append(report.Done, fmt.Sprintf("Replaced the %s on %s (generation %d).", what, where, s.o.Dir.Trust().Generation))
	return report, s.auditRequest(ctx, "rotate-keys", "%s", what)
}

func rotateCommand(withCA bool) string {
	if withCA {
		return "crm cluster rotate-keys --ca"
	}
	return "crm cluster rotate-keys"
}

func describeLate(late []lateNode) string {
	var parts []string
	for _, l := range late {
		parts = append(parts, fmt.Sprintf("node %s: %v", l.node, l.err))
	}
	return strings.Join(parts, "; ")
}
