// Package control is the protocol for talking to a director's process: requests and
// answers in JSON, one line each, over a Unix socket only root may use. The
// agent is one client, `crm lvs` the other.
package control

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"systole/agents/ipvs/director"
	"systole/agents/ipvs/table"
)

// DefaultDir is where sockets and files are.
const DefaultDir = "/run/resource-agents"

// Socket returns the path of a resource's socket.
func Socket(dir, resource string) string { return path(dir, resource, ".sock") }

// Record returns the path of the state file of a resource's process.
func Record(dir, resource string) string { return path(dir, resource, ".json") }

// PIDFile returns the path of its pid file.
func PIDFile(dir, resource string) string { return path(dir, resource, ".pid") }

func path(dir, resource, end string) string {
	dir = cmp.Or(dir, DefaultDir)
	return filepath.Join(dir, "ipvs-"+strings.ReplaceAll(resource, "/", "_")+end)
}

// Resources returns the resources with a socket in the directory, sorted.
func Resources(dir string) []string {
	dir = cmp.Or(dir, DefaultDir)
	files, _ := filepath.Glob(filepath.Join(dir, "ipvs-*.sock"))
	var names []string
	for _, f := range files {
		names = append(names, strings.TrimSuffix(strings.TrimPrefix(filepath.Base(f), "ipvs-"), ".sock"))
	}
	slices.Sort(names)
	return names
}

// Verb is what a request asks for.
type Verb string

// The verbs. Drain, Undrain and SetWeight affect only this director, last until its process ends, and override the
// cluster's weights (`crm lvs drain`). A comment names the fields of [Request] that a verb uses.
const (
	Show      Verb = "status"
	Configure Verb = "configure" // Setup
	SetRole   Verb = "role"      // Role, Wait
	Reload    Verb = "reload"    // reads the configuration's file again
	Drain     Verb = "drain"     // Server, Service
	Undrain   Verb = "undrain"   // Server, Service; also restores the configured weight
	SetWeight Verb = "weight"    // Server, Service, Weight
	Hold      Verb = "hold"      // Address: refuse new connections until Admit, for a planned move
	Admit     Verb = "admit"     // Address
	Stop      Verb = "stop"      // undoes everything and ends
)

// Request is a request to the director's process. Fields that its verb does not use are empty.
type Request struct {
	Do    Verb   `json:"do"`
	Setup *Setup `json:"setup,omitempty"`
	Role  Role   `json:"role,omitempty"`
	// Wait bounds how long the answer waits for the first results of checks.
	Wait time.Duration `json:"wait,omitempty"`
	// Server is an address ("10.0.0.11:80", or without the port: all of them) or the name of
	// a node; Service limits it to one service ("tcp 192.0.2.10:80").
	Server  string     `json:"server,omitempty"`
	Service string     `json:"service,omitempty"`
	Weight  int        `json:"weight,omitempty"`
	Address netip.Addr `json:"address,omitzero"`
}

// Answer is the reply to a request.
type Answer struct {
	Error  string  `json:"error,omitempty"`
	Status *Status `json:"status,omitempty"` // of every successful request
}

// Role says whether a director forwards traffic, or stands by to take over.
type Role string

// The roles.
const (
	Standby Role = "standby"
	Active  Role = "active"
)

// Setup is the resource's parameters, and how to reach the cluster.
type Setup struct {
	Services      string        `json:"services,omitempty"` // inline configuration
	File          string        `json:"file,omitempty"`     // or the path of a configuration file
	CheckDefaults string        `json:"check_defaults,omitempty"`
	Sorry         string        `json:"sorry,omitempty"`
	Sync          *table.Daemon `json:"sync,omitempty"` // the sync daemon; its State is unset, and follows from the role
	Promotable    bool          `json:"promotable"`
	// Feed is the program, with arguments, that prints the cluster's weights, and its environment.
	Feed    []string `json:"feed,omitempty"`
	FeedEnv []string `json:"feed_env,omitempty"`
	// Tell is the command that passes changes to the cluster's alerts. It gets FeedEnv too.
	Tell []string `json:"tell,omitempty"`
}

