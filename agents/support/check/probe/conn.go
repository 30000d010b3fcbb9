package probe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/halfopen"
	"systole/agents/internal/web"
)

// This file has what all probes share: connections, TLS, passwords and the wording of errors.

// dial connects to the server. Whatever is done on the connection ends with ctx.
func (q *request) dial(ctx context.Context, network string) (net.Conn, error) {
	d := net.Dialer{Control: q.control, KeepAlive: -1}
	if q.Source.IsValid() {
		if network == "udp" {
			d.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(q.Source, 0))
		} else {
			d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(q.Source, 0))
		}
	}
	conn, err := q.connect(ctx, d, network)
	if err != nil {
		return nil, err
	}
	return withContext(ctx, conn), nil
}

// dialStream opens a TCP connection, with TLS if the check uses it.
func (q *request) dialStream(ctx context.Context) (net.Conn, error) {
	conn, err := q.dial(ctx, "tcp")
	if err != nil || q.tls == nil {
		return conn, err
	}
	secured := tls.Client(conn, q.tls)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return secured, nil
}

// closeTimeout is how long a server gets to close the connection after the check's last command.
const closeTimeout = 200 * time.Millisecond

// awaitClose reads what the server still sends. Closing with unread data is a reset, which servers log.
func awaitClose(conn net.Conn) {
	defer time.AfterFunc(closeTimeout, func() { conn.Close() }).Stop()
	_, _ = io.CopyN(io.Discard, conn, maxAnswer) // the probe's result is already decided
}

// control applies the check's socket options before connecting.
func (q *request) control(network, address string, raw syscall.RawConn) error {
	if q.onlyConnects() {
		if err := halfopen.Control(network, address, raw); err != nil {
			return err
		}
	}
	var err error
	if e := raw.Control(func(fd uintptr) { err = q.mark(int(fd)) }); e != nil {
		return e
	}
	return err
}

func (q *request) mark(fd int) error {
	if q.SourceMark != 0 {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, int(q.SourceMark)); err != nil {
			return fmt.Errorf("option source-mark: %w", err)
		}
	}
	if q.Device != "" {
		if err := unix.BindToDevice(fd, q.Device); err != nil {
			return fmt.Errorf("option device: %s: %w", q.Device, err)
		}
	}
	return nil
}

// contextConn is a connection whose I/O ends with a context.
type contextConn struct {
	net.Conn
	stop func() bool
}

func withContext(ctx context.Context, conn net.Conn) *contextConn {
	return &contextConn{conn, context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })}
}

func (b *contextConn) Close() error {
	b.stop()
	return b.Conn.Close()
}

// SetDeadline and the next two methods do nothing, so that a protocol's library cannot override the context.
func (b *contextConn) SetDeadline(time.Time) error      { return nil }
func (b *contextConn) SetReadDeadline(time.Time) error  { return nil }
func (b *contextConn) SetWriteDeadline(time.Time) error { return nil }

// setUpTLS builds the TLS configuration, if the check uses TLS.
func (q *request) setUpTLS() error {
	if !q.TLS {
		return nil
	}
	q.tls = web.TLSConfig(q.SNI, q.Verify)
	if q.tls.ServerName == "" {
		q.tls.ServerName = q.server.Addr().String() // an IP address is not sent as SNI, only verified
		if name, _, err := net.SplitHostPort(q.Host); err == nil {
			q.tls.ServerName = name
		} else if q.Host != "" {
			q.tls.ServerName = q.Host
		}
	}
	if q.CAFile == "" {
		return nil
	}
	pem, err := os.ReadFile(q.CAFile)
	if err != nil {
		return fmt.Errorf("option ca-file: %w", err)
	}
	q.tls.RootCAs = x509.NewCertPool()
	if !q.tls.RootCAs.AppendCertsFromPEM(pem) {
		return fmt.Errorf("option ca-file: no PEM certificate found in %s", q.CAFile)
	}
	return nil
}

// password reads the secret. It never becomes part of an error.
func (q *request) password() (string, error) {
	secret := ""
	switch {
	case q.PasswordFile != "":
		text, err := os.ReadFile(q.PasswordFile)
		if err != nil {
			return "", fmt.Errorf("option password-file: %w", err)
		}
		secret, _, _ = strings.Cut(string(text), "\n")
		secret = strings.TrimSuffix(secret, "\r")
	case q.PasswordEnv != "":
		var ok bool
		if secret, ok = os.LookupEnv(q.PasswordEnv); !ok {
			return "", fmt.Errorf("option password-env: environment variable %s is not set", q.PasswordEnv)
		}
	}
	if strings.ContainsAny(secret, "\r\n\x00") {
		return "", errors.New("the password must be a single line")
	}
	return secret, nil
}

// describe turns an error into one short phrase for an administrator.
func (q *request) describe(ctx context.Context, err error) string {
	var call *os.SyscallError
	var path *fs.PathError
	switch {
	case timedOut(ctx, err):
		return fmt.Sprintf("no complete answer within %s", q.Timeout)
	case errors.As(err, &path):
		return clip(err.Error())
	case errors.As(err, &call):
		return clip(call.Err.Error() + " (" + q.serverName() + ")")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the server closed the connection without a complete answer"
	}
	return clip(err.Error())
}

func (q *request) serverName() string {
	if q.server.Port() == 0 {
		return q.server.Addr().String()
	}
	return q.server.String()
}

// maxReason bounds a phrase: it goes into status displays.
const maxReason = 200

// clip turns untrusted text from a server into one line of bounded length.
func clip(text string) string {
	text = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, "?"), func(r rune) bool { return r < ' ' || r == 0x7f }), " ")
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "") + "…"
	}
	return text
}
