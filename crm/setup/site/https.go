package site

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"systole/agents/support/nofollow"
	"systole/crm/api/exit"
	"systole/crm/setup/template/lamp"
)

// This file gives the site a certificate. The web server's configuration turns HTTPS on when it finds one on the shared storage, so
// whichever machine is active has the current certificate, and renews it.

const (
	chainFile = "fullchain.pem"
	keyFile   = "privkey.pem"
	// keepHostFile is a marker file beside the certificate. If it exists, Apache's redirect to HTTPS keeps the requested host
	// name, as a WordPress multisite network needs.
	keepHostFile = "keep-host"
	// minRSABits is what OpenSSL demands. Apache exits if a reload gives it less.
	minRSABits = 2048
	// clockSkew is how far an authority's clock may be ahead.
	clockSkew = 5 * time.Minute
	// lineage is certbot's name for the certificate. The unit systole-site-renew.service uses it too.
	lineage = "site"
)

// HasCertificate reports whether HTTPS is on.
func (s Site) HasCertificate() bool { return exists(s.path(tlsDir)) }

func (s Site) secureURL() string { return "https://" + s.Names[0] }

// Certbot gets a certificate for the site's names, and turns HTTPS on. options are passed to certbot.
func (s Site) Certbot(ctx context.Context, options []string) error {
	if s.Names[0] == s.Address {
		return exit.Errorf(exit.Unsatisfied, "a certificate needs a host name; first run crm template lamp-pair --update host=NAME")
	}
	n, err := s.currentNetwork(ctx)
	if err != nil {
		return err
	}
	names := n.expandWildcards(s.Names)
	args := []string{
		"certonly", "--non-interactive", "--config-dir", s.path(certbotDir), "--cert-name", lineage, "--domains", strings.Join(names, ","),
		s.renewalOption(options), "--renew-with-new-domains", "--webroot", "--webroot-path", lamp.ChallengeDir, "--deploy-hook", "crm resource reload web",
	}
	s.Notify("Asking for a certificate for " + strings.Join(names, ", ") + ".")
	if err := run(exec.CommandContext(ctx, "certbot", append(args, options...)...)); err != nil {
		return fmt.Errorf("no certificate was issued, and nothing was changed: %w", err)
	}
	if slices.Contains(options, "--dry-run") {
		s.Notify("The dry run has succeeded.")
		return nil
	}
	return s.serveTLS(ctx, func(dir string) error {
		live := s.path(certbotDir, "live", lineage)
		return errors.Join(
			os.Symlink(filepath.Join(live, chainFile), filepath.Join(dir, chainFile)),
			os.Symlink(filepath.Join(live, keyFile), filepath.Join(dir, keyFile)))
	})
}

// UseCertificate turns HTTPS on with a certificate that the owner supplies, and must renew.
func (s Site) UseCertificate(ctx context.Context, chainPath, keyPath string) error {
	chain, err1 := nofollow.ReadFile(chainPath)
	key, err2 := nofollow.ReadFile(keyPath)
	if err := errors.Join(err1, err2); err != nil {
		return exit.With(exit.NoInput, err)
	}
	if _, err := tls.X509KeyPair(chain, key); err != nil && isMisordered(chain, key) {
		return exit.Errorf(exit.DataErr, "the certificates in %s are in the wrong order; put the site's own first, and then its issuers", chainPath)
	}
	return s.serveTLS(ctx, func(dir string) error {
		return errors.Join(os.WriteFile(filepath.Join(dir, chainFile), chain, 0o600), os.WriteFile(filepath.Join(dir, keyFile), key, 0o600))
	})
}

