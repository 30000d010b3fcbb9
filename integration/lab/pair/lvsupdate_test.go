package pair

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"systole/integration/lab"
	"systole/integration/namespaces/netlab"
)

// removeAndAddServer takes the real server that has a kept connection out of lvs-pair, and puts it back.
func (m *machines) removeAndAddServer(client *netlab.Client, servers []*lab.Node) {
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	askKept := func() string {
		page, err := (&http.Client{Transport: transport, Timeout: m.Lab.Long(5 * time.Second)}).Get("http://" + address.String())
		m.must(err)
		defer page.Body.Close()
		name, err := io.ReadAll(page.Body)
		m.must(err)
		return string(name)
	}
	leaves, stays := servers[0], servers[1]
	if askKept() != leaves.Name {
		leaves, stays = stays, leaves
	}
	const locate, update = "crm_resource --resource vip --locate --quiet", "crm template lvs-pair --update --yes"
	home, failed := m.run(m.a, locate), client.Failed()

	m.run(m.a, fmt.Sprintf("%s servers=%s", update, stays.Addr))
	m.run(m.b, update)
	removed := time.Now()
	if client.Await(m.Context(), removed, 2*time.Second, func(name string) bool { return name == leaves.Name }) {
		m.Errorf("%s gets new connections after its removal", leaves.Name)
	}
	if name := askKept(); name != leaves.Name {
		m.Errorf("the kept connection to %s has ended; %s answers", leaves.Name, name)
	}

	output := m.run(m.b, fmt.Sprintf("%s servers=%s,%s", update, stays.Addr, leaves.Addr))
	m.run(m.a, update)
	if !strings.Contains(output, "ip address add") {
		m.Errorf("the update does not say how to prepare the server:\n%s", output)
	}
	transport.CloseIdleConnections() // or the scheduler prefers the other server
	if !client.Await(m.Context(), removed, m.Lab.Long(time.Minute), func(name string) bool { return name == leaves.Name }) {
		m.Lab.GiveUp(m.T, "%s gets no connections after it was added", leaves.Name)
	}
	if now := m.run(m.a, locate); now != home {
		m.Errorf("the address has moved from %s to %s", home, now)
	}
	if lost := client.Failed() - failed; lost > 0 {
		m.Lab.GiveUp(m.T, "%d requests failed while a server was removed and added", lost)
	}
}
