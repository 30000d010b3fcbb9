package ipvsadm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/ipvs/table"
)

// This file parses and validates a command line of ipvsadm. It never touches the kernel.

// command is a parsed command line of ipvsadm. Which fields are set depends on do.
type command struct {
	do         verb
	hasService bool // a virtual service was named
	service    table.Service
	server     table.Server
	timeout    table.Timeouts
	daemon     table.Daemon
	show       view
}

// view holds the options of a listing.
type view struct {
	numeric, exact, nosort bool
	what                   string // the long option that selects the listing, such as "stats"; "" lists the table
	engine                 bool   // with connections: their persistence engine
}

// Names resolves host and port names in arguments. A nil function accepts only numbers.
type Names struct {
	Host func(name string) (netip.Addr, error)
	Port func(protocol, name string) (uint16, error)
}

// These are the observed defaults of ipvsadm 1.31. Its manual and its help text disagree about them.
const (
	defaultPersistent = 360 * time.Second
	defaultInterface  = "eth0" // of the sync daemon
)

// maxWeight is the kernel's limit. Systole's own director has the lower limit table.MaxWeight.
const maxWeight = math.MaxInt32

// parse reads a command line without the program's name.
func parse(args []string, names Names) (command, error) {
	// The first option decides if it asks for the help or the version, so -help and -version work too.
	if len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' {
		if o := cmp.Or(byShort(args[0][1]), byLong(args[0][2:])); o != nil && (o.verb == help || o.verb == version) {
			return command{do: o.verb}, nil
		}
	}
	given, rest, err := split(args)
	if err != nil {
		return command{}, err
	}
	c := command{}
	for _, g := range given {
		switch v := g.option.verb; {
		case v == "":
		case c.do != "" && c.do != v:
			return c, fmt.Errorf("--%s and --%s are separate commands: use only one", c.do, v)
		default:
			c.do = v
		}
	}
	c.do = cmp.Or(c.do, list)
	var errs []error
	values := map[string]string{}
	for _, g := range given {
		name := g.option.long
		if g.option.verb == "" && !slices.Contains(g.option.with, c.do) {
			errs = append(errs, fmt.Errorf("--%s cannot be used with --%s", name, c.do))
		}
		if was, twice := values[name]; twice && was != g.value {
			errs = append(errs, fmt.Errorf("--%s is given twice, as %s and %s", name, was, g.value))
		}
		values[name] = g.value
	}
	if c.do == setTimeouts {
		c.timeout, err = parseTimeouts(rest)
		return c, errors.Join(append(errs, err)...)
	}
	if len(rest) > 0 {
		errs = append(errs, fmt.Errorf("%q is not an option", rest[0]))
	}
	if len(errs) > 0 {
		return c, errors.Join(errs...)
	}
	return c, c.fill(values, names)
}

type givenOption struct {
	option *option
	value  string
}

// split separates options from other arguments, as the popt library does: -lnc is -l -n -c, and a value may follow in the same
// word or the next. An optional value (-p) is taken from the next word only if that does not begin with a dash.
func split(args []string) (given []givenOption, rest []string, err error) {
	for i := 0; i < len(args); i++ {
		word := args[i]
		// addOption records an option. If its value is in the next word, it consumes that word by advancing i.
		addOption := func(o *option, attached string, hasValue bool) error {
			g := givenOption{o, attached}
			switch {
			case o.takes == noValue && hasValue:
				return fmt.Errorf("--%s takes no value", o.long)
			case o.takes == requiredValue && !hasValue:
				if i+1 == len(args) {
					return fmt.Errorf("--%s needs a value", o.long)
				}
				i++
				g.value = args[i]
			case o.takes == optionalValue && !hasValue && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-"):
				i++
				g.value = args[i]
			}
			given = append(given, g)
			return nil
		}
		switch {
		case strings.HasPrefix(word, "--") && len(word) > 2:
			name, attached, hasValue := strings.Cut(word[2:], "=")
			o := byLong(name)
			if o == nil {
				return nil, nil, fmt.Errorf("unknown option --%s", name)
			}
			if err := addOption(o, attached, hasValue); err != nil {
				return nil, nil, err
			}
		case strings.HasPrefix(word, "-") && len(word) > 1:
			for letters := word[1:]; letters != ""; {
				o := byShort(letters[0])
				if o == nil {
					return nil, nil, fmt.Errorf("unknown option -%s", letters[:1])
				}
				letters = letters[1:]
				attached, hasValue := "", letters != "" && o.takes == requiredValue
				if hasValue { // the rest of the word is the value, as in -w5
					attached, letters = strings.TrimPrefix(letters, "="), ""
				}
				if o.takes == optionalValue && letters != "" { // more option letters follow, so there is no value
					given = append(given, givenOption{o, ""})
					continue
				}
				if err := addOption(o, attached, hasValue); err != nil {
					return nil, nil, err
				}
			}
		default:
			rest = append(rest, word)
		}
	}
	return given, rest, nil
}

