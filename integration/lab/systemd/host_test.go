package systemd

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

// This file runs "make bench-host". It measures one pair at a time: first on empty hosts, then on the same ones after
// they have grown.

// entrant is a contestant of this benchmark.
type entrant struct {
	contestant
	root     string // the variable that has the Debian of its machines
	idlePort int    // where nginx keeps the idle connections
	// move and afterMove are scripts for the active machine, which also get {idle}.
	move, afterMove string
}

const (
	vipEntrant        = "vip"
	keepalivedEntrant = "keepalived"
	tunedEntrant      = "keepalived-tuned" // it notices a failure as soon as Systole does
	lampEntrant       = "lamp-pair"
)

var entrants = []entrant{
	{
		contestant: contestant{vipEntrant, "vip", nginx, installVIPTemplate, systole},
		root:       "SYSTOLE_ROOT", idlePort: 80,
		move: "crm -w resource move vip {idle}", afterMove: "crm resource clear vip",
	},
	{
		contestant: contestant{keepalivedEntrant, "vrrp", nginx, installKeepalived, keepalived},
		root:       "SYSTOLE_ROOT", idlePort: 80,
		move: "systemctl stop keepalived", afterMove: "systemctl start keepalived",
	},
	{
		contestant: contestant{tunedEntrant, "tuned", nginx, installTunedKeepalived, keepalived},
		root:       "SYSTOLE_ROOT", idlePort: 80,
	},
	{
		contestant: contestant{lampEntrant, "lamp", busierLAMP(), installLAMPBesideNginx, systole},
		root:       "SYSTOLE_SITE_ROOT", idlePort: 8080,
		move: "crm -w resource move site {idle}", afterMove: "crm resource clear site",
	},
}

// busierLAMP has more visitors than lamp, which measure its outages more closely.
func busierLAMP() *service {
	s := *lamp
	s.visitEvery = 50 * time.Millisecond
	return &s
}

// installLAMPBesideNginx adds a server for the idle connections, because Apache would need a process for each.
func installLAMPBesideNginx(t *testing.T, p *pair) {
	installLAMPTemplate(t, p)
	p.onBoth(t, "systemctl start nginx")
}

// hosts is an entrant on its two machines.
type hosts struct {
	*pair
	entrant entrant
	size    size // what the machines have now
	holders []*holder
}

func TestHost(t *testing.T) {
	if os.Getenv("SYSTOLE_BENCH") == "" {
		t.Skip("a benchmark: make bench-host")
	}
	b := hostBenchmark{
		large:   scaled(numberFrom(t, "SCALE", 100)),
		trials:  numberFrom(t, "TRIALS", 100),
		results: results{},
	}
	chosen := choose(t, "ROWS", experiments, func(x experiment) string { return x.name })
	for _, e := range choose(t, "PAIRS", entrants, func(e entrant) string { return e.name }) {
		forOthers := func(x experiment) bool { return !slices.Contains(x.entrants, e.name) }
		if its := slices.DeleteFunc(slices.Clone(chosen), forOthers); len(its) > 0 {
			t.Run(e.name, func(t *testing.T) { b.play(t, e, its) })
		}
	}
	if len(b.results) == 0 {
		t.Fatal("nothing was measured; ROWS and PAIRS must match a row and one of its pairs")
	}
	fmt.Printf("\nA large host has %v.\n", b.large)
	fmt.Printf("Times are medians. Trials: %d for Systole, %d for keepalived.\n\n", b.trials, b.peerTrials())
	fmt.Println(b.results.table(chosen))
}

// numberFrom returns the value of a variable of the Makefile.
func numberFrom(t *testing.T, variable string, most int) int {
	text := os.Getenv("SYSTOLE_BENCH_" + variable)
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		t.Fatalf("%s=%s: use a whole number from 1 to %d", variable, text, most)
	}
	return n
}

type hostBenchmark struct {
	large   size
	trials  int
	results results
}

// peerTrials is a third of Systole's trials. That keeps the run short, and keepalived's figures decide no aim.
func (b hostBenchmark) peerTrials() int { return (b.trials + 2) / 3 }

// play ends at its first failure, after which the pair is in an unknown state.
func (b hostBenchmark) play(t *testing.T, e entrant, chosen []experiment) {
	h := &hosts{pair: newPairs(t, []contestant{e.contestant}, os.Getenv(e.root))[0], entrant: e}
	defer h.saveJournals(t)
	defer h.dropConnections()
	h.prepare(t)
	if e.manager == systole {
		progress(t, run(t, h.machines[0], "systoled --version"))
	}
	for _, x := range chosen {
		b.repeat(t, h, x, emptyHost)
	}
	h.grow(t, b.large)
	progress(t, "the hosts are large")
	for _, x := range chosen {
		b.repeat(t, h, x, largeHost)
	}
}

// repeat runs the trials of an experiment, and keeps their medians if the hosts have kept their size.
func (b hostBenchmark) repeat(t *testing.T, h *hosts, x experiment, kind hostKind) {
	trials := b.trials
	switch {
	case x.once:
		trials = 1
	case h.manager == keepalived:
		trials = b.peerTrials()
	}
	readings := make([][]reading, len(x.rows))
	for range trials {
		h.settle(t)
		trial := x.measure(t, h)
		progress(t, fmt.Sprintf("%s host, %s: %v", kind, x.name, trial))
		for i, r := range trial {
			readings[i] = append(readings[i], r)
		}
	}
	h.checkSize(t)
	column := h.entrant.name
	if h.manager == systole {
		column = systoleColumn
	}
	for i, r := range x.rows {
		b.results[cell{r.name, column, kind}] = median(readings[i])
	}
}

func progress(t *testing.T, message string) {
	fmt.Printf("%s, load %s: %s: %s\n", time.Now().Format(time.TimeOnly), loadAverage(t), t.Name(), message)
}

// settle waits until a failover would work, and the active machine has all its idle connections.
func (h *hosts) settle(t *testing.T) {
	const attempts = 3 // a machine that has just come back may yet take the address
	for range attempts {
		for _, m := range h.machines {
			poll(t, m, h.expand(h.ready))
		}
		h.restoreConnections(t)
		if !h.visitors.awaitSteady(waitTimeout) {
			t.Fatalf("%s does not answer steadily within %v", h.address, waitTimeout)
		}
		h.findActive(t)
		if h.hasConnections(t) {
			return
		}
	}
	t.Fatalf("%s has %d of %d idle connections", h.active.name, idleConnections(t, h.active), h.size.connections)
}
