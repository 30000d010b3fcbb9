package alerts

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

// validMail checks the addresses and the attributes of a mail alert.
func validMail(t Target) error {
	if name := t.Params["helo"]; name != "" && !hostNamePattern().MatchString(name) {
		return fmt.Errorf("helo=%q is not a host name; use one such as node1.example.org", name)
	}
	_, _, err := addresses(t, "localhost")
	if err == nil {
		_, _, err = server(t)
	}
	if value := t.Params["tls"]; err == nil && value != "" && value != "no" {
		err = fmt.Errorf("tls=%s: the only valid value is \"no\"; by default, TLS is used if the server supports it", value)
	}
	return err
}

// hostNamePattern matches a host name as defined in RFC 5321.
var hostNamePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[[:alnum:]]([-[:alnum:]]*[[:alnum:]])?(\.[[:alnum:]]([-[:alnum:]]*[[:alnum:]])?)*$`)
})

// canonicalName asks /etc/hosts and the DNS, as hostname -f does. Tests replace it.
var canonicalName = net.DefaultResolver.LookupCNAME

// resolveTimeout bounds the search for this machine's name: the DNS may be what has just failed.
const resolveTimeout = 2 * time.Second

// localNames returns this machine's name for the default sender address and for EHLO. Both are given (the attribute helo), or
// else the fully qualified form of host. If there is neither, EHLO gets the IP address own (RFC 5321, 4.1.4).
func localNames(ctx context.Context, given, host string, own netip.Addr) (sender, ehlo string) {
	if given != "" {
		return given, given
	}
	name := host
	if host != "" && !strings.Contains(host, ".") {
		ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
		defer cancel()
		name, _ = canonicalName(ctx, host)
		name = strings.TrimSuffix(name, ".")
	}
	if strings.Contains(name, ".") && !strings.HasPrefix(name, "localhost.") && hostNamePattern().MatchString(name) {
		return name, name
	}
	own = own.Unmap().WithZone("")
	if own.Is6() {
		return cmp.Or(host, "localhost"), "[IPv6:" + own.String() + "]"
	}
	return cmp.Or(host, "localhost"), "[" + own.String() + "]"
}

func addresses(t Target, host string) (from, to *mail.Address, err error) {
	if from, err = mail.ParseAddress(cmp.Or(t.Params["from"], "systole@"+host)); err != nil {
		return nil, nil, fmt.Errorf("from=%q is not a valid mail address: %w", t.Params["from"], err)
	}
	if to, err = mail.ParseAddress(t.Recipient); err != nil {
		return nil, nil, fmt.Errorf("%q is not a valid mail address: %w", t.Recipient, err)
	}
	return from, to, nil
}

// server returns the address of the SMTP server, by default localhost:25.
func server(t Target) (host, port string, err error) {
	given := cmp.Or(t.Params["server"], "localhost")
	if host, port, err = hostPort(given, "25"); err != nil {
		return "", "", fmt.Errorf("server=%q is not valid: expected HOST or HOST:PORT", given)
	}
	return host, port, nil
}

func hostPort(given, defaultPort string) (host, port string, err error) {
	if ip, err := netip.ParseAddr(given); err == nil { // a bare IPv6 address contains colons
		return ip.String(), defaultPort, nil
	}
	if host, port, err = net.SplitHostPort(given); err != nil {
		host, port, err = net.SplitHostPort(given + ":" + defaultPort)
	}
	return host, port, err
}

// sendMail delivers a "mail" alert. A reply of the class 5xx is final (RFC 5321, 4.2.1).
func sendMail(ctx context.Context, c Call) error {
	err := speakSMTP(ctx, c)
	if isFinalReply(err) && !isA[passwordError](err) {
		return permanentError{err}
	}
	return err
}

func isFinalReply(err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return ok && reply.Code/100 == 5
}

// speakSMTP hands one mail to the server. A password is sent without TLS only over the loopback interface.
func speakSMTP(ctx context.Context, c Call) error {
	host, port, err := server(c.Target)
	if err != nil {
		return err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
	if err != nil {
		return err
	}
	if err := c.checkConnection(); err != nil {
		conn.Close()
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	tlsConfig := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	local := conn.RemoteAddr().(*net.TCPAddr).IP.IsLoopback()
	skipStartTLS := c.Params["tls"] == "no" || local
	if port == "465" && c.Params["tls"] != "no" { // this port expects TLS from the first byte
		conn, skipStartTLS = tls.Client(conn, tlsConfig), true
	}
	s, err := smtp.NewClient(conn, host)
	if err != nil {
		conn.Close()
		return err
	}
	defer s.Close()
	short, _ := os.Hostname()
	sender, ehlo := localNames(ctx, c.Params["helo"], short, conn.LocalAddr().(*net.TCPAddr).AddrPort().Addr())
	from, to, err := addresses(c.Target, sender)
	if err != nil {
		return err
	}
	if err := s.Hello(ehlo); err != nil {
		return err
	}
	if !skipStartTLS {
		if err := startTLS(s, ehlo, tlsConfig); err != nil {
			return fmt.Errorf("cannot set up TLS with %s: %w; set tls=no to send without TLS", host, err)
		}
	}
	if name := c.Params["user"]; name != "" {
		err := c.logins.try(ctx.Done(), c, func() error {
			err := login(s, ehlo, local, name, c.Params["password"])
			if isFinalReply(err) {
				return passwordError{err}
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("cannot log in at %s: %w", host, err)
		}
	}
	if err := s.Mail(from.Address); err != nil {
		return err
	}
	if err := s.Rcpt(to.Address); err != nil {
		return err
	}
	w, err := s.Data()
	if err != nil {
		return err
	}
	if _, err = w.Write(composeMail(c, from, to)); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	_ = s.Quit() // the server has already accepted the mail
	return nil
}
