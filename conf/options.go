package conf

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/service/cluster"
)

// Option is one key of the file.
type Option struct {
	Key     string
	Value   string // what a value looks like, for the manual
	Default string // as it would be written; "" is allowed
	Help    string // sentences, wrapped by whoever prints them
	set     func(*Config, string) error
}

// options is the table of all keys, in the order of the sample file.
var options = []Option{
	{"node-name", "NAME", "",
		"The name that \"crm cluster init\" and \"crm cluster join\" assign to this node. If empty, the host name without its domain is used. A node that is already in a cluster keeps its name.",
		func(c *Config, v string) error {
			c.NodeName = v
			if v == "" {
				return nil
			}
			return cluster.CheckName(v)
		}},
	{"bind", "IP:PORT", fmt.Sprintf("[::]:%d", cluster.DefaultPort),
		"The address on which to listen for other nodes, over TCP and UDP. [::] means every address of this machine, including IPv4. Firewalls must allow both protocols between the nodes.",
		func(c *Config, v string) (err error) { c.Bind, err = addrPort(v); return err }},
	{"advertise", "IP[:PORT]", "",
		"The address at which other nodes reach this one. If empty, the address given to \"crm cluster init\" or \"crm cluster join\" is used. Set this key if the node's address has changed since then.",
		func(c *Config, v string) (err error) {
			c.Advertise = netip.AddrPort{}
			if v == "" {
				return nil
			}
			if ip, bad := netip.ParseAddr(v); bad == nil {
				v = netip.AddrPortFrom(ip, cluster.DefaultPort).String()
			}
			if c.Advertise, err = addrPort(v); err == nil && (c.Advertise.Addr().IsUnspecified() || c.Advertise.Port() == 0) {
				err = errors.New("other nodes cannot connect to that address: use this machine's own address and a port")
			}
			return err
		}},
	{"cluster-dir", "PATH", "/var/lib/systole",
		"The directory for certificates, keys, the node's identity and the replicated log. It must be on a local disk that honors fsync, and be owned by root with mode 0700.",
		func(c *Config, v string) error { c.ClusterDir = v; return absolute(v) }},
	{"run-dir", "PATH", "/run/systole",
		"The directory for the local socket, and for state that must survive a daemon restart but not a reboot. It must be on a tmpfs.",
		func(c *Config, v string) error { c.RunDir = v; return absolute(v) }},
	{"log-level", "debug|info|warn|error", "info",
		"How much to log. At the \"info\" level, an idle cluster logs nothing.",
		func(c *Config, v string) error { return logLevel(&c.LogLevel, v) }},
	{"log-format", "auto|text|json", "auto",
		"The format of log messages. \"text\" is for people. \"json\" is for programs, and adds machine-readable records for some facts that are otherwise logged only as sentences. \"auto\" selects text for the journal or a terminal, and json for a file. In both text and json format, journal entries have a priority, so \"journalctl -u systoled -p 4\" shows only warnings and errors.",
		func(c *Config, v string) error {
			if v != "auto" && v != "text" && v != "json" {
				return errors.New("not a valid log format; use auto, text or json")
			}
			c.LogFormat = v
			return nil
		}},
	{"detect-within", "DURATION", lease.DefaultDetectWithin.String(),
		fmt.Sprintf("The maximum time that a node can go without sending a heartbeat before its virtual IPs may move. Fencing and all other resources also wait for the cluster option ride-out. Valid values are %v to %v. All other protocol timings are derived from this setting. \"crm cluster timing\" shows those timings, and also the smallest detect-within that this machine supports. Use the same value on all nodes. To change it while the cluster is running, edit the file and run \"systemctl reload systoled\" on each node, in any order.", lease.MinDetectWithin, lease.MaxDetectWithin),
		func(c *Config, v string) (err error) {
			if c.DetectWithin, err = time.ParseDuration(v); err != nil {
				return errors.New("not a valid duration; use a number and a unit, such as 500ms or 1s")
			}
			_, err = lease.Derive(c.DetectWithin)
			return err
		}},
	{"voters", "N", "5",
		"The number (N) of nodes that vote for quorum. The first N nodes in the cluster are the voters. Additional nodes keep a copy of the replicated log but do not vote. If a voter leaves or stays down, one of the additional nodes replaces it. Odd numbers work best; five voters survive the loss of two.",
		func(c *Config, v string) error {
			n, err := strconv.Atoi(v)
			if err != nil || n < 1 || n > maxVoters {
				return fmt.Errorf("not a valid number of voters; use a number from 1 to %d", maxVoters)
			}
			c.Voters = n
			return nil
		}},
	{"witness", "yes|no", "no",
		"Whether this node is a witness, which votes but runs no resources. If you add a small third machine as a witness, a two-node cluster keeps quorum when either node fails.",
		func(c *Config, v string) error { return boolean(&c.Witness, v) }},
	{"watchdog", "DEVICE", "",
		"A watchdog device, such as /dev/watchdog, that resets this machine if the daemon stops feeding it. If empty, no watchdog is used. See the cluster option stonith-watchdog-timeout.",
		func(c *Config, v string) error {
			c.Watchdog = v
			if v == "" {
				return nil
			}
			return absolute(v)
		}},
	{"realtime", "yes|no", "yes",
		"Run the daemon with real-time priority and locked memory, if the system permits. Resources do not inherit the priority or the memory lock.",
		func(c *Config, v string) error { return boolean(&c.Realtime, v) }},
	{"metrics", "IP:PORT", "",
		"The address on which to serve Prometheus metrics over plain HTTP, such as 127.0.0.1:9664. If empty, metrics are available only on the local socket.",
		func(c *Config, v string) (err error) {
			c.Metrics = netip.AddrPort{}
			if v == "" {
				return nil
			}
			c.Metrics, err = addrPort(v)
			return err
		}},
	{"console", "IP:PORT", "",
		"The address on which to serve the web console over TLS, such as [::]:7738. If empty, the console is disabled. To sign in, you need an account; create one with \"crm console passwd\".",
		func(c *Config, v string) (err error) {
			c.Console = netip.AddrPort{}
			if v == "" {
				return nil
			}
			c.Console, err = addrPort(v)
			return err
		}},
	{"group", "NAME", "haclient",
		"The group whose members can use the cluster's tools. If empty, only root can use the tools. Some tasks always require root: creating, joining or rekeying the cluster; working with secrets, backups and reports; and running \"crm lvs doctor\".",
		func(c *Config, v string) error { c.Group = v; return oneWord(v) }},
	{"inputs", "N", "100",
		"The number of scheduler inputs to keep for use with \"crm simulate\". They are stored compressed.",
		func(c *Config, v string) error {
			n, err := strconv.Atoi(v)
			if err != nil || n < 0 || n > maxInputs {
				return fmt.Errorf("not a valid number of inputs; use a number from 0 to %d", maxInputs)
			}
			c.Inputs = n
			return nil
		}},
}