// serveTLS switches to the certificate that fill puts into a new directory. It restores the previous one if the reloaded web
// server does not present the new one. A symbolic link to the directory is replaced atomically, so that a failover never finds a
// certificate without its key.
func (s Site) serveTLS(ctx context.Context, fill func(dir string) error) error {
	link := s.path(tlsDir)
	before, _ := os.Readlink(link) // there may be none yet
	if err := nofollow.MkdirAll(s.path(certificatesDir), 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(s.path(certificatesDir), time.Now().Format("20060102-"))
	if err != nil {
		return err
	}
	if err := errors.Join(fill(dir), s.writeRedirect(ctx, dir)); err != nil {
		return err
	}
	certificate, err := s.checkCertificate(dir)
	if err == nil {
		err = s.checkTrust(certificate)
	}
	if err != nil {
		return errors.Join(exit.Errorf(exit.DataErr, "the certificate cannot be used, and nothing was changed: %w", err), os.RemoveAll(dir))
	}
	if ctx.Err() != nil {
		return errors.Join(fmt.Errorf("%w; nothing was changed", context.Cause(ctx)), os.RemoveAll(dir))
	}
	ctx, finished := s.uninterruptible(ctx)
	defer finished()
	if err := renameio.Symlink(dir, link); err != nil {
		return err
	}
	if err := s.Cluster.ReloadWeb(ctx); err != nil {
		return errors.Join(err, restoreLink(link, before), errors.New("the new certificate is not in use"))
	}
	if err := s.awaitCertificate(ctx, certificate); err != nil {
		return errors.Join(err, restoreLink(link, before), s.Cluster.ReloadWeb(ctx))
	}
	url := s.secureURL()
	if err := errors.Join(s.relink(ctx, url), s.Cluster.SetURL(ctx, url)); err != nil {
		return err
	}
	if _, err := s.visit(ctx); err != nil {
		return exit.Errorf(exit.Unsatisfied, "HTTPS is on, but visitors do not get the site: %w\nfix that, or run crm site https --off", err)
	}
	if err := distrust(certificate); err != nil {
		s.Notify("HTTPS is on, but clients may reject the certificate: " + err.Error() + ". To go back, run crm site https --off.")
		return nil
	}
	s.Notify("The site answers at " + url + "/. Its certificate is valid until " + validUntil(certificate).Format(time.DateOnly) + ".")
	return nil
}

// TurnOffHTTPS serves the site without TLS again. Its certificates are kept. Each step can be repeated after a failure.
func (s Site) TurnOffHTTPS(ctx context.Context) error {
	ctx, finished := s.uninterruptible(ctx)
	defer finished()
	url := s.plainURL()
	if err := os.Remove(s.path(tlsDir)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := errors.Join(s.relink(ctx, url), s.Cluster.ReloadWeb(ctx), s.Cluster.SetURL(ctx, url)); err != nil {
		return err
	}
	if _, err := s.visit(ctx); err != nil {
		return exit.Errorf(exit.Unsatisfied, "HTTPS is off, but visitors do not get the site: %w\nremove any redirect to HTTPS from its settings, plugins and .htaccess", err)
	}
	s.Notify("The site answers at " + url + "/. Browsers that remember the redirect to HTTPS need their cache cleared.")
	return nil
}

func restoreLink(link, target string) error {
	if target == "" {
		return os.Remove(link)
	}
	return renameio.Symlink(target, link)
}

func (s Site) checkCertificate(dir string) (tls.Certificate, error) {
	c, err := tls.LoadX509KeyPair(filepath.Join(dir, chainFile), filepath.Join(dir, keyFile))
	if err != nil {
		return c, err
	}
	if time.Now().After(c.Leaf.NotAfter) {
		return c, fmt.Errorf("it expired on %s", c.Leaf.NotAfter.Format(time.DateOnly))
	}
	if time.Until(c.Leaf.NotBefore) > clockSkew {
		return c, fmt.Errorf("it is not valid before %s", c.Leaf.NotBefore.Format(time.RFC3339))
	}
	if key, isRSA := c.PrivateKey.(*rsa.PrivateKey); isRSA && key.N.BitLen() < minRSABits {
		return c, fmt.Errorf("its key has fewer than %d bits", minRSABits)
	}
	for _, alias := range s.Names[1:] {
		switch {
		case c.Leaf.VerifyHostname(alias) == nil:
		case isWildcard(alias):
			s.Notify("The certificate does not cover all of " + alias + "; run crm site https again when you add a site.")
		default:
			s.Notify("The certificate is not valid for the alias " + alias + ".")
		}
	}
	return c, c.Leaf.VerifyHostname(s.Names[0])
}

// writeRedirect writes the web server's files for redirecting HTTP to HTTPS. The redirect goes to the site's main host name.
// With a WordPress multisite network or a wildcard alias, it keeps the requested name, which may be a separate site.
func (s Site) writeRedirect(ctx context.Context, dir string) error {
	n, err := s.currentNetwork(ctx)
	host := "set $secure_host $server_name;\n"
	if n != nil || slices.ContainsFunc(s.Names, isWildcard) {
		host += `if ($host ~ "\.[a-z][\w-]*$") { set $secure_host $host; }` + "\n" // a name, not an address
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, keepHostFile), nil, 0o644))
	}
	return errors.Join(err, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(host+s.nginxTLS()), 0o644))
}

// nginxTLS returns the directives that nginx includes for HTTPS. Unlike Apache, nginx cannot test whether a file exists.
func (s Site) nginxTLS() string {
	text := "listen 443 ssl;\n"
	if strings.Contains(s.Address, ":") {
		text += "listen [::]:443 ssl;\n"
	}
	return text + fmt.Sprintf(`ssl_certificate %s;
ssl_certificate_key %s;
if ($scheme = http) { rewrite ^/(?!\.well-known/acme-challenge/) https://$secure_host$request_uri? permanent; }
`, s.path(tlsDir, chainFile), s.path(tlsDir, keyFile))
}

const (
	reloadTimeout  = 20 * time.Second
	reloadInterval = 200 * time.Millisecond
)

// awaitCertificate makes sure that the reloaded web server presents the certificate.
func (s Site) awaitCertificate(ctx context.Context, want tls.Certificate) error {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{ServerName: s.Names[0], InsecureSkipVerify: true}}
	for tick := time.Tick(reloadInterval); ctx.Err() == nil; <-tick {
		conn, err := dialer.DialContext(ctx, "tcp", "127.0.0.1:443")
		if err != nil {
			continue
		}
		presented := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
		conn.Close()
		if bytes.Equal(presented.Raw, want.Leaf.Raw) {
			return nil
		}
	}
	return exit.Errorf(exit.Unsatisfied, "the web server does not present the new certificate; on both machines, remove any other HTTPS configuration "+
		"for %s (such as systole-site-le-ssl.conf), and run the command again", s.Names[0])
}