// Status is everything about the process (stable JSON).
type Status struct {
	Resource string `json:"resource"`
	PID      int    `json:"pid"`
	// Since is the time when the director process started.
	Since      time.Time `json:"since"`
	Role       Role      `json:"role"`
	Promotable bool      `json:"promotable"`
	// Ready is true if each service has a usable server, or else has no health check that is still waiting for its first result.
	Ready bool `json:"ready"`
	// Holding is true while new connections are held back for a planned move.
	Holding bool `json:"holding,omitempty"`
	// Problem is the reason why the kernel's state does not match the configuration.
	Problem string `json:"problem,omitempty"`
	// Looked is the time when the kernel's state was last checked.
	Looked time.Time `json:"looked"`
	// Repairs is the number of corrections made after something else changed the kernel's state.
	Repairs int `json:"repairs"`
	// Feed is the state of the director's connection to the cluster.
	Feed     string             `json:"feed"`
	Services []director.Virtual `json:"services"`
	Daemons  []Daemon           `json:"daemons,omitempty"`
	Settings []Setting          `json:"settings,omitempty"`
	// Events are the most recent events.
	Events []Event `json:"events,omitempty"`
}

// Daemon is a running IPVS connection synchronization daemon.
type Daemon struct {
	State     string `json:"state"`
	Interface string `json:"interface"`
	ID        int    `json:"id"`
}

// Setting is a kernel parameter that the director has set.
type Setting struct {
	// Name is the name of the parameter, such as "net.ipv4.ip_forward".
	Name  string `json:"name"`
	Value string `json:"value"`
	// Former is the previous value, which is restored when the director stops.
	Former string `json:"former"`
}

// Event is a timestamped message from the director's list of recent events.
type Event struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// ErrNoProcess means that no process listens at the socket.
var ErrNoProcess = errors.New("the director's process is not running")

// maxLine bounds a line: a status of 1000 servers has some 400 kB.
const maxLine = 64 << 20

// Ask sends one request and returns the answer; what the process refuses is an error.
func Ask(ctx context.Context, socket string, r Request) (Status, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", socket)
	if err != nil {
		if ctx.Err() == nil {
			err = errors.Join(ErrNoProcess, err)
		}
		return Status{}, err
	}
	defer conn.Close()
	stopWatching := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) }) // a past deadline interrupts I/O
	defer stopWatching()
	line, err := json.Marshal(r)
	if err != nil {
		return Status{}, err
	}
	if _, err := conn.Write(append(line, '\n')); err != nil {
		return Status{}, fmt.Errorf("cannot query the director's process: %w", err)
	}
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, maxLine)
	if !lines.Scan() {
		if ctx.Err() != nil {
			return Status{}, fmt.Errorf("the director's process did not answer in time: %w", ctx.Err())
		}
		if err = lines.Err(); err == nil {
			err = fs.ErrClosed
		}
		return Status{}, fmt.Errorf("cannot query the director's process: %w", errors.Join(ErrNoProcess, err))
	}
	var a Answer
	if err := json.Unmarshal(lines.Bytes(), &a); err != nil {
		return Status{}, fmt.Errorf("cannot read the reply from the director's process: %w", err)
	}
	if a.Error != "" {
		return Status{}, errors.New(a.Error)
	}
	if a.Status == nil {
		return Status{}, errors.New("the director's process sent no reply")
	}
	return *a.Status, nil
}

// Serve accepts connections and answers their requests, until the listener is closed.
func Serve(l net.Listener, answer func(Request) Answer) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go serveConn(conn, answer)
	}
}

// serveConn answers the requests of one connection until it ends.
func serveConn(conn net.Conn, answer func(Request) Answer) {
	defer conn.Close()
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		var r Request
		var a Answer
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			a.Error = "invalid request: " + err.Error()
		} else {
			a = answer(r)
		}
		line, err := json.Marshal(a)
		if err != nil {
			return // every field of an Answer can be written
		}
		if _, err := conn.Write(append(line, '\n')); err != nil {
			return
		}
	}
}
