package pair

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/waittest"
)

// This file judges a farm from the outside.

// machinePage uses the database, keeps its worker for a while, and names its machine or counts in a session.
const machinePage = `<?php
$account = json_decode('ACCOUNT');
new mysqli(rand(0, 1) ? 'localhost' : '127.0.0.1', $account->user, $account->password);
if (isset($_GET['count'])) {
	session_id('shared');
	session_start();
	$_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1;
}
usleep(($_GET['wait'] ?? 0) * 1000000);
echo $_SESSION['n'] ?? gethostname(), "\n";`

func (f farm) ask(base, query string, timeout time.Duration) string {
	page, err := editor.New(base, f.account, timeout).Read(f.Context(), "/machine.php?"+query)
	if err != nil {
		return "error: " + err.Error()
	}
	return strings.TrimSpace(string(page))
}

// askTogether returns the different answers to many requests at once.
func (f farm) askTogether(many int, query string) []string {
	return together(many, func() string { return f.ask(f.url, query, 30*time.Second) })
}

// together asks many times at once, and returns the different answers in order.
func together(many int, ask func() string) []string {
	answers := make([]string, many)
	var all sync.WaitGroup
	for i := range answers {
		all.Go(func() { answers[i] = ask() })
	}
	all.Wait()
	return slices.Compact(slices.Sorted(slices.Values(answers)))
}

// servedBy waits until PHP runs on exactly these machines.
func (f farm) servedBy(nodes ...*lab.Node) {
	f.Helper()
	if f.a.Running() {
		_, err := f.try(f.a, "[ ! -d /srv/site/www ] || sed \"s|ACCOUNT|$(cat /srv/site/account.json)|\" >/srv/site/www/machine.php <<'END'\n"+machinePage+"\nEND")
		f.must(err)
	}
	f.awaitServers(nodes, func() []string { return f.askTogether(9, "wait=0.3") })
}

// awaitServers waits until ask returns the names of exactly these machines.
func (m *machines) awaitServers(nodes []*lab.Node, ask func() []string) {
	m.Helper()
	began := time.Now()
	var got []string
	served := func() bool {
		got = ask()
		return fmt.Sprint(got) == fmt.Sprint(nodes)
	}
	if !waittest.Within(commandTime/2, time.Second, served) {
		m.must(fmt.Errorf("the site is served by %s, want %s", got, nodes))
		return
	}
	m.Logf("served by %s after %.1f s", got, time.Since(began).Seconds())
}

func (f farm) locksSessions() {
	const requests = 9
	if got := f.askTogether(requests, "count&wait=0.1"); strings.Join(got, "") != "123456789" {
		f.Errorf("%d requests of one session have counted %s", requests, got)
	}
}

// refusesStrangers asks from an address that belongs to no machine.
func (f farm) refusesStrangers() {
	f.run(f.node("c"), `share=$(crm resource param share-ip show ip)
		ip netns add stranger; ip link add out link eth0 netns stranger type macvlan mode bridge
		stranger() { ip netns exec stranger "$@"; }
		stranger sh -ec "ip link set out up; ip address add 10.77.0.99/24 dev out; ip route add $share dev out"
		greeting="head -c 40 </dev/tcp/$share/3307 | wc -c"
		[ $(bash -c "$greeting") = 40 ]; [ "$(stranger bash -c "$greeting" 2>&1)" = 0 ]
		stranger mount -t nfs4 -o vers=4.1,retry=0 $share:/ /mnt 2>&1 | grep -E 'denied|No such|not permitted'
		ip netns delete stranger`)
	if conn, err := net.DialTimeout("tcp", f.a.Addr.String()+":3306", time.Second); err == nil {
		output, _ := io.ReadAll(io.LimitReader(conn, 20))
		conn.Close()
		f.Errorf("the database greets the network: %q", output)
	}
}
