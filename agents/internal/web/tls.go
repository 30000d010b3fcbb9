package web

import (
	"crypto/tls"
	"slices"
)

// TLSConfig is for a client that checks a server's health. Without verify, it accepts any certificate, and also the
// old versions and cipher suites, because a server that offers only those still serves its own clients.
func TLSConfig(serverName string, verify bool) *tls.Config {
	if verify {
		return &tls.Config{ServerName: serverName}
	}
	c := &tls.Config{
		ServerName: serverName, InsecureSkipVerify: true,
		MinVersion: tls.VersionTLS10, Renegotiation: tls.RenegotiateOnceAsClient,
	}
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		c.CipherSuites = append(c.CipherSuites, suite.ID)
	}
	return c
}
