package secret

import "crypto/rand"

// This file makes the passwords that nobody has to choose.

// policySuffix satisfies password policies that ask for up to three characters of each kind. None needs quoting.
const policySuffix = "-Aa1.Qq5-Zz9"

// NewPassword has at least 128 random bits.
func NewPassword() string { return rand.Text() + policySuffix }
