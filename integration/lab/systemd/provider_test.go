package systemd

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

const apiToken = "tok-4f9a1c77"

// provider is the API of a hosting network that routes the address to the server that was named last.
// It takes a second for a call, and admits one call in two seconds.
type provider struct {
	mu       sync.Mutex
	refuses  bool
	admitted time.Time
	calls    int
	limited  int
	target   string
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	server := r.FormValue("server")
	if status := p.admit(r); status != http.StatusOK {
		http.Error(w, "refused", status)
		return
	}
	time.Sleep(time.Second) // it goes on even if the caller has gone
	gateway := map[string]string{"a": "10.77.0.11", "b": "10.77.0.12"}[server]
	if err := p.route(server, gateway); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (p *provider) admit(r *http.Request) (status int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls++
	switch {
	case r.Header.Get("Authorization") != "Bearer "+apiToken || r.URL.Path != "/ips/"+routedAddress+"/assign":
		return http.StatusForbidden
	case p.refuses:
		return http.StatusServiceUnavailable
	case time.Since(p.admitted) < 2*time.Second:
		p.limited++
		return http.StatusTooManyRequests
	}
	p.admitted = time.Now()
	return http.StatusOK
}

func (p *provider) route(server, gateway string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = server
	address := netlink.NewIPNet(net.ParseIP(routedAddress))
	return netlink.RouteReplace(&netlink.Route{Dst: address, Gw: net.ParseIP(gateway)})
}

func (p *provider) with(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func (p *provider) awaitTarget(t *testing.T, m *machine) {
	t.Helper()
	await(t, "the provider's route", func() (err error) {
		p.with(func() {
			if p.target != m.name {
				err = fmt.Errorf("it goes to %q", p.target)
			}
		})
		return err
	})
}

func TestFloatingIP(t *testing.T) {
	p := newRoutedPair(t, "A provider's floating IP")
	api := &provider{}
	listener, err := net.Listen("tcp", "10.77.0.1:0")
	must(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: api}}
	server.Start()
	defer server.Close()
	// A careless script also prints the token when it fails.
	script := strings.TrimSpace(strings.Replace(p.blocks[0], "https://api.example.net", server.URL, 1)) +
		` || { echo "no luck with $SYSTOLE_SECRET" >&2; exit 1; }`
	comesToSay(t, p.a, "crm template vip --apply --yes address="+routedAddress+" interface=eth0 claim=/nowhere",
		"a has no program /nowhere")
	for _, m := range p.machines {
		must(t, m.write("/usr/local/sbin/claim-ip", script))
	}
	p.typeCommands(t, apiToken)
	p.visit(t)
	first := p.serving(t)
	second := p.other(first)
	until(t, first, "crm health --check")

	p.servedWithin(t, 8*time.Second, second, "a move", func() { moveResource(t, "vip", second) })
	p.servedWithin(t, 8*time.Second, first, "a move into the rate limit", func() {
		api.with(func() { api.admitted = time.Now().Add(time.Second) })
		moveResource(t, "vip", first)
	})
	api.with(func() {
		if api.limited == 0 {
			t.Error("no call has met the rate limit")
		}
		api.refuses, api.calls = true, 0
	})

	t.Log("a move while the API refuses")
	moveResource(t, "vip", second)
	until(t, first, "(crm health || true) | grep -c 'claim command fails on "+second.name+"'")
	t.Log(run(t, first, "crm health || true"))
	time.Sleep(8 * time.Second)
	api.with(func() {
		if api.refuses = false; api.calls > 5 {
			t.Errorf("%d calls were refused", api.calls)
		}
	})
	p.serving(t, first)
	until(t, first, "crm health --check")

	t.Log("a split")
	const isolate = "for port in a.1 b.1; do bridge link set dev $port isolated "
	run(t, router{}, isolate+"on; done")
	api.awaitTarget(t, first)
	time.Sleep(3 * time.Second)
	api.with(func() { api.calls = 0 })
	run(t, router{}, isolate+"off; done")
	repaired := time.Now()
	until(t, first, "crm status | grep -c 'Pair: together'")
	holder := first
	if _, err := try(t, second, "ip address | grep -c "+routedAddress); err == nil {
		holder = second
	}
	await(t, "a call after the split", func() (err error) {
		api.with(func() {
			if api.calls == 0 {
				err = fmt.Errorf("%s has made none", holder.name)
			}
		})
		return err
	})
	p.serving(t, p.other(holder))
	t.Logf("%s has claimed the address again %.1f s after the split", holder.name, time.Since(repaired).Seconds())
	if time.Since(repaired) > 10*time.Second {
		t.Error("that is more than 10 s")
	}
	until(t, holder, "crm health --check")

	t.Log("the provider loses the route")
	must(t, api.route("nobody", "10.77.0.99"))
	comesToSay(t, holder, "crm health --check", "does not answer clients")
	api.awaitTarget(t, holder)
	until(t, holder, "crm health --check")

	for _, m := range p.machines {
		output := run(t, m, "cibadmin --query; crm history events; journalctl --no-pager; cat /run/systole/lrm.json")
		if strings.Contains(output, apiToken) {
			t.Errorf("%s shows the token", m.name)
		}
		if m == second && !strings.Contains(output, "no luck with") {
			t.Errorf("%s has not logged the failure", m.name)
		}
	}
	p.servedWithin(t, 10*time.Second, p.other(holder), "a power cut", holder.switchOff)

	t.Log("a drill while the API refuses")
	switchOn(t, holder)
	until(t, holder, "crm health --check")
	api.with(func() { api.refuses = true })
	says(t, holder, "crm cluster drill --yes", 1, "claim command fails")
}
