package probe

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/go-sql-driver/mysql"

	"systole/agents/internal/web"
)

// This file checks MySQL and PostgreSQL without credentials, by the first messages of their protocols.

// defaultUser is the name under which a database is asked if the check has no user. It need not exist.
const defaultUser = "systole-check"

// mysqlChallengeSize is how many bytes must follow the version in a greeting for a login to be possible.
const mysqlChallengeSize = 44

// mysqlGreeting reads and checks the server's first packet.
func (q *request) mysqlGreeting(ctx context.Context) (success, error) {
	conn, err := q.dial(ctx, "tcp")
	if err != nil {
		return success{}, err
	}
	defer conn.Close()
	header := make([]byte, 4) // length (3 bytes), sequence number
	if _, err := io.ReadFull(conn, header); err != nil {
		return success{}, err
	}
	size := int(header[0]) | int(header[1])<<8 | int(header[2])<<16
	if size > maxAnswer {
		return success{}, fmt.Errorf("not a MySQL server: its greeting claims to be %d bytes long", size)
	}
	packet := make([]byte, size)
	if _, err := io.ReadFull(conn, packet); err != nil {
		return success{}, err
	}
	a, err := mysqlHandshake(packet)
	_, afterVersion, _ := bytes.Cut(packet, []byte{0})
	if err == nil && len(afterVersion) >= mysqlChallengeSize {
		mysqlLogin(ctx, replay(conn, append(header, packet...)))
	}
	return a, err
}

// mysqlLogin completes the handshake, whatever the outcome. A server blocks a host after max_connect_errors broken
// handshakes in a row, but does not count a denied login as one.
func mysqlLogin(ctx context.Context, conn net.Conn) {
	c := mysqlConfig(web.TLSConfig("", false), func() (net.Conn, error) { return conn, nil })
	c.User = defaultUser
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return
	}
	if session, err := connector.Connect(ctx); err == nil {
		session.Close()
	}
}

// replayConn is a connection whose first bytes are read again.
type replayConn struct {
	net.Conn
	in io.Reader
}

func replay(conn net.Conn, first []byte) net.Conn {
	return replayConn{conn, io.MultiReader(bytes.NewReader(first), conn)}
}

func (r replayConn) Read(p []byte) (int, error) { return r.in.Read(p) }

// mysqlHandshake parses the first packet: a handshake of protocol version 9 or 10, or an error (ERR_Packet).
func mysqlHandshake(packet []byte) (success, error) {
	if len(packet) == 0 {
		return success{}, errors.New("not a MySQL server: it sent an empty greeting")
	}
	switch body := packet[1:]; packet[0] {
	case 9, 10:
		version, _, ok := bytes.Cut(body, []byte{0})
		if !ok {
			return success{}, errors.New("not a MySQL server: it sent a greeting without a version")
		}
		return success{text: clip("version " + string(version))}, nil
	case 0xff:
		if len(body) < 2 {
			return success{}, errors.New("not a MySQL server: it sent an error packet with no error code")
		}
		number := binary.LittleEndian.Uint16(body)
		refusal := fmt.Errorf("error %d: %s", number, body[2:])
		if number == mysqlTooManyConnections {
			refusal = fullError{refusal}
		}
		return success{}, refusal
	}
	return success{}, fmt.Errorf("not a MySQL server: it sent a greeting of type %d", packet[0])
}

// pgsqlStartup sends a startup message for a made-up user. As with pg_isready, a request for a password, or a refusal
// of the user or database, shows that the server accepts connections.
func (q *request) pgsqlStartup(ctx context.Context) (success, error) {
	conn, err := q.pgsqlConnect(ctx)
	if err != nil {
		return success{}, err
	}
	defer conn.Close()
	const body = "\x00\x03\x00\x00user\x00" + defaultUser + "\x00database\x00postgres\x00\x00" // protocol 3.0
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body)+4)), body...)); err != nil {
		return success{}, err
	}
	header := make([]byte, 5) // type, length with itself
	if _, err := io.ReadFull(conn, header); err != nil {
		return success{}, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size < 4 || size > maxAnswer {
		return success{}, fmt.Errorf("not a PostgreSQL server: it sent a message of type %q and length %d", header[0], size)
	}
	message := make([]byte, size-4)
	if _, err := io.ReadFull(conn, message); err != nil {
		return success{}, err
	}
	// Send Terminate only after AuthenticationOk. A server that is waiting for a password would log it as an error.
	if loggedIn := header[0] == 'R' && string(message) == "\x00\x00\x00\x00"; loggedIn {
		conn.Write([]byte{'X', 0, 0, 0, 4}) // Terminate
		awaitClose(conn)
	}
	return pgsqlAnswer(header[0], message)
}

// pgsqlConnect prefers TLS, as pg_isready does, because a server with only hostssl rules logs all other clients.
func (q *request) pgsqlConnect(ctx context.Context) (net.Conn, error) {
	conn, err := q.dial(ctx, "tcp")
	if err != nil {
		return nil, err
	}
	const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"
	conn.Write([]byte(sslRequest)) // if this fails, the read fails too
	reply := make([]byte, 1)
	if _, err := io.ReadFull(conn, reply); err != nil {
		conn.Close()
		return nil, err
	}
	switch reply[0] {
	case 'N': // the server has no TLS
		return conn, nil
	case 'S': // the server offers TLS; if the handshake fails, reconnect without it
		if secured := tls.Client(conn, web.TLSConfig("", false)); secured.HandshakeContext(ctx) == nil {
			return secured, nil
		}
		conn.Close()
		return q.dial(ctx, "tcp")
	case 'E', 'R', 'v': // the first byte of an ordinary message, which the caller must read
		return replay(conn, reply), nil
	}
	conn.Close()
	return nil, fmt.Errorf("not a PostgreSQL server: it sent a message of type %q", reply[0])
}

// pgsqlAnswer checks the server's first message: Authentication…, or ErrorResponse with its SQLSTATE.
func pgsqlAnswer(kind byte, message []byte) (success, error) {
	switch kind {
	case 'R', 'v': // Authentication…, NegotiateProtocolVersion
		return passed("accepts connections")
	case 'E':
	default:
		return success{}, fmt.Errorf("not a PostgreSQL server: it sent a message of type %q", kind)
	}
	state, text := "", ""
	for field := range bytes.SplitSeq(message, []byte{0}) {
		switch {
		case len(field) > 0 && field[0] == 'C':
			state = string(field[1:])
		case len(field) > 0 && field[0] == 'M':
			text = string(field[1:])
		}
	}
	// Class 28 is invalid authorization, and 3D an unknown database. Any other is a fault of the server, such as 57P03.
	if strings.HasPrefix(state, "28") || strings.HasPrefix(state, "3D") {
		return passed("accepts connections")
	}
	refusal := fmt.Errorf("error %s: %s", state, text)
	if state == pgsqlTooManyConnections {
		refusal = fullError{refusal}
	}
	return success{}, refusal
}
