package systemd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"systole/integration/namespaces/netlab"
)

// This file has what "make bench-host" measures. Each fault fails its test unless it has taken effect.

// experiment gives one reading for each of its rows. It begins with a pair that has settled.
type experiment struct {
	name     string
	entrants []string
	rows     []row
	measure  func(*testing.T, *hosts) []reading
	once     bool // its readings are averages already
}

// idleFor covers several rounds of the monitors, and of the pair's checks.
const idleFor = 10 * time.Second

var (
	withAddress = []string{vipEntrant, keepalivedEntrant}
	withTuned   = []string{vipEntrant, keepalivedEntrant, tunedEntrant}

	experiments = []experiment{
		{name: "idle", entrants: withTuned, measure: measureIdle, once: true, rows: []row{
			{"idle active node: processor time", percent, 0},
			{"idle active node: wake-ups", perSecond, 0},
			{"idle active node: packets sent", perSecond, 0},
			{"idle standby: processor time", percent, 0},
			{"idle standby: wake-ups", perSecond, 0},
			{"idle standby: packets sent", perSecond, 0},
		}},
		timed("`crm health --check` with `vip`", 0, measureHealth, vipEntrant),
		timed("`crm health --check` with `lamp-pair`", 0, measureHealth, lampEntrant),
		timed("planned move of the address", time.Second, measureMove, withAddress...),
		timed("planned move of a `lamp-pair` site", time.Second, measureMove, lampEntrant),
		timed("hung server", 0, measureHang, withAddress...),
		timed("failover after a power cut", 0, measurePowerCut, withTuned...),
	}
)

type stopwatch func(*testing.T, *hosts) reading

func timed(name string, allowance time.Duration, measure stopwatch, entrants ...string) experiment {
	return experiment{
		name: name, entrants: entrants, rows: []row{{name, seconds, allowance.Seconds()}},
		measure: func(t *testing.T, h *hosts) []reading { return []reading{measure(t, h)} },
	}
}

// outageOf returns for how long the visitors' requests have failed, once they are served again.
func (h *hosts) outageOf(t *testing.T, fault func()) reading {
	began := time.Now()
	fault()
	if !h.visitors.awaitSteady(waitTimeout) {
		t.Fatalf("%s has not come back within %v", h.address, waitTimeout)
	}
	return reading{value: h.visitors.outage(began).Seconds()}
}

func (h *hosts) mustHaveMoved(t *testing.T) {
	name, err := h.service.request(t.Context(), h.address)
	must(t, err)
	if name != h.idle.name {
		t.Fatalf("the fault has not taken effect: %s is served by %q, not by %s", h.address, name, h.idle.name)
	}
}

func mustHaveInterrupted(t *testing.T, outage reading) {
	if outage.value == 0 {
		t.Fatal("the fault has not taken effect: no request has failed")
	}
}

func measureMove(t *testing.T, h *hosts) reading {
	outage := h.outageOf(t, func() { run(t, h.active, strings.ReplaceAll(h.entrant.move, "{idle}", h.idle.name)) })
	h.mustHaveMoved(t)
	run(t, h.active, h.entrant.afterMove)
	return outage
}

func measureHang(t *testing.T, h *hosts) reading {
	outage := h.outageOf(t, func() { signalServer("STOP")(t, h.pair) })
	mustHaveInterrupted(t, outage)
	reviveServer(t, h.pair)
	h.forgetFailures(t)
	return outage
}

// measurePowerCut silences the active machine and freezes its services, which the standby and the visitors cannot tell
// from a power cut. To end all its processes and connections would occupy the processors that the standby shares.
func measurePowerCut(t *testing.T, h *hosts) reading {
	services := h.active.group("system.slice")
	outage := h.outageOf(t, func() { freezeGroup(t, h.active, services) })
	mustHaveInterrupted(t, outage)
	h.mustHaveMoved(t)
	must(t, os.WriteFile(filepath.Join(services, "cgroup.freeze"), []byte("0"), 0))
	reconnect(t, h.active)
	if h.manager == systole { // as after a boot; this daemon would warn that its timers have fired seconds late
		run(t, h.active, "systemctl restart systoled")
	}
	h.forgetFailures(t)
	return outage
}

