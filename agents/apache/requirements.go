package apache

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"systole/agents/internal/daemon"
)

// This file checks what "apache2 -t" does not: ports, certificates and keys. Such a fault makes a reloading server exit.

// requirements is what a configuration requires of the machine.
type requirements struct {
	files []string // modules, certificates and the like
	ports []neededPort
	hosts []tlsHost // in the order of their first TLS directive
	// managed is true if a module, such as mod_md, may provide certificates.
	managed bool
}

type neededPort struct {
	listen
	when condition
}

// tlsHost is the TLS setup of a virtual host. Number 0 is the main server.
type tlsHost struct {
	number             int
	name               string
	engine             []conditional // SSLEngine
	certificates, keys []conditional
}

type conditional struct {
	value string
	when  condition
}

// condition describes the enclosing <IfFile> and similar sections of a directive. They are evaluated only in a configuration
// test, not while parsing, because looking at a file on hung storage would block every monitor.
type condition struct {
	present, absent []string // the files that IfFile requires to exist, or not to exist
	unknown         bool     // a section such as <IfVersion>, which only Apache can evaluate
}

func (c condition) holds() bool {
	missing := func(path string) bool { return !exists(path) }
	return !c.unknown && !slices.ContainsFunc(c.present, missing) && !slices.ContainsFunc(c.absent, exists)
}

func activeValues(all []conditional) (values []string) {
	for _, c := range all {
		if c.when.holds() {
			values = append(values, c.value)
		}
	}
	return values
}

// condition returns the condition of the current line.
func (p *parser) condition() (c condition) {
	for _, s := range p.sections {
		path, negated := strings.CutPrefix(s.argument, "!")
		path = p.path(strings.Trim(path, `"`))
		switch {
		case s.name == "iffile" && negated:
			c.absent = append(c.absent, path)
		case s.name == "iffile":
			c.present = append(c.present, path)
		case s.name == "ifversion", s.name == "ifdirective", s.name == "ifsection":
			c.unknown = true
		}
	}
	return c
}

// require records the file, port or certificate that a directive needs.
func (p *parser) require(directive, first, second string) {
	when := p.condition()
	for _, file := range slices.Concat(when.present, when.absent) {
		if !slices.Contains(p.needs.files, file) {
			p.needs.files = append(p.needs.files, file)
		}
	}
	if directive == "loadfile" || strings.HasPrefix(directive, "ssl") && strings.HasSuffix(directive, "file") {
		p.needs.files = append(p.needs.files, p.path(first))
	}
	switch directive {
	case "loadmodule":
		p.needs.files = append(p.needs.files, p.path(second))
		p.needs.managed = p.modules["md"] || p.modules["macro"]
	case "listen":
		p.needs.ports = append(p.needs.ports, neededPort{p.listens[len(p.listens)-1], when})
	case "sslengine":
		h := p.host()
		h.engine = append(h.engine, conditional{strings.ToLower(first), when})
	case "sslcertificatefile":
		h := p.host()
		h.certificates = append(h.certificates, conditional{p.path(first), when})
	case "sslcertificatekeyfile":
		h := p.host()
		h.keys = append(h.keys, conditional{p.path(first), when})
	}
}

// host returns the entry of the (virtual) host that the current line belongs to, and adds it if necessary.
func (p *parser) host() *tlsHost {
	h := tlsHost{name: "the main server"}
	if address, virtual := p.within("virtualhost"); virtual {
		h = tlsHost{number: p.virtualHosts, name: "the virtual host " + address}
	}
	i := slices.IndexFunc(p.needs.hosts, func(known tlsHost) bool { return known.number == h.number })
	if i < 0 {
		i = len(p.needs.hosts)
		p.needs.hosts = append(p.needs.hosts, h)
	}
	return &p.needs.hosts[i]
}

// checkPorts returns an error if the running server with this master could not open one of its ports.
func (n requirements) checkPorts(master int) error {
	for _, p := range n.ports {
		if !p.when.holds() {
			continue
		}
		if err := daemon.CanListen(master, p.host, p.port); err != nil {
			return err
		}
	}
	return nil
}

func (n requirements) certificates() (files []string) {
	for _, h := range n.hosts {
		files = append(files, activeValues(h.certificates)...)
	}
	return files
}

// checkCertificates returns an error if a host with TLS has no certificate, or one that does not go with its key.
func (n requirements) checkCertificates() error {
	inherited := slices.ContainsFunc(n.hosts, func(h tlsHost) bool { return h.number == 0 && len(h.certificates) > 0 })
	for _, h := range n.hosts {
		engine := activeValues(h.engine)
		if len(engine) == 0 || engine[len(engine)-1] != "on" {
			continue
		}
		if len(h.certificates) == 0 && !inherited && !n.managed {
			return fmt.Errorf("%s has \"SSLEngine on\" but no SSLCertificateFile", h.name)
		}
		keys := activeValues(h.keys)
		for i, certificate := range activeValues(h.certificates) {
			key := certificate
			if i < len(keys) {
				key = keys[i]
			}
			if err := checkPair(certificate, key); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkPair checks that a certificate matches its key. It accepts what it cannot read, because OpenSSL reads more formats.
func checkPair(certificateFile, keyFile string) error {
	text, err := os.ReadFile(certificateFile)
	if err != nil {
		return nil
	}
	block := findPEM(text, "CERTIFICATE")
	if block == nil {
		return fmt.Errorf("%s does not contain a certificate in PEM format", certificateFile)
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	text, err = os.ReadFile(keyFile)
	if err != nil {
		return nil
	}
	block = findPEM(text, "PRIVATE KEY")
	if block == nil {
		if keyFile != certificateFile && utf8.Valid(text) { // a text file cannot be a binary (DER) key either
			return fmt.Errorf("%s does not contain a private key", keyFile)
		}
		return nil
	}
	key := parseKey(block.Bytes)
	public, known := certificate.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	if key != nil && known && !public.Equal(key.Public()) {
		return fmt.Errorf("the certificate %s does not match the private key %s", certificateFile, keyFile)
	}
	return nil
}

func findPEM(text []byte, kind string) *pem.Block {
	for {
		block, rest := pem.Decode(text)
		if block == nil || strings.HasSuffix(block.Type, kind) {
			return block
		}
		text = rest
	}
}

// parseKey returns nil for a key that Go cannot read.
func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	key, _ := x509.ParsePKCS8PrivateKey(der)
	signer, _ := key.(crypto.Signer)
	return signer
}
