package lvs

import (
	"net"
	"strconv"
	"strings"
	"time"

	"systole/integration/lab"
)

// behindTheStandby makes connections while the standby director is stopped. Once it is back, it must know them all.
func (s site) behindTheStandby(connect func()) {
	s.Helper()
	active := s.promoted()
	standby := s.other(active)
	s.sh(s.webs[0], "crm -w node standby "+standby.Name)
	connect()
	wanted := s.lastingConnections(active)
	s.sh(s.webs[0], "crm -w node online "+standby.Name)
	s.ready()
	s.eventually("the standby knows all "+strconv.Itoa(len(wanted))+" connections", func() bool {
		known := s.lastingConnections(standby)
		for c := range wanted {
			if _, isKnown := known[c]; !isKnown && wanted[c] > time.Minute+10*time.Second {
				s.Logf("%s lacks %s", standby.Name, c)
				return false
			}
		}
		return true
	})
}

// lastingConnections returns when each open connection and each template of a director expires.
func (s site) lastingConnections(on *lab.Node) map[string]time.Duration {
	all := map[string]time.Duration{}
	for line := range strings.Lines(s.sh(on, "grep -E 'ESTABLISHED|UDP|ASSURED|NONE' /proc/net/ip_vs_conn || true")) {
		if f := strings.Fields(line); len(f) >= 9 {
			all[strings.Join(f[:7], " ")], _ = time.ParseDuration(f[8] + "s")
		}
	}
	return all
}

// crowd fills the director's table with one UDP connection for each of many ports.
func (s site) crowd(port string, connections int) {
	for i := range connections {
		from := &net.UDPAddr{Port: 10000 + i}
		to, _ := net.ResolveUDPAddr("udp4", net.JoinHostPort(vip, port))
		if conn, err := net.DialUDP("udp4", from, to); err == nil { // a few ports are in use
			conn.Write([]byte("who?"))
			conn.Close()
		}
		time.Sleep(500 * time.Microsecond)
	}
	s.table.add("  connections in the table", "%d", len(s.lastingConnections(s.promoted())))
}

// slowest returns how long the slowest request took.
func slowest(all []request) (longest time.Duration) {
	for _, r := range all {
		longest = max(longest, r.ended.Sub(r.began))
	}
	return longest.Round(10 * time.Millisecond)
}
