package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/quorum"
	"systole/crm/consensus/transport"
)

// keyLife is the age at which the status asks for a new cluster key, because the gossip protocol's cipher limits a key's use.
const keyLife = 180 * 24 * time.Hour

// token makes a join token here, or on the DC if this node cannot sign.
func (s *Server) token(ctx context.Context, r TokenRequest) (TokenReply, error) {
	life := time.Duration(r.ValidSeconds) * time.Second
	switch {
	case r.ValidSeconds == 0:
		life = DefaultTokenLife
	case life < 0 || life > MaxTokenLife:
		return TokenReply{}, refuse(api.CodeUsage, "a token can be valid for up to %v, not %v", MaxTokenLife, life)
	}
	if _, ca := s.o.Dir.issuer(); ca == nil {
		return onDC(ctx, s, tokenRoute, r, func(context.Context, TokenRequest) (TokenReply, error) {
			return TokenReply{}, refuse(api.CodeUnavailable, "the DC does not hold the CA key yet: try again in a minute")
		})
	}
	text, expires, err := s.o.Dir.issueToken(s.o.Now(), life)
	if err != nil {
		return TokenReply{}, err
	}
	return TokenReply{text, expires}, s.auditRequest(ctx, "token", "valid until %s", expires.Format(time.RFC3339))
}

// status answers "crm cluster status".
func (s *Server) status(ctx context.Context, _ struct{}) (Status, error) {
	members, err := s.knownMembers(ctx)
	if err != nil {
		return Status{}, err
	}
	id, trust := s.o.Dir.Identity(), s.o.Dir.Trust()
	issuer, ca := s.o.Dir.issuer()
	dc, _ := s.o.Host.DC()
	removed := s.removed.Load() || s.disowned.Load()
	if dc == "" && s.probeMembers(ctx, members) {
		removed = true
	}
	st := Status{
		Cluster: id.Cluster, ClusterID: id.ClusterID, Node: id.Node, DC: dc, Members: members,
		CertEnds: s.o.Dir.Certificate().NotAfter, CAEnds: issuer.NotAfter,
		KeyAge: int(s.o.Now().Sub(trust.KeyMade).Hours() / 24), Generation: trust.Generation, HasCAKey: ca != nil,
		Outside: s.nonMembers(members),
	}
	for _, m := range members {
		if m.Voter {
			st.Voters++
			if m.Online {
				st.Online++
			}
		}
	}
	st.Majority = quorum.Of(st.Voters)
	if removed {
		// Omit all other warnings. That of a lost quorum would advise a recovery, which would create a second cluster.
		st.Warnings = []string{fmt.Sprintf("Node %s was removed from the cluster, and the other nodes refuse its connections. Stop systoled, delete %s, and join again with a new token.", id.Node, s.o.Dir.Path())}
		return st, nil
	}
	st.Warnings = s.JoinWarnings()
	if st.Warnings != nil { // the rest would describe a cluster that this node is not part of
		return st, nil
	}
	st.Warnings = append(warnings(st, trust, s.o.Dir.Certificate(), s.o.Now()), s.linkWarnings()...)
	return st, nil
}

// knownMembers returns the current members or, after helloTimeout, the last saved list. A node that has started without
// quorum cannot read the current ones, but its status must still show who is missing.
func (s *Server) knownMembers(ctx context.Context) ([]Member, error) {
	short, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	members, err := s.o.Host.Members(short)
	if err == nil || ctx.Err() != nil {
		return members, err
	}
	if last := s.o.Dir.Members(); len(last) > 0 {
		return last, nil
	}
	return nil, err
}

// helloTimeout is how long a node may take to answer a liveness probe.
const helloTimeout = time.Second

