// Package ipvsadm is a drop-in replacement for ipvsadm, which manages the kernel's IPVS load balancer. "crm lvs" uses
// its listings too. Parsing and formatting do no I/O; the [Kernel] interface is implemented by agents/ipvs/kernel.
package ipvsadm

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/resources/plaintext"
)

// These are the exit statuses of ipvsadm. exitRefused means that the kernel returned an error.
const (
	exitUsage     = 2
	exitRefused   = 255
	exitNoService = 1 // the service to list is not there
)

// Kernel is an IPVS table.
type Kernel interface {
	Services() ([]table.Entry, error)
	Apply(table.Op) error
	Clear() error
	Zero(*table.Key) error
	Timeouts() (table.Timeouts, error)
	SetTimeouts(table.Timeouts) error
	Daemons() ([]table.Daemon, error)
	StartDaemon(table.Daemon) error
	StopDaemon(table.DaemonState) error
	Info() (table.Info, error)
}

// Program is the ipvsadm program with its dependencies, which tests replace.
type Program struct {
	// Open connects to the kernel; close is called at the end.
	Open func() (k Kernel, close func(), err error)
	// Connections reads the connection table.
	Connections func() ([]table.Connection, error)
	// Names resolve names in arguments; Naming makes names for listings without -n.
	Names  Names
	Naming naming
}

// Run is the program ipvsadm on this machine.
func Run(ctx context.Context, stdio *cli.IO, args []string) int {
	return OnThisNode(ctx).Run(stdio, args)
}

// OnThisNode returns a Program that uses this machine's kernel and name service.
func OnThisNode(ctx context.Context) Program {
	r := &resolver{ctx: ctx}
	return Program{
		Open: func() (Kernel, func(), error) {
			h, err := kernel.Open()
			if err != nil {
				return nil, nil, err
			}
			return h, h.Close, nil
		},
		Connections: kernel.Connections,
		Names:       Names{Host: r.host, Port: r.port},
		Naming:      r.name,
	}
}

var errNoService = errors.New("there is no such virtual service")

// CRMExit converts an exit status of ipvsadm to the one that crm uses.
func CRMExit(code int) exit.Code {
	switch code {
	case 0:
		return exit.OK
	case exitUsage:
		return exit.Usage
	case exitNoService:
		return exit.NoSuch
	}
	return exit.Error
}

// Run carries out one command line.
func (p Program) Run(stdio *cli.IO, args []string) int {
	c, err := parse(args, p.Names)
	switch {
	case err != nil:
		stdio.Errorf("%v; ipvsadm -h lists the options", err)
		return exitUsage
	case c.do == help:
		stdio.Printf("%s", usage())
		return 0
	case c.do == version:
		stdio.Println("ipvsadm v1.31 (Systole)")
		return 0
	}
	if err := p.do(stdio, c); err != nil {
		stdio.Errorf("%v", err)
		if errors.Is(err, errNoService) {
			return exitNoService
		}
		return exitRefused
	}
	return 0
}

func (p Program) do(stdio *cli.IO, c command) error {
	k, done, err := p.Open()
	if err != nil {
		return err
	}
	defer done()
	if c.do == restore {
		return p.restore(stdio, k)
	}
	return p.execute(stdio.Out, k, c)
}

func (p Program) execute(w io.Writer, k Kernel, c command) error {
	switch c.do {
	case list:
		return p.list(w, k, c)
	case save:
		entries, err := k.Services()
		if err == nil {
			p.printer(w, c.show).saved(entries)
		}
		return err
	}
	return change(k, c)
}

func (p Program) printer(w io.Writer, v view) printer {
	if v.numeric || p.Naming == nil {
		return printer{w, numbers, v}
	}
	return printer{w, p.Naming, v}
}

func (p Program) list(w io.Writer, k Kernel, c command) error {
	out := bufio.NewWriter(w)
	defer out.Flush()
	pr := p.printer(out, c.show)
	switch c.show.what {
	case "connection":
		conns, err := p.Connections()
		if err == nil {
			pr.connections(conns)
		}
		return err
	case "timeout":
		t, err := k.Timeouts()
		if err == nil {
			pr.timeouts(t)
		}
		return err
	case "daemon":
		ds, err := k.Daemons()
		if err == nil {
			pr.daemons(ds)
		}
		return err
	}
	entries, err := k.Services()
	if err != nil {
		return err
	}
	if c.hasService {
		entries = slices.DeleteFunc(entries, func(e table.Entry) bool { return e.Key != c.service.Key })
		if len(entries) == 0 {
			return fmt.Errorf("%s: %w", c.service.Key, errNoService)
		}
		pr.table(nil, entries)
		return nil
	}
	info, err := k.Info()
	if err == nil {
		pr.table(&info, entries)
	}
	return err
}

var ops = map[verb]table.Verb{
	addService: table.AddService, editService: table.SetService, deleteService: table.DeleteService,
	addServer: table.AddServer, editServer: table.SetServer, deleteServer: table.DeleteServer,
}

// change does one command that changes the kernel.
func change(k Kernel, c command) error {
	switch c.do {
	case clearTable:
		return k.Clear()
	case zero:
		if c.hasService {
			return k.Zero(&c.service.Key)
		}
		return k.Zero(nil)
	case setTimeouts:
		return k.SetTimeouts(c.timeout)
	case startDaemon:
		return k.StartDaemon(c.daemon)
	case stopDaemon:
		return k.StopDaemon(c.daemon.State)
	}
	return k.Apply(table.Op{Verb: ops[c.do], Service: c.service, Server: c.server})
}

// maxTable is the size limit in bytes for the input of --restore, enough for about 100,000 servers.
const maxTable = 16 << 20

// restore executes the commands on standard input, one per line, and skips empty lines and comments. It stops at the first
// failure, because later commands may depend on it.
func (p Program) restore(stdio *cli.IO, k Kernel) error {
	text, err := io.ReadAll(io.LimitReader(stdio.In, maxTable+1))
	if err != nil || len(text) > maxTable {
		return cmp.Or(err, fmt.Errorf("the input is larger than %d bytes, which is the limit for a saved table", maxTable))
	}
	n := 0
	for line := range strings.Lines(string(plaintext.Read(text))) {
		n++
		words := strings.Fields(plaintext.Typed(line))
		if len(words) > 0 && words[0] == "ipvsadm" { // a line of a script
			words = words[1:]
		}
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		// ipvsadm 1.26 saved one-packet scheduling as a bare word.
		if i := slices.Index(words, "ops"); i >= 0 && slices.Contains(words, "-A") {
			words[i] = "-o"
		}
		c, err := parse(words, p.Names)
		if err == nil && (c.do == restore || c.do == help || c.do == version) {
			err = fmt.Errorf("--%s is not allowed in a saved table", c.do)
		}
		if err == nil {
			err = p.execute(stdio.Out, k, c)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w; the preceding lines have been applied", n, plaintext.Abridged(err))
		}
	}
	return nil
}
