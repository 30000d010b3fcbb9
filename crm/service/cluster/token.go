package cluster

import (
	"bufio"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/consensus/transport"
)

// A token is typed or pasted by a person, so it carries its own check sum:
//
//	systole1-base64url( id 8 | secret 16 | CA fingerprint 32 | issuer's name | crc32 4 )
const (
	tokenPrefix = "systole1-"
	tokenID     = 8
	tokenSecret = 16
	tokenFixed  = tokenID + tokenSecret + sha256.Size
)

type token struct {
	id     [tokenID]byte
	secret Secret
	ca     transport.Fingerprint
	issuer string // the node that has issued it, and alone can redeem it
}

func newToken(issuer string, ca transport.Fingerprint) token {
	return token{[tokenID]byte(random(tokenID)), random(tokenSecret), ca, issuer}
}

// text encodes the token for the user. No other function may reveal its secret.
func (t token) text() string {
	b := slices.Concat(t.id[:], t.secret, t.ca[:], []byte(t.issuer))
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(b)
}

// errToken does not quote the text that was read, because that may be almost a valid token.
var errToken = errors.New("the join token is incomplete: copy the whole token that \"crm cluster token\" printed; it begins with systole1-")

func parseToken(text string) (token, error) {
	coded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok || strings.ContainsAny(coded, "\r\n") { // the base64 decoder would silently skip line breaks
		return token{}, errToken
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(coded)
	if err != nil || len(b) < tokenFixed+1+4 { // at least 1 byte of issuer, and 4 of checksum
		return token{}, errToken
	}
	b, sum := b[:len(b)-4], b[len(b)-4:]
	if binary.BigEndian.Uint32(sum) != crc32.ChecksumIEEE(b) {
		return token{}, errToken
	}
	t := token{
		id: [tokenID]byte(b), secret: slices.Clone(b[tokenID : tokenID+tokenSecret]),
		ca: transport.Fingerprint(b[tokenID+tokenSecret : tokenFixed]), issuer: string(b[tokenFixed:]),
	}
	if CheckName(t.issuer) != nil {
		return token{}, errToken
	}
	return t, nil
}

const maxTokenLine = 1024

// ReadToken reads a token from the first line of r, which is standard input or a token file. It prints no prompt.
func ReadToken(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(r, maxTokenLine)).ReadString('\n')
	if errors.Is(err, io.EOF) && line == "" {
		return "", errors.New("a token is needed: run \"crm cluster token\" on a node of the cluster to get one")
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("cannot read the token: %w", err)
	}
	if _, err := parseToken(line); err != nil {
		return "", err
	}
	return strings.TrimSpace(line), nil
}

// tokenRecord is what the issuer stores of a token: enough to verify it, but not to recreate it. A plain hash is safe,
// because the secret has 128 random bits.
type tokenRecord struct {
	ID      string    `json:"id"` // hex
	Hash    string    `json:"hash"`
	Expires time.Time `json:"expires"`
	UsedBy  string    `json:"used_by,omitempty"`
	Used    time.Time `json:"used,omitzero"`
}

// maxIssued bounds the tokens remembered; nobody adds that many nodes in a day.
const maxIssued = 100

func (t token) record(expires time.Time) tokenRecord {
	sum := sha256.Sum256(t.secret)
	return tokenRecord{ID: hex.EncodeToString(t.id[:]), Hash: hex.EncodeToString(sum[:]), Expires: expires}
}

// forgetExpired drops tokens a day after they expire. Until then, the error can say that a token has expired or was used.
func forgetExpired(all []tokenRecord, now time.Time) []tokenRecord {
	return slices.DeleteFunc(slices.Clone(all), func(i tokenRecord) bool { return now.After(i.Expires.Add(24 * time.Hour)) })
}

// spend checks a token and marks it used by node; the result replaces the list.
func spend(all []tokenRecord, id string, secret Secret, node string, now time.Time) ([]tokenRecord, error) {
	all = slices.Clone(all)
	for i := range all {
		e := &all[i]
		if e.ID != id {
			continue
		}
		sum := sha256.Sum256(secret)
		switch {
		case subtle.ConstantTimeCompare([]byte(hex.EncodeToString(sum[:])), []byte(e.Hash)) != 1:
			return nil, errNotKnown
		case e.UsedBy != "":
			return nil, refuse(api.CodePrivilege, "the join token was already used by %s at %s: create a new one with \"crm cluster token\"", e.UsedBy, e.Used.UTC().Format(time.RFC3339))
		case now.After(e.Expires):
			return nil, refuse(int(exit.Expired), "the join token expired at %s: create a new one with \"crm cluster token\"", e.Expires.UTC().Format(time.RFC3339))
		}
		e.UsedBy, e.Used = node, now.UTC().Truncate(time.Second)
		return all, nil
	}
	return nil, errNotKnown
}