func parseTimeouts(words []string) (t table.Timeouts, err error) {
	if len(words) != 3 {
		return t, errors.New("--set needs three timeouts in seconds: TCP, TCP after FIN, UDP")
	}
	for i, d := range []*time.Duration{&t.TCP, &t.TCPFin, &t.UDP} {
		n, err := strconv.ParseUint(words[i], 10, 31)
		if err != nil {
			return t, fmt.Errorf("%q is not a number of seconds", words[i])
		}
		*d = time.Duration(n) * time.Second
	}
	return t, nil
}

// fill converts and validates the option values, which are keyed by long name.
func (c *command) fill(values map[string]string, names Names) error {
	has := func(name string) bool { _, ok := values[name]; return ok }
	if err := c.key(values, names); err != nil {
		return err
	}
	if needsService := c.do != list && c.do != zero && slices.Contains(keyed, c.do); needsService && !c.hasService {
		return fmt.Errorf("--%s needs a virtual service: -t, -u, --sctp-service or -f", c.do)
	}
	switch c.do {
	case addService, editService:
		return c.fillService(values)
	case addServer, editServer, deleteServer:
		if !has("real-server") {
			return fmt.Errorf("--%s needs a real server: -r", c.do)
		}
		return c.fillServer(values, names)
	case startDaemon, stopDaemon:
		return c.fillDaemon(values)
	case list, save:
		c.show = view{numeric: has("numeric"), exact: has("exact"), nosort: has("nosort")}
		for _, what := range []string{"connection", "timeout", "daemon", "stats", "rate", "thresholds", "persistent-conn", "tun-info"} {
			if has(what) && c.show.what == "" {
				c.show.what = what
			}
		}
		c.show.engine = c.show.what == "connection" && has("persistent-conn")
		if c.hasService && slices.Contains([]string{"connection", "timeout", "daemon"}, c.show.what) {
			return fmt.Errorf("--%s cannot be used with a virtual service", c.show.what)
		}
	}
	return nil
}

var protocols = map[string]table.Protocol{"tcp-service": table.TCP, "udp-service": table.UDP, "sctp-service": table.SCTP}

// key parses the option that names the virtual service (-t, -u, --sctp-service or -f) into c.service.Key.
func (c *command) key(values map[string]string, names Names) error {
	_, v6 := values["ipv6"]
	for option, protocol := range protocols {
		text, ok := values[option]
		if !ok {
			continue
		}
		if c.hasService {
			return errors.New("two virtual services were specified: use only one")
		}
		addr, port, err := names.endpoint(protocol.String(), text)
		if err != nil {
			return fmt.Errorf("--%s %s: %w", option, text, err)
		}
		c.hasService, c.service.Key = true, table.AddrKey(protocol, netip.AddrPortFrom(addr, port))
	}
	text, ok := values["fwmark-service"]
	if ok && c.hasService {
		return errors.New("two virtual services were specified: use only one")
	}
	if !ok {
		if v6 && !c.hasService {
			return errors.New("-6 applies only to a firewall mark: add -f")
		}
		return nil
	}
	mark, err := strconv.ParseUint(text, 0, 32)
	if err != nil || mark == 0 {
		return fmt.Errorf("--fwmark-service %s: the mark must be a number greater than 0", text)
	}
	family := table.IPv4
	if v6 {
		family = table.IPv6
	}
	c.hasService, c.service.Key = true, table.MarkKey(uint32(mark), family)
	return nil
}