// probeMembers sets each member's Online by contacting it, because the CIB is stale without a DC. It returns true if a node
// rejects this one, which means that this node was removed or declared lost.
func (s *Server) probeMembers(ctx context.Context, members []Member) (refused bool) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	var mu sync.Mutex
	alive := map[string]bool{s.o.Dir.Identity().Node: true}
	s.eachPeer(ctx, members, func(ctx context.Context, m Member) {
		_, err := askPeer(ctx, s, m.Name, helloRoute, struct{}{})
		mu.Lock()
		defer mu.Unlock()
		if errors.Is(err, transport.ErrDisowned) {
			refused = true
		}
		alive[m.Name] = transport.Answered(err) || s.answersOnlyByUDP(m.Name)
	})
	for i := range members {
		members[i].Online = alive[members[i].Name]
	}
	return refused
}

// answersOnlyByUDP reports whether a node answers the UDP probes of a link on which TCP does not work.
func (s *Server) answersOnlyByUDP(node string) bool {
	onlyUDP := func(l transport.Link) bool {
		return l.State == transport.LinkNoTCP || l.State == transport.LinkSmallOnly
	}
	return s.o.Network != nil && slices.ContainsFunc(s.o.Network.Peer(node).Links, onlyUDP)
}

// Warnings returns whole sentences for status, each with its remedy.
func (s *Server) Warnings(ctx context.Context) []string {
	st, err := s.status(ctx, struct{}{})
	if err != nil {
		return nil
	}
	return st.Warnings
}

// warnings returns the warnings about quorum, votes, unfinished joins, certificates and keys, each with its remedy.
func warnings(st Status, t Trust, cert *x509.Certificate, now time.Time) []string {
	var w []string
	add := func(format string, args ...any) { w = append(w, fmt.Sprintf(format, args...)) }
	joined := 0 // the nodes that could vote; with exactly two, crm/node gives the advice for a pair instead
	for _, m := range st.Members {
		if m.RaftID != "" && !m.Auxiliary {
			joined++
		}
	}
	if st.DC == "" {
		lost := absentVoters(st)
		quorumLost := len(lost) > 0 && st.Voters-len(lost) < st.Majority
		if quorumLost && joined != 2 {
			add("Quorum is lost: the cluster has %d voters, and there is no answer from %s. Bring the missing nodes back. If, and only if, they are permanently lost, stop systoled here and run \"crm cluster recover --lost %s\".",
				st.Voters, strings.Join(lost, ", "), strings.Join(lost, " --lost "))
		} else {
			add("There is no DC at the moment.")
		}
	}
	if joined > 2 && st.Voters == 2 {
		add("%d nodes have joined, but only two of them have a vote, so losing either of those two may stop the cluster. Bring the non-voting nodes online so that they get a vote, or remove them from the cluster.", joined)
	}
	for _, name := range st.Outside {
		add("Node %s has not finished joining. Start systoled there if it is not running, or cancel the join with: crm cluster remove %s", name, name)
	}
	if left := cert.NotAfter.Sub(now); left < warnBefore {
		add("The certificate for node %s expires on %s and could not be renewed; see the systoled log. The cluster will keep working even after the certificate expires.", st.Node, cert.NotAfter.UTC().Format(time.DateOnly))
	}
	if now.Before(cert.NotBefore) {
		add("The certificate for node %s is not valid until %s, which means that the clock is wrong. Set the clock (chronyc makestep).", st.Node, cert.NotBefore.UTC().Format(time.RFC3339))
	}
	if st.CAEnds.Sub(now) < renewBefore {
		add("The cluster's CA expires on %s: run \"crm cluster rotate-keys --ca\".", st.CAEnds.UTC().Format(time.DateOnly))
	}
	if now.Sub(t.KeyMade) > keyLife {
		add("The cluster key is %d days old: run \"crm cluster rotate-keys\".", st.KeyAge)
	}
	if len(t.Keys) > 1 || len(t.Authorities) > 1 {
		add("A key rotation was not finished: run %q again.", rotateCommand(len(t.Authorities) > 1))
	}
	return w
}

func absentVoters(st Status) []string {
	var lost []string
	for _, m := range st.Members {
		if m.Voter && !m.Online && m.Name != st.Node {
			lost = append(lost, m.Name)
		}
	}
	return lost
}
