package secret

import "crypto/rand"

// This file generates random passwords.

// policySuffix satisfies password policies that require up to three characters of each class. None of them needs quoting.
const policySuffix = "-Aa1.Qq5-Zz9"

// NewPassword returns a password with at least 128 random bits.
func NewPassword() string { return rand.Text() + policySuffix }
