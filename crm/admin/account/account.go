// Package account validates the console's account names, and hashes and checks their passwords. The hashes are stored with the
// cluster's secrets, never in the CIB. The access lists (crm/service/acl), not this package, decide what an account may do.
package account

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"regexp"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"

	"systole/crm/api/exit"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// namePattern matches the account names that are safe in access lists. It is compiled on use, to keep every tool's start fast.
const namePattern = `^[A-Za-z0-9_][A-Za-z0-9._@-]{0,63}$`

// Check returns an error if name is not a valid account name.
func Check(name string) error {
	if ok, err := regexp.MatchString(namePattern, name); err != nil || !ok {
		return exit.Errorf(exit.Usage, "%q is not a valid account name: use up to 64 letters, digits and . _ @ -", name)
	}
	return nil
}

// Key returns the key under which the secret store has an account's password hash.
func Key(name string) secret.Key { return secret.Key{Resource: secret.Accounts, Parameter: name} }

// These are the limits of a password: the minimum in characters, the maximum in bytes. Twelve characters are enough,
// because the console limits the rate of guesses.
const (
	minPasswordLen = 12
	maxPasswordLen = 1024
)

// These parameters make an Argon2id hash cost about 50 ms and 24 MiB, for each sign-in and for each guess of an attacker.
const (
	passes    = 3
	memoryKiB = 24 << 10
	threads   = 1
	saltLen   = 16
	hashLen   = 32
)

// hashPrefix is the start of a hash in PHC format, before the salt.
var hashPrefix = fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$", argon2.Version, memoryKiB, passes, threads)

var encoding = base64.RawStdEncoding

// Hash checks a password's length, and returns its salted Argon2id hash.
func Hash(password []byte) (cluster.Secret, error) {
	if utf8.RuneCount(password) < minPasswordLen || len(password) > maxPasswordLen {
		return nil, exit.Errorf(exit.Usage, "a password must have at least %d characters, and at most %d bytes; a passphrase of several random words is easy to remember", minPasswordLen, maxPasswordLen)
	}
	salt := make([]byte, saltLen)
	rand.Read(salt) // never fails
	return cluster.Secret(hashPrefix + encoding.EncodeToString(salt) + "$" + encoding.EncodeToString(sum(password, salt))), nil
}

func sum(password, salt []byte) []byte {
	return argon2.IDKey(password, salt, passes, memoryKiB, threads, hashLen)
}

// Matches reports whether a password matches a hash. It takes as long for a missing or invalid hash, so that the time
// does not reveal which accounts exist.
func Matches(hash cluster.Secret, password []byte) bool {
	salt, want := make([]byte, saltLen), make([]byte, hashLen)
	valid := len(hash) == len(hashPrefix)+encoding.EncodedLen(saltLen)+1+encoding.EncodedLen(hashLen) && string(hash[:len(hashPrefix)]) == hashPrefix
	if valid {
		rest := hash[len(hashPrefix):]
		saltEnd := encoding.EncodedLen(saltLen)
		_, err1 := encoding.Decode(salt, rest[:saltEnd])
		_, err2 := encoding.Decode(want, rest[saltEnd+1:])
		valid = err1 == nil && err2 == nil
	}
	if len(password) > maxPasswordLen {
		password, valid = nil, false
	}
	return subtle.ConstantTimeCompare(sum(password, salt), want) == 1 && valid
}
