package usage

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/readiness"
	"systole/crm/view/lists"
)

// This file finds the certificates and keys among the paths that a server's configuration names.

// certificatesIn returns the .pem files of a directory in /etc, for a server that loads all of them, as HAProxy does.
func (s Server) certificatesIn(dir string) []string {
	if !mayHaveOwnCertificates(dir) || s.statPrerequisite(dir) == nil {
		return nil
	}
	files, _ := filepath.Glob(dir + "/*.pem") // a malformed pattern matches nothing
	return files
}

func mayHaveOwnCertificates(dir string) bool {
	return strings.HasPrefix(dir, "/etc/") && dir != "/etc/ssl/certs"
}

func mayBeOwnPEM(path string) bool {
	name := filepath.Base(path)
	listsAuthorities := strings.HasPrefix(name, "ca-") || isPackagePath(path)
	return !listsAuthorities && filepath.Ext(name) != ".so" && !readiness.Within(path, "/var/log")
}

// pemText returns the contents of a file that may have a certificate or a key of the server's own; otherwise nil.
func (s Server) pemText(path string) []byte {
	if !mayBeOwnPEM(path) {
		return nil
	}
	return s.readText(path)
}

// certificate returns the first certificate in a file; nil if it has none.
func (s Server) certificate(path string) *x509.Certificate { return firstCertificate(s.pemText(path)) }

func firstCertificate(text []byte) *x509.Certificate {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			return certificate
		}
	}
	return nil
}

func (s Server) isCertificateOrKey(path string) bool {
	return s.certificate(path) != nil || bytes.Contains(s.pemText(path), []byte("PRIVATE KEY-----"))
}

// certificates returns the certificates among some paths, also those on shared storage, by their files.
// It leaves out those of which each machine has its own.
func (s Server) certificates(ctx context.Context, paths []string) map[string]*x509.Certificate {
	var files []file
	var shared []string
	for _, path := range lists.SortedSet(paths) {
		switch {
		case !s.Shared(path):
			for _, one := range append(s.certificatesIn(path), path) {
				files = append(files, file{one, string(s.pemText(one))})
			}
		case HasPEMName(path):
			shared = append(shared, path)
		case mayHaveOwnCertificates(path):
			shared = append(shared, path+"/*.pem")
		}
	}
	all := map[string]*x509.Certificate{}
	for _, f := range append(files, s.readInChild(ctx, shared)...) {
		mayDiffer := readiness.Covers(perMachine, f.path) || readiness.Covers(s.Except, f.path)
		if found := firstCertificate([]byte(f.text)); found != nil && mayBeOwnPEM(f.path) && !mayDiffer {
			all[f.path] = found
		}
	}
	return all
}

// HasPEMName reports whether a file is named like a certificate or a key.
func HasPEMName(path string) bool {
	return slices.Contains([]string{".pem", ".crt", ".cer", ".cert", ".key"}, filepath.Ext(path))
}
