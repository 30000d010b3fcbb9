package shell

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/clitext"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/haresources"
	"systole/crm/setup/importer/ipvsadm"
	"systole/crm/setup/importer/keepalived"
	"systole/crm/setup/importer/ldirectord"
	"systole/crm/setup/importer/oldcib"
	"systole/crm/setup/importer/piranha"
	"systole/crm/setup/importer/takeover"
	"systole/resources/plaintext"
)

// This file implements "crm import". It reads the files and prints the report; the importer packages do the conversion.

func importCommands() []*Command {
	const report = "The command writes the configuration to standard output or to a file, as a script for crm -f. With --load, it commits the configuration to the cluster instead. " +
		"The report on standard error gives the result for every input line: imported unchanged (\"taken over\"), changed (and how), not needed, or not supported (and why). It ends with what a crash will do. " +
		"The exit status is 0 if nothing is lost, 113 if a line has no equivalent (0 with crm -F), and 65 if the input has a syntax error."
	return []*Command{
		{Name: "keepalived", Args: "[--beside] [NODE=]FILE… [-o FILE|--load]", Short: "Import keepalived.conf", Min: 1, Max: -1, Flags: keepalivedFlags, Harmless: true, Run: importWith(importKeepalived),
			Long: report + "\nSpecify each director's file together with the director's node name, as NODE=FILE. VRRP priorities then become location scores, and the imported resources run only on the named nodes.\n" +
				"With --beside, the cluster exchanges VRRP advertisements with the machines that still run keepalived, or with a router. In that mode, a node runs the imported resources only after you run crm node attribute NODE set keepalived off.",
			Example: "crm import keepalived director-a=/tmp/a/keepalived.conf director-b=/tmp/b/keepalived.conf -o site.crm"},
		{Name: "ldirectord", Args: "FILE [-o FILE|--load]", Short: "Import ldirectord.cf", Min: 1, Max: 1, Flags: importFlags, Harmless: true, Run: importWith(importLdirectord), Long: report, Example: "crm import ldirectord /etc/ha.d/ldirectord.cf"},
		{Name: "ipvsadm", Args: "FILE [-o FILE|--load]", Short: "Import a table saved by ipvsadm -S", Min: 1, Max: 1, Flags: importFlags, Harmless: true, Run: importWith(importIpvsadm), Long: report, Example: "ipvsadm -S -n | crm import ipvsadm -"},
		{Name: "piranha", Args: "FILE [--primary NODE [--backup NODE]] [-o FILE|--load]", Short: "Import Piranha's lvs.cf", Min: 1, Max: 1, Flags: piranhaFlags, Harmless: true, Run: importWith(importPiranha),
			Long:    report + "\nlvs.cf identifies the two directors only by address. If you give their node names with --primary and --backup, the imported resources run only on those nodes.",
			Example: "crm import piranha /etc/sysconfig/ha/lvs.cf --primary director-a --backup director-b -o site.crm"},
		{Name: "haresources", Args: "FILE [HA.CF] [-o FILE|--load]", Short: "Import Heartbeat's haresources and ha.cf", Min: 1, Max: 2, Flags: importFlags, Harmless: true, Run: importWith(importHaresources), Long: report, Example: "crm import haresources /etc/ha.d/haresources /etc/ha.d/ha.cf"},
		{Name: "cib", Args: "FILE [HA.CF] [-o FILE|--load]", Short: "Import the configuration of Heartbeat 2 or Pacemaker", Min: 1, Max: 2, Flags: importFlags, Harmless: true, Run: importWith(importCIB),
			Long:    report + "\nFILE is a CIB or the output of crm configure show; the report lists only what changes in it. STONITH plugins become fence agents, and a pair without fencing takes over as it did before.",
			Example: "crm import cib /var/lib/heartbeat/crm/cib.xml /etc/ha.d/ha.cf -o site.crm"},
	}
}

func importFlags(fs *pflag.FlagSet) {
	fs.StringP("output", "o", "", "write the configuration to `FILE`")
	fs.Bool("load", false, "commit the configuration to the cluster")
}

func keepalivedFlags(fs *pflag.FlagSet) {
	importFlags(fs)
	fs.Bool("beside", false, "use VRRP alongside keepalived, so that you can migrate one machine at a time")
}

func piranhaFlags(fs *pflag.FlagSet) {
	importFlags(fs)
	fs.String("primary", "", "the `NODE` that was the primary director")
	fs.String("backup", "", "the `NODE` that was the backup director")
}

