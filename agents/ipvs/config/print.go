package config

import (
	"fmt"
	"strings"

	"systole/agents/check"
	"systole/agents/ipvs/table"
)

// String returns the canonical text, which Parse reads back to an equal Config except for the line numbers. It omits
// options that have their default. Each server lists its own options, and inherits only alerts=no.
func (c Config) String() string {
	var b strings.Builder
	if c.Timeouts != (table.Timeouts{}) {
		w := &writer{b: &b}
		w.line("timeouts")
		w.option("tcp", seconds(c.Timeouts.TCP), c.Timeouts.TCP > 0)
		w.option("tcpfin", seconds(c.Timeouts.TCPFin), c.Timeouts.TCPFin > 0)
		w.option("udp", seconds(c.Timeouts.UDP), c.Timeouts.UDP > 0)
		b.WriteString("\n")
	}
	for _, s := range c.Sysctls {
		fmt.Fprintf(&b, "sysctl %s=%s\n", quote(s.Name), quote(s.Value))
	}
	for _, v := range c.Virtuals {
		v.write(&b)
	}
	return b.String()
}

func (v Virtual) write(b *strings.Builder) {
	key := v.Key
	if v.IsMark() {
		key.Family = table.IPv4 // keeps the family out of the key's text; it is printed as an option below
	}
	w := &writer{b: b}
	w.line("virtual " + key.String())
	w.option("family", v.Family.String(), v.IsMark() && v.Family == table.IPv6)
	w.option("scheduler", string(v.Scheduler), true)
	w.option("flags", strings.Join(v.Flags.SchedFlagNames(v.Scheduler), ","), v.Flags&table.SchedMask != 0)
	w.option("persistent", seconds(v.Persistent), v.Persistent > 0)
	w.option("netmask", v.MaskText(), v.Mask != 0)
	w.option("engine", v.Engine, v.Engine != "")
	w.option("ops", "yes", v.Flags&table.OnePacket != 0)
	w.option("quorum", fmt.Sprint(v.Quorum), v.Quorum != 1)
	w.option("hysteresis", fmt.Sprint(v.Hysteresis), v.Hysteresis != 0)
	w.option("quorum-up", strings.Join(v.QuorumUp, " "), len(v.QuorumUp) > 0)
	w.option("quorum-down", strings.Join(v.QuorumDown, " "), len(v.QuorumDown) > 0)
	w.option("omega", "yes", v.Omega)
	w.option("alerts", "no", v.Quiet)
	switch {
	case v.Panic == PanicLast:
		w.option("panic", "last", v.Sorry != nil)
	case v.Panic == 0:
		w.option("panic", "off", v.Sorry == nil)
	default:
		w.option("panic", fmt.Sprintf("%d%%", v.Panic), true)
	}
	w.option("drain-timeout", seconds(v.DrainTimeout), v.DrainTimeout != DefaultDrainTimeout)
	var local []string
	for _, a := range v.Local {
		local = append(local, a.String())
	}
	w.option("local", strings.Join(local, ","), len(local) > 0)
	b.WriteString("\n")
	for _, r := range v.Reals {
		r.write(b, v.Quiet)
	}
	if v.Sorry != nil {
		w.line("  sorry " + v.Sorry.Addr.String())
		w.forwarding(*v.Sorry)
		b.WriteString("\n")
	}
}

func (r Real) write(b *strings.Builder, quiet bool) {
	w := &writer{b: b}
	w.line("  real " + r.Addr.String())
	w.forwarding(r.Server)
	w.option("weight", fmt.Sprint(r.Weight), r.Weight != 1)
	w.option("node", r.Node, r.Node != "")
	w.option("upper", fmt.Sprint(r.Upper), r.Upper > 0)
	w.option("lower", fmt.Sprint(r.Lower), r.Lower > 0)
	w.option("on-failure", "inhibit", r.Inhibit)
	w.option("on-failure", "remove", r.Evict)
	w.option("notify-up", strings.Join(r.NotifyUp, " "), len(r.NotifyUp) > 0)
	w.option("notify-down", strings.Join(r.NotifyDown, " "), len(r.NotifyDown) > 0)
	w.option("alerts", map[bool]string{true: "no", false: "yes"}[r.Quiet], r.Quiet != quiet)
	b.WriteString("\n")
	specs := r.Checks
	if len(specs) == 0 {
		none, _ := check.Parse(string(check.None)) // it has no options that could be wrong
		specs = []check.Spec{none}
	}
	for _, s := range specs {
		b.WriteString("    check " + s.String() + "\n")
	}
}

// writer writes one line. Its option method appends " name=value" only if set is true, that is, if the value is not the default.
type writer struct{ b *strings.Builder }

func (w *writer) line(s string) { w.b.WriteString(s) }

func (w *writer) option(name, value string, set bool) {
	if set {
		w.b.WriteString(" " + name + "=" + quote(value))
	}
}

func (w *writer) forwarding(s table.Server) {
	w.option("forward", s.Forward.String(), s.Forward != table.Masquerade)
	w.option("tunnel", s.Tunnel.Type.String(), s.Tunnel.Type != table.IPIP)
	w.option("tunnel-port", fmt.Sprint(s.Tunnel.Port), s.Tunnel.Port != 0)
	w.option("tunnel-checksum", s.Tunnel.Flags.String(), s.Tunnel.Flags != table.NoChecksum)
}
