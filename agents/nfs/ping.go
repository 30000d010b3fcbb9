package nfs

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
)

// ping calls the NULL procedure of NFS, which every server answers (RFC 5531; RFC 7530, 16.1).
func ping(ctx context.Context, addr string, version uint32) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	xid := uint32(os.Getpid())
	if _, err := conn.Write(nullCall(xid, version)); err != nil {
		return err
	}
	head := make([]byte, 4)
	if _, err := io.ReadFull(conn, head); err != nil {
		return fmt.Errorf("no answer from the server at %s: %w", addr, err)
	}
	size := binary.BigEndian.Uint32(head) &^ lastFragment
	if size > maxAnswer {
		return fmt.Errorf("the answer from %s is too long (%d bytes)", addr, size)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(conn, body); err != nil {
		return fmt.Errorf("no answer from the server at %s: %w", addr, err)
	}
	return readAnswer(body, xid)
}

// Numbers of ONC RPC version 2.
const (
	lastFragment = 1 << 31
	maxAnswer    = 4096
	call, reply  = 0, 1
	rpcVersion   = 2
	nfsProgram   = 100003
)

// nullCall returns the RPC call with its record mark. It has no credentials and no arguments.
func nullCall(xid, version uint32) []byte {
	var b bytes.Buffer
	words := []uint32{xid, call, rpcVersion, nfsProgram, version, 0, 0, 0, 0, 0}
	binary.Write(&b, binary.BigEndian, uint32(4*len(words))|lastFragment)
	binary.Write(&b, binary.BigEndian, words)
	return b.Bytes()
}

// readAnswer checks that b is a successful reply: xid, REPLY, MSG_ACCEPTED, verifier, SUCCESS.
func readAnswer(b []byte, xid uint32) error {
	word := func() (v uint32) { // consumes the next four bytes of b
		if len(b) >= 4 {
			v, b = binary.BigEndian.Uint32(b), b[4:]
		} else {
			b = nil
		}
		return v
	}
	if len(b) < 24 || word() != xid || word() != reply {
		return errors.New("the server's response is not a valid RPC reply")
	}
	if denied := word(); denied != 0 {
		return errors.New("the server denied the call")
	}
	word()                                             // flavor of the verifier
	verifierSize := int(min(word(), maxAnswer)+3) &^ 3 // padded to whole words
	if len(b) < verifierSize+4 {
		return errors.New("the server's reply is truncated")
	}
	b = b[verifierSize:]
	if status := word(); status != 0 {
		return fmt.Errorf("the server does not offer this NFS version (RPC status %d)", status)
	}
	return nil
}
