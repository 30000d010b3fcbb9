package cluster

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/consensus/transport"
)

// Trust is the security state that all nodes share: cluster keys, CA certificates and revocations. The DC creates each new
// generation, and a node adopts any newer one that a peer offers. A Trust is immutable.
type Trust struct {
	ClusterID  string `json:"cluster_id"`
	Generation uint64 `json:"generation"`
	// Keys are the symmetric cluster keys. The first one encrypts, and all of them decrypt.
	Keys    []Secret  `json:"keys"`
	KeyMade time.Time `json:"key_made"` // when the first key came into use
	// Authorities are the CA certificates, in DER. The first one signs, and all of them are trusted.
	Authorities [][]byte `json:"authorities"`
	// Revoked maps the name of a removed node to the generation of its removal.
	Revoked map[string]uint64 `json:"revoked,omitempty"`
}

// maxKeys bounds the keys held at once. A rotation needs two, and three if it follows an interrupted rotation.
const maxKeys = 3

func parseTrust(b []byte) (Trust, error) {
	var t Trust
	if err := json.Unmarshal(b, &t); err != nil {
		return Trust{}, fmt.Errorf("cannot parse the cluster's keys and certificates: %w", err)
	}
	if t.ClusterID == "" || len(t.Authorities) == 0 || len(t.Keys) == 0 || len(t.Keys) > maxKeys {
		return Trust{}, fmt.Errorf("the cluster's keys and certificates are incomplete: cluster id %q, %d CA certificates, %d keys", t.ClusterID, len(t.Authorities), len(t.Keys))
	}
	for _, k := range t.Keys {
		if len(k) != transport.KeySize {
			return Trust{}, fmt.Errorf("a cluster key has %d bytes, expected %d", len(k), transport.KeySize)
		}
	}
	_, err := t.certificates()
	return t, err
}

func (t Trust) encode() []byte {
	b, err := json.MarshalIndent(t, "", " ")
	if err != nil {
		panic("cluster: trust does not marshal: " + err.Error()) // plain data only
	}
	return b
}

func (t Trust) certificates() ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for _, der := range t.Authorities {
		ca, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("invalid CA certificate: %w", err)
		}
		all = append(all, ca)
	}
	return all, nil
}

// digest returns a hash of the Trust. It reveals nothing of the keys, but is kept out of logs anyway.
func (t Trust) digest() Secret {
	sum := sha256.Sum256(t.encode())
	return sum[:]
}

// order compares t with another Trust, and is positive if t is newer. Two DCs may create the same generation, if the first lost
// its role halfway. The digest then breaks the tie, in the same way on every node.
func (t Trust) order(generation uint64, digest Secret) int {
	return cmp.Or(cmp.Compare(t.Generation, generation), bytes.Compare(t.digest(), digest))
}

func (t Trust) newerThan(old Trust) bool { return t.order(old.Generation, old.digest()) > 0 }

// next returns a copy to change, one generation later.
func (t Trust) next() Trust {
	t.Generation++
	t.Keys = slices.Clone(t.Keys)
	t.Authorities = slices.Clone(t.Authorities)
	t.Revoked = maps.Clone(t.Revoked)
	return t
}

// revoking returns the next trust, which rejects the nodes' current certificates. A node that joins again under the same
// name gets a certificate of a later generation, which is accepted.
func (t Trust) revoking(names ...string) Trust {
	n := t.next()
	if n.Revoked == nil {
		n.Revoked = map[string]uint64{}
	}
	for _, name := range names {
		n.Revoked[name] = t.Generation
	}
	return n
}

// forSoleSurvivor returns the trust after a recovery. It revokes the other nodes, and replaces the key in a single step, so
// that their heartbeats and gossip are rejected too.
func (t Trust) forSoleSurvivor(others []string, now time.Time) Trust {
	n := t.revoking(others...)
	n.Keys = []Secret{random(transport.KeySize)}
	n.KeyMade = now.UTC().Truncate(time.Second)
	return n
}

// A key rotation has the three steps below, so that nodes that are one step apart can still decrypt each other's messages.

// installing is step 1: it appends a new key, and a new CA unless ca is nil. Nodes accept them, but do not use them yet.
func (t Trust) installing(key Secret, ca []byte) Trust {
	n := t.next()
	n.Keys = append(n.Keys[:min(len(n.Keys), maxKeys-1)], key)
	if ca != nil {
		n.Authorities = append(n.Authorities, ca)
	}
	return n
}

// using is step 2: it moves the new key, and the new CA if ca is true, to the front, so that nodes use them.
func (t Trust) using(ca bool, now time.Time) Trust {
	n := t.next()
	n.Keys = rotated(n.Keys)
	n.KeyMade = now.UTC().Truncate(time.Second)
	if ca {
		n.Authorities = rotated(n.Authorities)
	}
	return n
}

// removing is step 3: it drops all keys and CAs except the first.
func (t Trust) removing() Trust {
	n := t.next()
	n.Keys = n.Keys[:1]
	n.Authorities = n.Authorities[:1]
	return n
}

func rotated[T any](s []T) []T {
	last := len(s) - 1
	return append([]T{s[last]}, s[:last]...)
}