func (c *command) fillService(values map[string]string) (err error) {
	s := &c.service
	s.Scheduler = table.DefaultScheduler
	if name, ok := values["scheduler"]; ok {
		s.Scheduler = table.Scheduler(name) // the kernel knows which it has
	}
	if text, ok := values["persistent"]; ok {
		s.Persistent = defaultPersistent
		if text != "" {
			n, err := strconv.ParseUint(text, 10, 31)
			if err != nil || n == 0 || time.Duration(n)*time.Second > table.MaxPersistent {
				return fmt.Errorf("--persistent %s: the timeout must be from 1 to %d seconds", text, table.MaxPersistent/time.Second)
			}
			s.Persistent = time.Duration(n) * time.Second
		}
	}
	if text, ok := values["netmask"]; ok {
		if s.Mask, err = table.ParseMask(text, s.Family); err != nil {
			return err
		}
	}
	s.Engine = values["pe"]
	if _, ok := values["ops"]; ok {
		s.Flags |= table.OnePacket
	}
	if text, ok := values["sched-flags"]; ok {
		f, err := table.ParseSchedFlags(text, s.Scheduler)
		if err != nil {
			return err
		}
		s.Flags |= f
	}
	switch {
	case s.Persistent == 0 && !s.IsMark() && s.Addr.Port() == 0:
		return errors.New("port 0 means all ports and requires a persistent service: specify a port, or add -p")
	case s.Persistent == 0 && (s.Mask != 0 || s.Engine != ""):
		return errors.New("-M and --pe require a persistent service: add -p")
	case s.Flags&table.OnePacket != 0 && !s.IsMark() && s.Protocol != table.UDP:
		return errors.New("-o is for UDP only")
	}
	return nil
}

var forwards = []struct {
	option string
	method table.Forward
}{{"gatewaying", table.DirectRouting}, {"ipip", table.Tunneling}, {"masquerading", table.Masquerade}}

func (c *command) fillServer(values map[string]string, names Names) error {
	s, text := &c.server, values["real-server"]
	protocol := "tcp"
	if !c.service.IsMark() {
		protocol = c.service.Protocol.String()
	}
	addr, port, err := names.endpoint(protocol, text)
	if err != nil {
		return fmt.Errorf("--real-server %s: %w", text, err)
	}
	s.Forward, s.Weight = table.DirectRouting, 1
	n := 0
	for _, f := range forwards {
		if _, ok := values[f.option]; ok {
			s.Forward = f.method
			n++
		}
	}
	if n > 1 {
		return errors.New("-g, -i and -m are mutually exclusive: use only one")
	}
	// Only masquerading can change the port. With other methods, the server uses the port of the service.
	if port == 0 || s.Forward != table.Masquerade && c.do != deleteServer {
		port = c.service.Addr.Port()
	}
	s.Addr = netip.AddrPortFrom(addr.Unmap(), port)
	for option, to := range map[string]*uint32{"u-threshold": &s.Upper, "l-threshold": &s.Lower} {
		if text, ok := values[option]; ok {
			n, err := strconv.ParseUint(text, 10, 32)
			if err != nil {
				return fmt.Errorf("--%s %s: expected a number of connections", option, text)
			}
			*to = uint32(n)
		}
	}
	if text, ok := values["weight"]; ok {
		if s.Weight, err = strconv.Atoi(text); err != nil || s.Weight < 0 || s.Weight > maxWeight {
			return fmt.Errorf("--weight %s: expected a number from 0 to %d", text, maxWeight)
		}
	}
	return c.fillTunnel(values)
}

