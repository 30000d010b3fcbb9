package cluster

import (
	"crypto/cipher"
	"errors"
	"fmt"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/chacha20poly1305"
)

// The secrets in a backup are encrypted with the user's passphrase or key file.
// The format is magic | salt | nonce | XChaCha20-Poly1305.
const (
	sealMagic = "systole sealed 1\n"
	sealSalt  = 16
	// minPassphrase is the minimum length in bytes. No key stretching protects a shorter passphrase.
	minPassphrase = 8
	// These are the low-memory Argon2id parameters of RFC 9106. Changing them needs a new sealMagic.
	argonPasses, argonKiB, argonLanes = 3, 64 << 10, 4
)

// errPassphrase covers both causes, because authenticated encryption cannot distinguish them.
var errPassphrase = errors.New("the passphrase is wrong, or the file is damaged")

func seal(plain, passphrase Secret) ([]byte, error) {
	if len(passphrase) < minPassphrase {
		return nil, fmt.Errorf("the passphrase has %d characters; use at least %d", len(passphrase), minPassphrase)
	}
	header := append([]byte(sealMagic), random(sealSalt)...)
	nonce := random(chacha20poly1305.NonceSizeX)
	return sealer(passphrase, header).Seal(append(header, nonce...), nonce, plain, header), nil
}

func unseal(sealed []byte, passphrase Secret) (Secret, error) {
	headerLen := len(sealMagic) + sealSalt
	if len(sealed) < headerLen+chacha20poly1305.NonceSizeX || string(sealed[:len(sealMagic)]) != sealMagic {
		return nil, errors.New("the file is damaged, or was written by a later release")
	}
	rest := sealed[headerLen:]
	plain, err := sealer(passphrase, sealed[:headerLen]).Open(nil, rest[:chacha20poly1305.NonceSizeX], rest[chacha20poly1305.NonceSizeX:], sealed[:headerLen])
	if err != nil {
		return nil, errPassphrase
	}
	return plain, nil
}

func sealer(passphrase Secret, header []byte) cipher.AEAD {
	key := argon2.IDKey(passphrase, header[len(sealMagic):], argonPasses, argonKiB, argonLanes, chacha20poly1305.KeySize)
	a, err := chacha20poly1305.NewX(key)
	if err != nil {
		panic("cluster: chacha20poly1305 refuses its own key size: " + err.Error())
	}
	return a
}