// importWith makes an import command from a converter. The command prints the report, and writes or loads the result.
func importWith(convert func(*Call) (importer.Result, error)) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		load, _ := c.Flags.GetBool("load")
		output, _ := c.Flags.GetString("output")
		if load && output != "" {
			return exit.Errorf(exit.Usage, "--load and -o are mutually exclusive; to review the configuration first, write it to a file with -o, then load the file with crm -f")
		}
		if err := c.RefuseDryRun(); err != nil && output != "" { // a dry run must not write a file
			return err
		}
		r, err := readCancelable(ctx, func() (importer.Result, error) { return convert(c) })
		if err != nil {
			return err
		}
		if err := r.Report.WrongFile(); err != nil && !c.opts.force {
			return wrongFile(err)
		}
		r.Err = plaintext.Abridged(r.Err)
		fmt.Fprint(c.IO.Err, r.Report)
		if r.Config.Empty() {
			return exit.With(exit.DataErr, fmt.Errorf("%w\nnothing was written", cmp.Or(r.Err, fmt.Errorf("no resources could be created from %s", strings.Join(c.Args, ", ")))))
		}
		if r.Err != nil && !c.opts.force {
			return exit.With(exit.DataErr, fmt.Errorf("%w\nnothing was written; fix the errors, or continue anyway with crm -F", r.Err))
		}
		script := r.Config.Script("# Made by crm import from " + strings.Join(c.Args, ", ") + ".\n" + importHeading)
		switch {
		case load:
			err = loadImported(ctx, c, r.Config)
		case output != "":
			err = source.WriteFile(output, []byte(script))
		default:
			c.IO.Printf("%s", script)
		}
		if err == nil {
			err = printCrashOutlook(ctx, c, r, load)
		}
		if lost := r.Report.Lost(); err == nil && len(lost) > 0 && !c.opts.force {
			if len(lost) == 1 {
				return exit.Errorf(exit.Unsatisfied, "1 line is not supported (%s); the report above says why. Everything else was imported", lost[0].Place)
			}
			return exit.Errorf(exit.Unsatisfied, "%d lines are not supported (the first is %s); the report above says why. Everything else was imported", len(lost), lost[0].Place)
		}
		return err
	}
}

// printCrashOutlook prints what a node crash will do. After --load it uses the cluster's options, which may have been kept.
func printCrashOutlook(ctx context.Context, c *Call, r importer.Result, loaded bool) error {
	draft := clitext.NewDraft(nil)
	if loaded && !c.opts.dryRun {
		current, err := c.Source.Read(ctx)
		if err != nil {
			return err
		}
		draft.Replace(current.Configuration())
		r.Nodes = nil
	} else if err := draft.Load(r.Config.Text(), clitext.LoadUpdate); err != nil {
		c.Warn("the result needs editing before it can be loaded: %v", err)
		return nil
	}
	fmt.Fprintf(c.IO.Err, "\n%s\n", strings.Join(takeover.Of(draft.Configuration(), r.Nodes, c.Now()), "\n"))
	if devices := r.Report.Unfinished; len(devices) > 0 {
		fmt.Fprintf(c.IO.Err, "Fencing with %s fails until you add the missing parameters, and so does a takeover that waits for it.\n", strings.Join(devices, ", "))
	}
	return nil
}

// readCancelable runs read, but returns as soon as ctx is done. read changes nothing, so it can be abandoned.
func readCancelable(ctx context.Context, read func() (importer.Result, error)) (importer.Result, error) {
	var r importer.Result
	done := make(chan error, 1)
	go func() {
		var err error
		r, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return r, err
	case <-ctx.Done():
		return importer.Result{}, fmt.Errorf("%w: nothing was written", context.Cause(ctx))
	}
}

const importHeading = keepOptions + `: if the cluster already has resources, crm keeps the current cluster options and lists those that differ.
#
# The option stonith-enabled turns fencing on or off. Addresses and directors are safe
# without fencing. Configure a fence device before you add file systems or databases.
`

// loadImported commits an imported configuration, but keeps the cluster's own options.
func loadImported(ctx context.Context, c *Call, config importer.Config) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	c.keepsOptions = true
	defer func() { c.keepsOptions = false }()
	if err := e.draft.Load(config.Text(), clitext.LoadUpdate); err != nil {
		c.edit = nil
		return exit.With(exit.DataErr, err)
	}
	c.keepNodeStates(e, e.base.Root())
	err = c.commit(ctx, c.opts.force)
	c.edit = nil
	return err
}

