package piranha

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"systole/crm/setup/importer"
)

// This file imports Piranha's failover services (fos), which ran on the active machine itself. Text from the file
// reaches a monitor's shell only as arguments, never as part of its script.

// failOver imports a file with "service = fos".
func (t *translator) failOver() {
	for _, b := range t.active(t.top, "failover") {
		if err := t.service(b); err != nil {
			b.leaveOut(t.report.Unsupported, err.Error())
		}
	}
	if len(t.members) > 0 {
		// In Piranha, one failure moved all services to the other machine, and there was no fencing.
		t.group(importer.TakeEverything(t.deadtime()), "migration-threshold=1", "failure-timeout=60s")
	}
}

// usualDeadtime is Piranha's default deadtime, in seconds.
const usualDeadtime = 18

func (t *translator) deadtime() time.Duration {
	v := t.top.values["deadtime"]
	deadtime := time.Duration(t.number(v, usualDeadtime, 1, maxSeconds)) * time.Second
	t.report.Deadtime(v.at, deadtime)
	return deadtime
}

// service adds the address, the program and the monitor of one failover service.
func (t *translator) service(b *block) error {
	get := b.values
	ip, err := t.address(get["address"])
	if err != nil {
		return err
	}
	port, err := importer.Port(cmp.Or(get["port"].text, "80"))
	if err != nil {
		return err
	}
	start, stop := get["start_cmd"], get["stop_cmd"]
	name := systemService(start.text, "start")
	system := name != "" && name == systemService(stop.text, "stop")
	if !system && (t.program(start) == nil || t.program(stop) == nil) {
		return errors.New("the service needs a start_cmd and a stop_cmd, each beginning with the absolute path of a program")
	}
	t.report.Changed(b.at, "if this service fails, all services move to the other machine. As with Piranha, the failed machine is not fenced. To enable fencing, configure a fence device, and set stonith-enabled=true and two-node-takeover=fenced")
	t.addAddress(b.name+"-vip", ip, get["address"], get["vip_nmask"])
	if system {
		t.member(cmp.Or(b.name, name), "service:"+name, importer.Break, "op start interval=0 timeout=120s", importer.Break, "op stop interval=0 timeout=120s", importer.Break, "op monitor", "interval=10s", "timeout=100s")
		t.report.Changed(start.at, "the cluster starts, stops and monitors the system service %s, so make sure that it does not start at boot", name)
		t.report.Like(stop.at, start.at)
	} else {
		t.member(cmp.Or(b.name, "service"), "ocf:systole:script", importer.Break, "params", importer.Set("start", start.text), importer.Set("stop", stop.text),
			importer.Break, "op start interval=0 timeout=120s", importer.Break, "op stop interval=0 timeout=120s")
		t.report.Taken(start.at)
		t.report.Changed(stop.at, "the cluster cannot verify that this command has stopped the service; if the service must never run on two nodes at once, use a systemd unit or a resource agent")
	}
	every := t.number(get["timeout"], defaultTimeout, 1, maxSeconds)
	t.report.Taken(get["timeout"].at)
	t.member(b.name+"-check", "ocf:systole:script", importer.Break, "params", importer.Set("check", commandLine(t.monitor(b, ip, port))),
		importer.Break, "op monitor", fmt.Sprintf("interval=%ds", every), fmt.Sprintf("timeout=%ds", every+1), fmt.Sprintf("start-delay=%ds", every))
	return nil
}

var serviceCommands = []string{
	`^(?:/etc/(?:rc\.d/)?init\.d/|(?:(?:/usr)?/sbin/)?service +)(?P<name>\w[\w.-]*) +(?P<verb>\w+)$`,
	`^(?:(?:/usr)?/bin/)?systemctl +(?P<verb>\w+) +(?P<name>\w[\w.-]*)$`,
}

// systemService returns the name of the init script or unit to which a command applies verb, or "" if it does something else.
func systemService(command, verb string) string {
	for _, pattern := range serviceCommands {
		re := regexp.MustCompile(pattern)
		if m := re.FindStringSubmatch(command); m != nil && m[re.SubexpIndex("verb")] == verb {
			return strings.TrimSuffix(m[re.SubexpIndex("name")], ".service")
		}
	}
	return ""
}

// A monitor's bash script is made of these parts. An ask part opens the reply as descriptor 3, and another may test it.
const (
	askPort    = `exec 3<>"/dev/tcp/$2/$3" && printf %b "$4" >&3`
	askProgram = `exec 3< <("${@:2}")`
	anyAnswer  = ` && read -r -N 1 <&3`
	beginsWith = ` && read -r -N "${#1}" <&3 && [ "$REPLY" = "$1" ]`
	matches    = ` && grep -qE -e "$1" <&3`
)

// monitor returns the command that checks a failover service at its address.
func (t *translator) monitor(b *block, ip netip.Addr, port uint16) []string {
	get := b.values
	script, args := askPort, []string{ip.String(), fmt.Sprint(port), visible.Replace(strings.ReplaceAll(unescaped(get["send"].text), `\`, `\\`))}
	want := get["expect"].text
	if argv := t.sendProgram(b, ip.String()); argv != nil {
		t.report.Changed(get["send_program"].at, "this check program is run on the node where the service is active")
		script, args = askProgram, argv
		if want == "" {
			return argv
		}
	} else {
		t.report.Taken(get["port"].at)
		if get["send_program"].isSet() { // but it is invalid, and expect was about its output
			args[2], want = "", ""
		} else {
			t.report.Changed(get["send"].at, "this check is run on the node where the service is active")
		}
	}
	switch {
	case want == "":
	case want == "*":
		script += anyAnswer
	case t.on(get["use_regex"]):
		t.report.Taken(get["use_regex"].at)
		script += matches
	default:
		script, want = script+beginsWith, unescaped(want)
		if end := strings.IndexAny(want, "\r\n"); end >= 0 {
			want = want[:end]
			t.report.Changed(get["expect"].at, "only the first line of the expected text is compared")
		}
	}
	if want != "" {
		t.report.Taken(get["expect"].at)
	}
	return append([]string{"/bin/bash", "-c", script, "check", want}, args...)
}

// commandLine quotes words so that ocf:systole:script splits them in the same way.
func commandLine(argv []string) string {
	words := make([]string, len(argv))
	for i, w := range argv {
		words[i] = w
		if w == "" || strings.ContainsAny(w, " \t\"'") {
			words[i] = "'" + strings.ReplaceAll(w, "'", `'"'"'`) + "'"
		}
	}
	return strings.Join(words, " ")
}
