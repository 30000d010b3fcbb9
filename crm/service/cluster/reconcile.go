package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/service/rpc"
)

// Run reconciles at startup, and then after 1, 2, 4, … up to 15 seconds. So a new node gets its keys soon, and a node
// that was cut off catches up within the longest interval.
const (
	firstInterval        = time.Second
	maxReconcileInterval = 15 * time.Second
)

// Run keeps the member list, the keys and this node's certificate up to date until ctx is done. It retries after an error,
// and logs the error once.
func (s *Server) Run(ctx context.Context) error {
	if sentence := transport.Expiry(s.o.Dir.Certificate(), s.o.Now()); sentence != "" {
		s.o.Log.Warn("this node's certificate is outside its validity period", "reason", sentence)
	}
	s.probeMembership(ctx)
	lastLogged := ""
	for interval := firstInterval; ; interval = min(2*interval, maxReconcileInterval) {
		if err := s.reconcile(ctx); err == nil {
			lastLogged = ""
		} else if ctx.Err() == nil && err.Error() != lastLogged {
			lastLogged = err.Error()
			s.o.Log.Warn("the member list, keys or certificate could not be updated; retrying", "err", err)
		}
		if !wake.Sleep(ctx, interval) {
			return nil
		}
	}
}

// reconcile saves the member list, fetches newer keys from the peers, and refreshes this node's credentials.
func (s *Server) reconcile(ctx context.Context) error {
	var errs []error
	members, err := s.o.Host.Members(ctx)
	if err == nil && len(members) > 0 {
		err = s.o.Dir.setMembers(members)
	}
	errs = append(errs, err, s.pullTrust(ctx), s.refreshCredentials(ctx))
	return errors.Join(errs...)
}

// refreshCredentials fetches the CA key if this node should hold it, and renews the certificate if that is due.
func (s *Server) refreshCredentials(ctx context.Context) error {
	return errors.Join(s.fetchCAKey(ctx), s.renew(ctx))
}

// renew replaces this node's certificate if that is due. A node without the CA key asks another node to sign.
func (s *Server) renew(ctx context.Context) error {
	issuer, ca := s.o.Dir.issuer()
	now, node := s.o.Now(), s.o.Dir.Identity().Node
	if !renewalDue(s.o.Dir.Certificate(), issuer, now) {
		return nil
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	csr, err := request(node, key)
	if err != nil {
		return err
	}
	var der []byte
	if ca != nil {
		der, err = ca.issue(csr, node, s.o.Dir.Trust().Generation, now)
	} else {
		der, err = s.askForCertificate(ctx, csr)
	}
	if err != nil {
		return fmt.Errorf("cannot renew the certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	notValidYet := err == nil && now.Before(cert.NotBefore)
	if notValidYet && s.o.Dir.Certificate().CheckSignatureFrom(issuer) == nil { // keep the old one while its CA is still current
		return errors.New("cannot renew the certificate: the new certificate is not valid yet, so either this node's clock or the signing node's clock is wrong")
	}
	return s.install(der, key)
}

func (s *Server) install(der []byte, key *ecdsa.PrivateKey) error {
	if err := s.o.Dir.setCertificate(der, key); err != nil {
		return err
	}
	s.o.Log.Info("certificate renewed", "until", s.o.Dir.Certificate().NotAfter)
	return s.reload()
}

type renewRequest struct {
	Request []byte `json:"request"`
}

type renewReply struct {
	Certificate []byte `json:"certificate"`
}

// askForCertificate asks the DC and then the other nodes to sign a certificate request. Any node with the CA key can sign.
func (s *Server) askForCertificate(ctx context.Context, csr []byte) ([]byte, error) {
	dc, _ := s.o.Host.DC()
	var errs []error
	for _, node := range s.peersToAsk(dc) {
		r, err := askPeer(ctx, s, node, renewRoute, renewRequest{csr})
		if err == nil {
			return r.Certificate, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// renewFor signs a new certificate for the requesting node. A certificate of this cluster, even an expired one, is enough proof.
func (s *Server) renewFor(ctx context.Context, r renewRequest) (renewReply, error) {
	_, ca := s.o.Dir.issuer()
	if ca == nil {
		return renewReply{}, refuse(api.CodeUnavailable, "node %s does not hold the CA key", s.o.Dir.Identity().Node)
	}
	der, err := s.sign(ca, r.Request, rpc.Sender(ctx), s.o.Now())
	return renewReply{der}, err
}

type caKeyReply struct {
	Key Secret `json:"key"`
}

// fetchCAKey gets the CA key if this node votes and does not have it.
func (s *Server) fetchCAKey(ctx context.Context) error {
	if _, ca := s.o.Dir.issuer(); ca != nil {
		return nil
	}
	self, ok := find(s.o.Dir.Members(), s.o.Dir.Identity().Node)
	if !ok || !self.Voter {
		return nil
	}
	dc, _ := s.o.Host.DC()
	var errs []error
	for _, node := range s.peersToAsk(dc) {
		r, err := askPeer(ctx, s, node, caKeyRoute, struct{}{})
		if err == nil && len(r.Key) > 0 {
			err = s.o.Dir.setCAKey(r.Key)
			if err == nil {
				return nil
			}
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cannot fetch the CA key: %w", err)
	}
	return nil
}

func (s *Server) giveCAKey(ctx context.Context, _ struct{}) (caKeyReply, error) {
	members, err := s.o.Host.Members(ctx)
	if err != nil {
		return caKeyReply{}, err
	}
	if m, ok := find(members, rpc.Sender(ctx)); !ok || !m.Voter {
		return caKeyReply{}, refuse(api.CodePrivilege, "node %s is not a voter; only voters hold the CA key", rpc.Sender(ctx))
	}
	key, err := s.o.Dir.caKey()
	return caKeyReply{key}, err
}
