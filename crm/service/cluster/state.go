package cluster

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/transport"
)

// Identity returns this node's identity.
func (d *Dir) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.identity
}

// Trust returns the cluster's keys, CAs and revocations, as this node has them.
func (d *Dir) Trust() Trust {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.trust
}

// Certificate returns this node's certificate.
func (d *Dir) Certificate() *x509.Certificate {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cert.Leaf
}

// Credentials returns the certificates for TLS between nodes, and the keys for datagrams and gossip.
func (d *Dir) Credentials() transport.Credentials {
	d.mu.Lock()
	defer d.mu.Unlock()
	cas, err := d.trust.certificates()
	if err != nil {
		panic("cluster: trust was checked when it was read: " + err.Error())
	}
	c := transport.Credentials{Certificate: d.cert, Authorities: cas, Revoked: d.trust.Revoked}
	// Append the issuing CA to the chain, so that a joining machine can compare it with the fingerprint in its token.
	c.Certificate.Certificate = [][]byte{d.cert.Leaf.Raw}
	for _, ca := range cas {
		if d.cert.Leaf.CheckSignatureFrom(ca) == nil {
			c.Certificate.Certificate = append(c.Certificate.Certificate, ca.Raw)
		}
	}
	for _, k := range d.trust.Keys {
		c.Keys = append(c.Keys, k)
	}
	return c
}

// issuer returns the certificate of the CA that signs now. ca is nil unless this node has that CA's key.
func (d *Dir) issuer() (cert *x509.Certificate, ca *authority) {
	d.mu.Lock()
	defer d.mu.Unlock()
	cert, err := x509.ParseCertificate(d.trust.Authorities[0])
	if err != nil {
		panic("cluster: trust was checked when it was read: " + err.Error())
	}
	if d.ca != nil && d.ca.cert.Equal(cert) {
		ca = d.ca
	}
	return cert, ca
}

// FirstCIB returns the CIB that a bootstrapping node begins with, nil for others.
func (d *Dir) FirstCIB() ([]byte, error) {
	if !d.Identity().Bootstrap {
		return nil, nil
	}
	doc, err := d.read(fileFirstCIB, true)
	if err != nil {
		return nil, err
	}
	if _, err := cib.ParseCIB(bytes.Clone(doc)); err != nil {
		return nil, d.damagedError(fileFirstCIB, err)
	}
	return doc, nil
}

// FirstEvents returns the events that a restored cluster begins with, nil for others.
func (d *Dir) FirstEvents() (events []api.HistoryEvent, err error) {
	if !d.Identity().Bootstrap {
		return nil, nil
	}
	err = readOptional(d, fileFirstEvents, &events, "the backup's history of events is lost")
	return events, err
}

// Bootstrapped is called once the first CIB is committed. It clears Identity.Bootstrap, and deletes the first CIB and events.
func (d *Dir) Bootstrapped() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.identity.Bootstrap {
		return nil
	}
	next := d.identity
	next.Bootstrap = false
	if err := d.writeJSON(fileIdentity, next); err != nil {
		return err
	}
	d.identity = next
	return d.remove(fileFirstCIB, fileFirstEvents)
}

// Members returns the last saved list of members, including this node. A starting node finds its peers by it.
func (d *Dir) Members() []Member {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.members)
}