func (c *command) fillTunnel(values map[string]string) (err error) {
	s, given := &c.server, false
	if text, ok := values["tun-type"]; ok {
		given = true
		if s.Tunnel.Type, err = table.ParseTunnelType(text); err != nil {
			return err
		}
	}
	if text, ok := values["tun-port"]; ok {
		given = true
		n, err := strconv.ParseUint(text, 10, 16)
		if err != nil || n == 0 {
			return fmt.Errorf("--tun-port %s: expected a port from 1 to 65535", text)
		}
		s.Tunnel.Port = uint16(n)
	}
	for option, flag := range map[string]table.TunnelFlags{"tun-nocsum": table.NoChecksum, "tun-csum": table.Checksum, "tun-remcsum": table.RemoteChecksum} {
		if _, ok := values[option]; ok {
			given = true
			s.Tunnel.Flags |= flag
		}
	}
	switch {
	case given && s.Forward != table.Tunneling:
		return errors.New("tunnel options require -i")
	case s.Tunnel.Type == table.GUE && s.Tunnel.Port == 0:
		return errors.New("a gue tunnel needs --tun-port")
	case s.Tunnel.Type != table.GUE && s.Tunnel.Port != 0:
		return errors.New("--tun-port applies only to gue tunnels")
	}
	return nil
}

func (c *command) fillDaemon(values map[string]string) (err error) {
	d := &c.daemon
	if d.State, err = table.ParseDaemonState(values[string(c.do)]); err != nil || c.do == stopDaemon {
		return err
	}
	d.Interface = cmp.Or(values["mcast-interface"], defaultInterface)
	var port int
	for _, o := range []struct {
		name  string
		limit int
		to    *int
	}{{"syncid", 255, &d.ID}, {"sync-maxlen", 65535, &d.MaxLen}, {"mcast-port", 65535, &port}, {"mcast-ttl", 255, &d.TTL}} {
		if text, ok := values[o.name]; ok {
			n, err := strconv.Atoi(text)
			if err != nil || n < 0 || n > o.limit {
				return fmt.Errorf("--%s %s: expected a number from 0 to %d", o.name, text, o.limit)
			}
			*o.to = n
		}
	}
	d.Port = uint16(port)
	if text, ok := values["mcast-group"]; ok {
		if d.Group, err = netip.ParseAddr(text); err != nil || !d.Group.IsMulticast() {
			return fmt.Errorf("--mcast-group %s: not a multicast address", text)
		}
	}
	return nil
}

// endpoint reads ADDRESS[:PORT]; an IPv6 address with a port is in brackets.
func (n Names) endpoint(protocol, text string) (addr netip.Addr, port uint16, err error) {
	host, portText := text, ""
	switch {
	case strings.HasPrefix(text, "["):
		end := strings.IndexByte(text, ']')
		if end < 0 {
			return addr, 0, errors.New("missing closing bracket")
		}
		host, portText = text[1:end], text[end+1:]
		if portText != "" && portText[0] != ':' {
			return addr, 0, errors.New("expected a colon and a port after the closing bracket")
		}
		portText = strings.TrimPrefix(portText, ":")
	case strings.Count(text, ":") == 1:
		host, portText, _ = strings.Cut(text, ":")
	}
	if addr, err = netip.ParseAddr(host); err != nil {
		if n.Host == nil || strings.Contains(host, ":") || host == "" {
			return addr, 0, fmt.Errorf("%q is not an address", host)
		}
		if addr, err = n.Host(host); err != nil {
			return addr, 0, err
		}
	}
	if addr.Zone() != "" {
		return addr, 0, errors.New("the address of a virtual service or real server cannot have a zone (an IPv6 suffix such as %eth0)")
	}
	if portText == "" {
		return addr.Unmap(), 0, nil
	}
	if number, bad := strconv.ParseUint(portText, 10, 16); bad == nil {
		return addr.Unmap(), uint16(number), nil
	}
	if n.Port == nil {
		return addr, 0, fmt.Errorf("%q is not a port", portText)
	}
	port, err = n.Port(protocol, portText)
	return addr.Unmap(), port, err
}