func importKeepalived(c *Call) (importer.Result, error) {
	var sources []keepalived.Source
	_, lookupErr := user.Lookup(keepalived.ScriptAccount)
	for _, arg := range c.Args {
		node, name, named := strings.Cut(arg, "=")
		if _, err := os.Stat(arg); err == nil || !named { // the name of an existing file may contain "="
			node, name = "", arg
		}
		f, err := importFile(c, name, importer.Keepalived)
		if err != nil {
			return importer.Result{}, err
		}
		sources = append(sources, keepalived.Source{File: f, Node: node, Open: includeOpener(node, f.Name), HasScriptAccount: lookupErr == nil})
	}
	if beside, _ := c.Flags.GetBool("beside"); beside {
		return keepalived.Beside(sources...), nil
	}
	return keepalived.Import(sources...), nil
}

func importLdirectord(c *Call) (importer.Result, error) {
	f, err := importFile(c, c.Args[0], importer.Ldirectord)
	return ldirectord.Import(ldirectord.Source{File: f, Open: includeOpener("", f.Name), Names: resolveHost}), err
}

func importIpvsadm(c *Call) (importer.Result, error) {
	f, err := importFile(c, c.Args[0], importer.Ipvsadm)
	return ipvsadm.Import(f, resolveHost), err
}

func importHaresources(c *Call) (importer.Result, error) {
	f, err := importFile(c, c.Args[0], importer.Haresources)
	if err != nil {
		return importer.Result{}, err
	}
	src := haresources.Source{Resources: f, Open: includeOpener("", f.Name), Names: resolveHost}
	src.Cluster, err = importHaCf(c)
	return haresources.Import(src), err
}

func importCIB(c *Call) (importer.Result, error) {
	f, err := importFile(c, c.Args[0], importer.CIB)
	if err != nil {
		return importer.Result{}, err
	}
	cluster, err := importHaCf(c)
	return oldcib.Import(oldcib.Source{File: f, Cluster: cluster, Names: resolveHost, Now: c.Now()}), err
}

// importHaCf reads Heartbeat's ha.cf from the second argument, if there is one.
func importHaCf(c *Call) (importer.File, error) {
	if len(c.Args) < 2 {
		return importer.File{}, nil
	}
	f, err := importFile(c, c.Args[1], importer.HaCf)
	if err == nil && strings.TrimSpace(f.Text) == "" {
		err = exit.Errorf(exit.DataErr, "%s is empty; omit the argument if you have no such file", c.Args[1])
	}
	return f, err
}

func importPiranha(c *Call) (r importer.Result, err error) {
	src := piranha.Source{Names: resolveHost}
	src.Primary, _ = c.Flags.GetString("primary")
	src.Backup, _ = c.Flags.GetString("backup")
	if src.Backup != "" && (src.Primary == "" || src.Primary == src.Backup) {
		return r, exit.Errorf(exit.Usage, "--backup requires --primary; specify the names of both nodes")
	}
	src.File, err = anyImportFile(c, c.Args[0], importer.Piranha)
	return piranha.Import(src), err
}

// importFile reads an input file. It refuses Piranha's lvs.cf, which has its own command.
func importFile(c *Call, name string, format importer.Format) (importer.File, error) {
	f, err := anyImportFile(c, name, format)
	if err == nil && piranha.Is(f.Text) {
		err = exit.Errorf(exit.DataErr, "%s is a Piranha lvs.cf; use crm import piranha", f.Name)
	}
	return f, err
}

func anyImportFile(c *Call, name string, format importer.Format) (importer.File, error) {
	if output, _ := c.Flags.GetString("output"); isSameFile(name, output) {
		return importer.File{}, exit.Errorf(exit.Usage, "nothing was written: %s is an input of this import; give -o another file", name)
	}
	doc, err := c.ReadInput(name)
	if name == "-" {
		name = "standard input"
	}
	f := importer.File{Name: name, Text: string(doc)}
	if err := format.Check(f); err != nil && !c.opts.force {
		return importer.File{}, wrongFile(err)
	}
	return f, err
}

func isSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

func wrongFile(err error) error {
	return exit.Errorf(exit.DataErr, "%w\nnothing was written; check the file name, or get the full report with crm -F", err)
}

// resolveHost resolves a host name from an imported file, and prefers an IPv4 address.
func resolveHost(host string) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, a := range found {
		if a.Unmap().Is4() {
			return a, nil
		}
	}
	return found[0], nil
}
