package usage

import (
	"bufio"
	"context"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"systole/crm/view/lists"
)

// This file asks HAProxy which of its servers the owner has disabled at run time, which no file shows.

const socketTimeout = 2 * time.Second

// disabledServers returns them as BACKEND/SERVER, from the first of HAProxy's sockets that answers.
func disabledServers(ctx context.Context, sockets []string) []string {
	for _, path := range sockets {
		conn, err := (&net.Dialer{Timeout: socketTimeout}).DialContext(ctx, "unix", path)
		if err != nil {
			continue
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(socketTimeout)) // if this fails, the write fails too
		if _, err := io.WriteString(conn, "show servers state\n"); err == nil {
			return parseServersState(io.LimitReader(conn, maxOutput))
		}
	}
	return nil
}

func parseServersState(r io.Reader) (disabled []string) {
	const backend, server, adminState = 1, 3, 6 // the columns
	const forcedMaintenance, forcedDrain = 0x01, 0x08
	for lines := bufio.NewScanner(r); lines.Scan(); {
		if fields := strings.Fields(lines.Text()); len(fields) > adminState {
			if state, _ := strconv.Atoi(fields[adminState]); state&(forcedMaintenance|forcedDrain) != 0 {
				disabled = append(disabled, fields[backend]+"/"+fields[server])
			}
		}
	}
	return lists.SortedSet(disabled)
}