// measureHealth notes any verdict but OK, since a check that gives up may be quick.
func measureHealth(t *testing.T, h *hosts) reading {
	began := time.Now()
	output, err := try(t, h.active, "crm health --check")
	took := reading{value: time.Since(began).Seconds()}
	h.mustHaveConnections(t)
	if err == nil {
		return took
	}
	verdicts := map[int]string{1: "WARNING", 2: "CRITICAL", 3: "UNKNOWN"}
	exit, ok := errors.AsType[*netlab.ExitError](err)
	if !ok || verdicts[exit.Code] == "" {
		t.Fatal(err)
	}
	progress(t, output)
	took.verdict = verdicts[exit.Code]
	return took
}

// measureIdle makes the DC the active node. The DC has more to do, and earlier faults may have left it in either role.
func measureIdle(t *testing.T, h *hosts) []reading {
	if h.manager == systole && run(t, h.active, "crmadmin --dc_lookup --quiet") == h.idle.name {
		measureMove(t, h)
		h.settle(t)
	}
	h.dismiss()
	defer h.invite(t)
	unit := "system.slice/" + h.units + ".service"
	active, standby := readMeters(t, h.active, unit), readMeters(t, h.idle, unit)
	time.Sleep(idleFor)
	rates := append(readMeters(t, h.active, unit).since(active), readMeters(t, h.idle, unit).since(standby)...)
	h.mustHaveConnections(t)
	return rates
}

// meters are the counters of a unit, and of its machine's network card.
type meters struct {
	at        time.Time
	processor time.Duration  // includes the children that have ended
	wakeUps   map[string]int // by thread
	packets   uint64
}

// group returns the directory of a control group of the machine's systemd.
func (m *machine) group(name string) string { return filepath.Join(m.cgroup, "machine/payload", name) }

func readMeters(t *testing.T, m *machine, unit string) meters {
	now := meters{at: time.Now(), wakeUps: map[string]int{}, packets: packetsSent(t, m)}
	microseconds, err := counter(m.group(unit+"/cpu.stat"), "usage_usec")
	must(t, err)
	now.processor = time.Duration(microseconds) * time.Microsecond
	threads, err := os.ReadFile(m.group(unit + "/cgroup.threads"))
	must(t, err)
	for _, thread := range strings.Fields(string(threads)) {
		if n, err := counter("/proc/"+thread+"/status", "voluntary_ctxt_switches:"); err == nil { // or it has ended
			now.wakeUps[thread] = n
		}
	}
	if len(now.wakeUps) == 0 {
		t.Fatalf("%s has no threads on %s", unit, m.name)
	}
	return now
}

// counter returns the number that follows a name at the beginning of a line.
func counter(file, name string) (int, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	match := regexp.MustCompile(`(?m)^` + name + `\s+(\d+)`).FindSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("%s has no %s", file, name)
	}
	return strconv.Atoi(string(match[1]))
}

func packetsSent(t *testing.T, m *machine) uint64 {
	network, err := netns.GetFromPid(m.node.PID())
	must(t, err)
	defer network.Close()
	kernel, err := netlink.NewHandleAt(network)
	must(t, err)
	defer kernel.Close()
	card, err := kernel.LinkByName("eth0")
	must(t, err)
	return card.Attrs().Statistics.TxPackets
}

// since returns the share of a core in per cent, the wake-ups a second, and the packets a second.
func (m meters) since(before meters) []reading {
	elapsed := m.at.Sub(before.at).Seconds()
	wakeUps := 0
	for thread, n := range m.wakeUps {
		wakeUps += n - before.wakeUps[thread]
	}
	return []reading{
		{value: 100 * (m.processor - before.processor).Seconds() / elapsed},
		{value: float64(wakeUps) / elapsed},
		{value: float64(m.packets-before.packets) / elapsed},
	}
}
