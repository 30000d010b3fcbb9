package kernel

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/ipvs/table"
)

// This file reads the IPVS connection table from /proc.

// These paths are in the calling thread's network namespace, not the process's.
const (
	connPath = "/proc/thread-self/net/ip_vs_conn"
	syncPath = "/proc/thread-self/net/ip_vs_conn_sync"
)

// Connections returns the connection table. It is one pass over /proc and may miss
// or repeat what changes meanwhile.
func Connections() ([]table.Connection, error) {
	synced := map[table.Connection]bool{}
	if err := eachLine(syncPath, func(f []string) error {
		if len(f) < 10 || f[8] != "SYNC" { // the ninth column is the origin
			return nil
		}
		c, err := parseConnection(slices.Delete(f, 8, 9))
		synced[identityOf(c)] = true
		return err
	}); err != nil {
		return nil, err
	}
	conns, err := Forwarded()
	for i, c := range conns {
		conns[i].Synced = synced[identityOf(c)]
	}
	return conns, err
}

// Forwarded is like [Connections], but takes half the time, because it leaves Synced unset.
func Forwarded() (conns []table.Connection, _ error) {
	err := eachLine(connPath, func(f []string) error {
		c, err := parseConnection(f)
		conns = append(conns, c)
		return err
	})
	return conns, err
}

// identityOf returns the fields that tell a connection from all others.
func identityOf(c table.Connection) table.Connection {
	return table.Connection{Protocol: c.Protocol, Client: c.Client, Virtual: c.Virtual, Server: c.Server}
}

// States returns the TCP state of some clients' connections. It keeps nothing else of the table, which may be huge.
func States(ctx context.Context, clients []netip.AddrPort) (map[netip.AddrPort]string, error) {
	states := map[netip.AddrPort]string{}
	return states, eachLine(connPath, func(f []string) error {
		c, err := parseConnection(f)
		if slices.Contains(clients, c.Client) {
			states[c.Client] = c.State
		}
		return cmp.Or(err, ctx.Err())
	})
}

func eachLine(path string, do func(fields []string) error) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read %s: %w", path, ErrNoIPVS)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return eachRow(f, do)
}

// eachRow calls do with the fields of every line except the heading.
func eachRow(r io.Reader, do func(fields []string) error) error {
	lines := bufio.NewScanner(r)
	lines.Scan()
	for lines.Scan() {
		if err := do(strings.Fields(lines.Text())); err != nil {
			return fmt.Errorf("cannot parse the IPVS connection %q: %w", lines.Text(), err)
		}
	}
	return lines.Err()
}

// parseConnection reads the fields of ip_vs_conn_seq_show (ip_vs_conn.c):
// protocol, three pairs of address and port in hexadecimal, state, seconds, and
// for a persistence engine its name and data.
func parseConnection(f []string) (c table.Connection, err error) {
	if len(f) < 9 {
		return c, fmt.Errorf("the line has %d fields; expected 9", len(f))
	}
	c.Protocol, c.State = f[0], f[7]
	for i, end := range []*netip.AddrPort{&c.Client, &c.Virtual, &c.Server} {
		if *end, err = parseEndpoint(f[1+2*i], f[2+2*i]); err != nil {
			return c, err
		}
	}
	seconds, err := strconv.ParseUint(f[8], 10, 32)
	if err != nil {
		return c, err
	}
	c.Expires = time.Duration(seconds) * time.Second
	if len(f) >= 11 {
		c.Engine, c.EngineData = f[9], strings.Join(f[10:], " ")
	}
	return c, nil
}

func parseEndpoint(addr, port string) (netip.AddrPort, error) {
	p, err := strconv.ParseUint(port, 16, 16)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if strings.Contains(addr, ":") {
		a, err := netip.ParseAddr(strings.Trim(addr, "[]"))
		return netip.AddrPortFrom(a, uint16(p)), err
	}
	b, err := hex.DecodeString(addr)
	if err != nil || len(b) != 4 {
		return netip.AddrPort{}, fmt.Errorf("%q is not an address", addr)
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b)), uint16(p)), nil
}
