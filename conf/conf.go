// Package conf is the daemon's configuration: one file of "key = value" lines
// in which every value is optional. The table in options.go is the only list of
// keys; parser, sample file and manual page are made from it.
//
// The file is read once, at start. Cluster-wide settings are in the CIB (the replicated cluster configuration) instead, and
// the identity that a node gets when it creates or joins a cluster is in the cluster directory.
package conf

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"time"

	"systole/resources/plaintext"
)

// Path is the default location of the configuration file.
const Path = "/etc/systole/systole.conf"

// Config is a complete configuration; every field has a value.
type Config struct {
	NodeName     string         // the name that init and join give this node; by default the short host name
	Bind         netip.AddrPort // TCP and UDP listened on; an unspecified address is all of them
	Advertise    netip.AddrPort // how others reach this node; if invalid, the address given at init or join
	ClusterDir   string         // raft log, certificates, keys
	RunDir       string         // api.sock, lrm.json
	LogLevel     slog.Level
	LogFormat    string         // "auto", "text" or "json"
	DetectWithin time.Duration  // the time from a node's last heartbeat until it counts as lost
	Voters       int            // how many nodes vote
	Witness      bool           // votes, runs nothing
	Watchdog     string         // device, "" for none
	Realtime     bool           // real-time scheduling of the daemon's threads where permitted
	Metrics      netip.AddrPort // Prometheus listener; invalid for none
	Console      netip.AddrPort // the web console's listener; invalid for none
	Group        string         // members may use the local socket
	Inputs       int            // scheduler inputs kept
}

// Default returns the configuration of an empty file, except for the node name, which
// [Load] takes from the host.
func Default() Config {
	var c Config
	for _, o := range options {
		if err := o.set(&c, o.Default); err != nil {
			panic(fmt.Sprintf("conf: default of %s: %v", o.Key, err)) // a bug in the table
		}
	}
	return c
}

// Load reads a file; one that does not exist is an empty one. All problems are
// reported together, each with file, line and remedy.
func Load(path string) (Config, error) {
	c, err := load(path)
	if err != nil {
		return c, err
	}
	if c.NodeName == "" {
		host, err := os.Hostname()
		if err != nil {
			return c, fmt.Errorf("%s: cannot determine this machine's name (%w): set node-name", path, err)
		}
		c.NodeName, _, _ = strings.Cut(host, ".")
	}
	return c, nil
}

func load(path string) (Config, error) {
	f, err := os.Open(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Default(), nil
	case errors.Is(err, fs.ErrPermission):
		return Config{}, fmt.Errorf("%s: no permission to read the file; run chmod 644 %s, or run as root", path, path)
	case err != nil:
		return Config{}, fmt.Errorf("cannot read the configuration: %w", err)
	}
	defer f.Close()
	return Parse(path, f)
}

// maxFile bounds a configuration file; the sample has some 5 KiB.
const maxFile = 1 << 20

// Parse reads a configuration; name stands for the file in errors.
func Parse(name string, r io.Reader) (Config, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w", name, err)
	}
	if len(text) > maxFile {
		return Config{}, fmt.Errorf("%s is larger than %d bytes, so it cannot be a systoled configuration file", name, maxFile)
	}
	c := Default()
	var errs []error
	first := map[string]int{} // line of each key
	number := 0
	for line := range strings.Lines(string(plaintext.Read(text))) {
		number++
		key, value, ok, err := splitLine(line)
		if err == nil && ok {
			err = c.assign(key, value, number, first)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", name, number, err))
		}
	}
	return c, plaintext.Abridged(errors.Join(errs...))
}

// splitLine takes a line apart; ok is false for an empty one. A comment begins
// with "#" at the start of the line or after a blank. A value may be quoted.
func splitLine(line string) (key, value string, ok bool, err error) {
	line = plaintext.Typed(line)
	for i := range len(line) {
		if line[i] == '#' && (i == 0 || line[i-1] == ' ' || line[i-1] == '\t') {
			line = line[:i]
			break
		}
	}
	line = strings.TrimSpace(line)
	if line == "" {
		return "", "", false, nil
	}
	if msg := plaintext.Problem(line); msg != "" {
		return "", "", false, errors.New(msg)
	}
	key, value, ok = strings.Cut(line, "=")
	if !ok {
		return "", "", false, fmt.Errorf("%q is not of the form key = value", clip(line))
	}
	return strings.TrimSpace(key), unquote(strings.TrimSpace(value)), true, nil
}

func unquote(v string) string {
	if n := len(v); n >= 2 && v[0] == v[n-1] && (v[0] == '"' || v[0] == '\'') {
		return strings.TrimSpace(v[1 : n-1])
	}
	return v
}

// assign sets one option.
func (c *Config) assign(key, value string, line int, first map[string]int) error {
	o, ok := find(key)
	if !ok {
		return unknown(key)
	}
	if before := first[key]; before != 0 {
		return fmt.Errorf("%s is already set on line %d: remove one of the two lines", key, before)
	}
	first[key] = line
	if err := o.set(c, value); err != nil {
		return fmt.Errorf("%s = %s: %w", key, clip(value), err)
	}
	return nil
}

// clip keeps a value in an error short.
func clip(s string) string {
	const most = 60
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}

// unknown returns the error for an unknown key, and suggests the nearest valid one.
func unknown(key string) error {
	var keys []string
	for _, o := range options {
		keys = append(keys, o.Key)
	}
	if best := plaintext.Nearest(key, keys); best != "" {
		return fmt.Errorf("%q is unknown: did you mean %s?", clip(key), best)
	}
	return fmt.Errorf("%q is unknown: systole.conf(5) lists all keys", clip(key))
}

// The files in the run directory with which a daemon takes over from an earlier one.
const (
	DeputyFile = "deputy"   // locked by the daemon or its deputy, while it is responsible for the resources
	LeaseFile  = "lease"    // without it, the next daemon is the first of a boot
	RecordFile = "lrm.json" // what runs on the node
)
