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

// importFOS imports a file with "service = fos".
func (t *translator) importFOS() {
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

// defaultDeadtime is Piranha's default deadtime, in seconds.
const defaultDeadtime = 18

func (t *translator) deadtime() time.Duration {
	v := t.top.values["deadtime"]
	deadtime := time.Duration(t.number(v, defaultDeadtime, 1, maxSeconds)) * time.Second
	t.report.Deadtime(v.at, deadtime)
	return deadtime
}

// service adds the address, the program and the monitor of one failover service.
func (t *translator) service(b *block) error {
	values := b.values
	ip, err := t.address(values["address"])
	if err != nil {
		return err
	}
	port, err := importer.Port(cmp.Or(values["port"].text, "80"))
	if err != nil {
		return err
	}
	start, stop := values["start_cmd"], values["stop_cmd"]
	name := systemService(start.text, "start")
	isSystemService := name != "" && name == systemService(stop.text, "stop")
	if !isSystemService && (t.program(start) == nil || t.program(stop) == nil) {
		return errors.New("the service needs a start_cmd and a stop_cmd, each beginning with the absolute path of a program")
	}
	t.report.Changed(b.at, "if this service fails, all services move to the other machine. As with Piranha, the failed machine is not fenced. To enable fencing, configure a fence device, and set stonith-enabled=true and two-node-takeover=fenced")
	t.addAddress(b.name+"-vip", ip, values["address"], values["vip_nmask"])
	if isSystemService {
		t.member(cmp.Or(b.name, name), "service:"+name, importer.Break, "op start interval=0 timeout=120s", importer.Break, "op stop interval=0 timeout=120s", importer.Break, "op monitor", "interval=10s", "timeout=100s")
		t.report.Changed(start.at, "the cluster starts, stops and monitors the system service %s, so make sure that it does not start at boot", name)
		t.report.Like(stop.at, start.at)
	} else {
		t.member(cmp.Or(b.name, "service"), "ocf:systole:script", importer.Break, "params", importer.Set("start", start.text), importer.Set("stop", stop.text),
			importer.Break, "op start interval=0 timeout=120s", importer.Break, "op stop interval=0 timeout=120s")
		t.report.Taken(start.at)
		t.report.Changed(stop.at, "the cluster cannot verify that this command has stopped the service; if the service must never run on two nodes at once, use a systemd unit or a resource agent")
	}
	interval := t.number(values["timeout"], defaultTimeout, 1, maxSeconds)
	t.report.Taken(values["timeout"].at)
	t.member(b.name+"-check", "ocf:systole:script", importer.Break, "params", importer.Set("check", commandLine(t.monitor(b, ip, port))),
		importer.Break, "op monitor", fmt.Sprintf("interval=%ds", interval), fmt.Sprintf("timeout=%ds", interval+1), fmt.Sprintf("start-delay=%ds", interval))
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

// A monitor's bash script opens the reply as descriptor 3 (openPort or openProgram), and may then test it. $1 is the expected
// text. It is followed by the address, the port and the text to send, or by the program and its arguments.
const (
	openPort    = `exec 3<>"/dev/tcp/$2/$3" && printf %b "$4" >&3`
	openProgram = `exec 3< <("${@:2}")`
	anyAnswer   = ` && read -r -N 1 <&3`
	beginsWith  = ` && read -r -N "${#1}" <&3 && [ "$REPLY" = "$1" ]`
	matches     = ` && grep -qE -e "$1" <&3`
)

// monitor returns the command that checks a failover service at its address.
func (t *translator) monitor(b *block, ip netip.Addr, port uint16) []string {
	values := b.values
	send := escapeControls.Replace(strings.ReplaceAll(unescaped(values["send"].text), `\`, `\\`)) // escaped for printf %b
	script, args := openPort, []string{ip.String(), fmt.Sprint(port), send}
	want := values["expect"].text
	if argv := t.sendProgram(b, ip.String()); argv != nil {
		t.report.Changed(values["send_program"].at, "this check program is run on the node where the service is active")
		script, args = openProgram, argv
		if want == "" {
			return argv
		}
	} else {
		t.report.Taken(values["port"].at)
		if values["send_program"].isSet() { // the program is invalid, so the monitor only connects, and sends and expects nothing
			args[2], want = "", ""
		} else {
			t.report.Changed(values["send"].at, "this check is run on the node where the service is active")
		}
	}
	switch {
	case want == "":
	case want == "*":
		script += anyAnswer
	case t.on(values["use_regex"]):
		t.report.Taken(values["use_regex"].at)
		script += matches
	default:
		script, want = script+beginsWith, unescaped(want)
		if end := strings.IndexAny(want, "\r\n"); end >= 0 {
			want = want[:end]
			t.report.Changed(values["expect"].at, "only the first line of the expected text is compared")
		}
	}
	if want != "" {
		t.report.Taken(values["expect"].at)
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
