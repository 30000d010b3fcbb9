package usage

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"strings"

	"systole/crm/readiness"
)

// This file finds the certificates and keys among the paths that a server's configuration names.

// certificatesIn returns the .pem files of a directory in /etc, for a server that loads all of them, as HAProxy does.
func (s Server) certificatesIn(dir string) []string {
	hasOnlyAuthorities := dir == "/etc/ssl/certs"
	if !strings.HasPrefix(dir, "/etc/") || hasOnlyAuthorities || s.statPrerequisite(dir) == nil {
		return nil
	}
	files, _ := filepath.Glob(dir + "/*.pem") // a malformed pattern matches nothing
	return files
}

// pemText returns the contents of a file that may have a certificate or a key of the server's own; otherwise nil.
func (s Server) pemText(path string) []byte {
	name := filepath.Base(path)
	listsAuthorities := strings.HasPrefix(name, "ca-") || isPackagePath(path)
	if listsAuthorities || filepath.Ext(name) == ".so" || readiness.Within(path, "/var/log") {
		return nil
	}
	return s.readText(path)
}

// certificate returns the first certificate in a file; nil if it has none.
func (s Server) certificate(path string) *x509.Certificate {
	for block, rest := pem.Decode(s.pemText(path)); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			return certificate
		}
	}
	return nil
}

func (s Server) isCertificateOrKey(path string) bool {
	return s.certificate(path) != nil || bytes.Contains(s.pemText(path), []byte("PRIVATE KEY-----"))
}
