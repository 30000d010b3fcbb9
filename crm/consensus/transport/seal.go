package transport

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync/atomic"
)

// A sealed datagram is
//
//	channel 1 | salt 16 | nonce 12 | AES-256-GCM(payload) | tag 16
//
// under the key DeriveKey(cluster key, salt, "beat"), with the channel as additional data. The salt has a hash of the node's
// name, 64 random bits of the process and a count of its sealers, so no two sealers use the same key. The nonce is 32 random bits
// and a 64-bit counter, so one process never uses a nonce twice. A virtual machine that is resumed twice from one snapshot
// repeats the counter; the random bits then differ, except with a chance of one in 2³². A key that all nodes shared would reach
// the limit of 2³² messages for random nonces (NIST SP 800-38D, 8.3) within weeks.
//
// An old datagram that somebody sends again does no harm, so there is no protection against that: a lease
// begins when the beat was sent, and nodes ignore older terms and sequence numbers
// (crm/consensus/lease/DESIGN.md).
const (
	saltSize     = 16
	nonceSize    = 12
	tagSize      = 16
	sealOverhead = saltSize + nonceSize + tagSize
)

const beatPurpose = "beat"

// sealer encrypts datagrams with a key of its own. It is safe for concurrent use.
type sealer struct {
	salt  [saltSize]byte
	aead  cipher.AEAD
	count atomic.Uint64
}

// newSender returns the identity of this daemon process, with a new random Run.
func newSender(name string) Sender {
	var run [8]byte
	rand.Read(run[:]) // never fails (crypto/rand)
	return Sender{MarkOf(name), max(binary.BigEndian.Uint64(run[:]), 1)}
}

// sealers counts the sealers of this process.
var sealers atomic.Uint32

// senderOf reads the sender from a salt.
func senderOf(salt []byte) Sender {
	return Sender{binary.BigEndian.Uint32(salt), binary.BigEndian.Uint64(salt[4:])}
}

func newSealer(clusterKey []byte, from Sender) *sealer {
	s := &sealer{}
	binary.BigEndian.PutUint32(s.salt[:], from.Mark)
	binary.BigEndian.PutUint64(s.salt[4:], from.Run)
	binary.BigEndian.PutUint32(s.salt[12:], sealers.Add(1))
	s.aead = newAEAD(clusterKey, s.salt[:])
	return s
}

// seal encrypts the payload and appends it to head. Nobody can change head without being noticed.
func (s *sealer) seal(head, payload []byte) []byte {
	var nonce [nonceSize]byte
	rand.Read(nonce[:4])
	binary.BigEndian.PutUint64(nonce[4:], s.count.Add(1)-1)
	out := append(head, s.salt[:]...)
	out = append(out, nonce[:]...)
	return s.aead.Seal(out, nonce[:], payload, head)
}

// opener decrypts datagrams of everybody who has one of its keys. It is not safe for
// concurrent use; see Secure.opening.
type opener struct {
	keys  [][]byte
	known map[[saltSize]byte]cipher.AEAD
}

// maxKnown is how many derived keys are kept. Only a datagram that could be decrypted adds
// one, so nobody outside the cluster can fill the table. Each start of a daemon adds one.
const maxKnown = 1024

func newOpener(keys [][]byte) *opener {
	return &opener{keys, map[[saltSize]byte]cipher.AEAD{}}
}

// open decrypts what follows head in a datagram.
func (o *opener) open(head, sealed []byte) (payload []byte, ok bool) {
	if len(sealed) < sealOverhead {
		return nil, false
	}
	salt := [saltSize]byte(sealed)
	nonce, box := sealed[saltSize:saltSize+nonceSize], sealed[saltSize+nonceSize:]
	if aead := o.known[salt]; aead != nil {
		payload, err := aead.Open([]byte{}, nonce, box, head)
		return payload, err == nil
	}
	for _, k := range o.keys {
		aead := newAEAD(k, salt[:])
		if payload, err := aead.Open([]byte{}, nonce, box, head); err == nil {
			if len(o.known) >= maxKnown {
				clear(o.known)
			}
			o.known[salt] = aead
			return payload, true
		}
	}
	return nil, false
}

func newAEAD(clusterKey, salt []byte) cipher.AEAD {
	block, err := aes.NewCipher(DeriveKey(clusterKey, salt, beatPurpose))
	if err != nil {
		panic("transport: cannot create the AES cipher for heartbeats: " + err.Error())
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic("transport: cannot set up AES-GCM for heartbeats: " + err.Error())
	}
	return aead
}

// KeySize is the length of a cluster key in bytes.
const KeySize = 32

// DeriveKey makes the 32-byte key for one purpose from a cluster key (HKDF with
// SHA-256, RFC 5869). Different purposes must never share a key. salt may be nil.
func DeriveKey(clusterKey, salt []byte, purpose string) []byte {
	k, err := hkdf.Key(sha256.New, clusterKey, salt, "systole v1 "+purpose, KeySize)
	if err != nil {
		panic("transport: hkdf refuses 32 bytes: " + err.Error()) // only lengths above 255 hashes are refused
	}
	return k
}