// More voters than maxVoters would only slow down commits. One scheduler input of a large cluster has some 100 KiB.
const (
	maxVoters = 9
	maxInputs = 100_000
)

// Options lists all keys in the order of the sample file.
func Options() []Option { return append([]Option(nil), options...) }

func find(key string) (Option, bool) {
	for _, o := range options {
		if o.Key == key {
			return o, true
		}
	}
	return Option{}, false
}

func addrPort(v string) (netip.AddrPort, error) {
	a, err := netip.ParseAddrPort(v)
	if err != nil {
		return a, fmt.Errorf("not a valid address; use an IP address and a port, such as 192.168.1.11:%d or [::]:%d", cluster.DefaultPort, cluster.DefaultPort)
	}
	return a, nil
}

func absolute(v string) error {
	if !filepath.IsAbs(v) || filepath.Clean(v) != v {
		return errors.New("not a valid path; use an absolute path with no \"..\" or extra slashes, such as /var/lib/systole")
	}
	return nil
}

func boolean(b *bool, v string) error {
	switch strings.ToLower(v) {
	case "yes", "true", "on", "1":
		*b = true
	case "no", "false", "off", "0":
		*b = false
	default:
		return errors.New("not a valid value; use yes or no")
	}
	return nil
}

func logLevel(l *slog.Level, v string) error {
	switch strings.ToLower(v) {
	case "debug":
		*l = slog.LevelDebug
	case "info":
		*l = slog.LevelInfo
	case "warn":
		*l = slog.LevelWarn
	case "error":
		*l = slog.LevelError
	default:
		return errors.New("not a valid log level; use debug, info, warn or error")
	}
	return nil
}

func oneWord(v string) error {
	if strings.ContainsAny(v, " \t:/") {
		return errors.New("not a valid group name; specify a single group")
	}
	return nil
}