// setMembers saves the list of members, without their online state. It writes the file only if the list has changed.
func (d *Dir) setMembers(all []Member) error {
	all = slices.Clone(all)
	for i := range all {
		all[i].Online, all[i].Since = false, time.Time{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Equal(all, d.members) {
		return nil
	}
	if err := d.writeJSON(fileMembers, all); err != nil {
		return err
	}
	d.members = all
	return nil
}

// adopt stores t if it is newer than the current trust, and reports whether it was.
func (d *Dir) adopt(t Trust) (changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t.ClusterID != d.trust.ClusterID {
		return false, refuse(api.CodeConfig, "received the keys and certificates of cluster %s, but this node belongs to cluster %s", t.ClusterID, d.trust.ClusterID)
	}
	if !t.newerThan(d.trust) {
		return false, nil
	}
	if err := d.saveFormerKeys(t); err != nil {
		return false, err
	}
	if err := d.write(fileTrust, t.encode()); err != nil {
		return false, err
	}
	d.trust = t
	return true, nil
}

func (d *Dir) setCertificate(der []byte, key *ecdsa.PrivateKey) error {
	cert, err := nodeCertificate(der, key)
	if err != nil {
		return fmt.Errorf("invalid certificate: %w", err)
	}
	keyPEM, err := encodeKey(key)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.write(fileNode, append(encodePEM(pemCertificate, der), keyPEM...)); err != nil {
		return err
	}
	d.cert = cert
	return nil
}

// setCAKey stores a CA key. It fails unless the key belongs to one of the trusted CAs.
func (d *Dir) setCAKey(keyPEM Secret) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	ca, err := caFrom(d.trust, keyPEM)
	if err != nil {
		return fmt.Errorf("invalid CA key: %w", err)
	}
	if ca == nil {
		return errors.New("the CA key does not belong to any CA of this cluster")
	}
	if err := d.write(fileCAKey, keyPEM); err != nil {
		return err
	}
	d.ca = ca
	return nil
}

// caKey returns the CA key this node holds, nil without one.
func (d *Dir) caKey() (Secret, error) {
	_, ca := d.issuer()
	if ca == nil {
		return nil, nil
	}
	return encodeKey(ca.key)
}

func (d *Dir) issueToken(now time.Time, life time.Duration) (text string, expires time.Time, err error) {
	cert, _ := d.issuer()
	d.mu.Lock()
	defer d.mu.Unlock()
	keep := forgetExpired(d.tokens, now)
	if len(keep) >= maxIssued {
		return "", time.Time{}, refuse(api.CodeTemporary, "this node has issued too many join tokens recently (%d): create the token on another node, or try again tomorrow", len(keep))
	}
	t := newToken(d.identity.Node, transport.FingerprintOf(cert))
	expires = now.Add(life).UTC().Truncate(time.Second)
	keep = append(keep, t.record(expires))
	if err := d.writeJSON(fileTokens, keep); err != nil {
		return "", time.Time{}, err
	}
	d.tokens = keep
	return t.text(), expires, nil
}

// checkToken returns an error unless the request's token is valid. It does not spend the token.
func (d *Dir) checkToken(r joinRequest, now time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, err := spend(d.tokens, r.TokenID, r.Secret, r.Node, now)
	return err
}

// spendToken marks a token as used. The mark is on disk before it returns, so that a crash cannot make the token valid again.
func (d *Dir) spendToken(id string, secret Secret, node string, now time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next, err := spend(d.tokens, id, secret, node, now)
	if err != nil {
		return err
	}
	if err := d.writeJSON(fileTokens, next); err != nil {
		return err
	}
	d.tokens = next
	return nil
}

// retire deletes the identity, keys and secrets of a node that has left. The next init or join deletes the Raft store.
func (d *Dir) retire(cause string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.write(fileLeft, []byte(cause)); err != nil {
		return err
	}
	return d.remove(fileIdentity, fileNode, fileCAKey, fileTrust, fileFormer, fileTokens, fileMembers, fileLinks, fileIssued, fileFirstCIB, fileFirstEvents, dirSecrets)
}

// remove deletes those of the files that are there, durably.
func (d *Dir) remove(names ...string) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, os.RemoveAll(d.file(name)))
	}
	return errors.Join(append(errs, d.sync())...)
}

// Audit is one line of audit.log: what was done to the cluster by hand.
type Audit struct {
	Time   time.Time `json:"time"`
	User   string    `json:"user"`
	Action string    `json:"action"`
	What   string    `json:"what"`
}

// audit appends a record, durably.
func (d *Dir) audit(a Audit) error {
	line, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("cannot write the audit record: %w", err)
	}
	f, err := os.OpenFile(d.file(fileAudit), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("cannot write the audit record: %w", err)
	}
	_, err = f.Write(append(line, '\n'))
	return withDiskFullHint(errors.Join(err, f.Sync(), f.Close()))
}
