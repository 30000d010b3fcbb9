package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/config/isotime"
	"systole/crm/service/report"
)

// This file implements "crm report" and crm_report, which collect diagnostic data from all nodes into one archive.

// reportSpan is how far back a report goes by default.
const reportSpan = 24 * time.Hour

func reportFlags(fs *pflag.FlagSet) {
	fs.String("from", "", fromUsage)
	fs.StringP("to", "t", "", toUsage)
	fs.String("file", "", "write to `FILE` instead of systole-report-DATE.tar.gz in the current directory")
	fs.StringP("from-or-file", "f", "", "if `WORD` is a time, same as --from; otherwise, same as --file")
	fs.StringArrayP("nodes", "n", nil, "collect only from these `nodes`, separated by spaces")
	fs.BoolP("single-node", "S", false, "collect only from this node")
}

// meantAsTime matches arguments that are meant as times, even if invalid: 25:00, 1 hour ago, 12H, 27.12.2026.
var meantAsTime = regexp.MustCompile(`(^|\s)(\d+:\d+(:\d+)?|ago|\d+[YmdhHM]|\d+[./]\d+[./]\d+)$`)

// resolveReportArgs translates the argument DEST into --file, and -f into --from or --file. -f means the start time, as in crmsh,
// if the file is given otherwise, or if its value looks like a time and --from is not given.
func (c *Call) resolveReportArgs() error {
	set := func(name, value string) error {
		if c.Flags.Changed(name) {
			return exit.Errorf(exit.Usage, "--%s is set twice, because the argument %q also sets it; omit either the option or the argument", name, value)
		}
		return c.Flags.Set(name, value)
	}
	if len(c.Args) > 0 {
		if err := set("file", strings.TrimSuffix(c.Args[0], ".tar.gz")+".tar.gz"); err != nil {
			return err
		}
	}
	word, _ := c.Flags.GetString("from-or-file")
	_, err := isotime.ParsePast(word, c.Now())
	switch {
	case word == "":
		return nil
	case c.Flags.Changed("file"), !c.Flags.Changed("from") && (err == nil || meantAsTime.MatchString(word)):
		return set("from", word)
	}
	return set("file", word)
}

// reportNodes returns the nodes that --nodes and --single-node select, or all nodes.
func (c *Call) reportNodes(st api.Status) (nodes []string, _ error) {
	for _, n := range st.Nodes {
		nodes = append(nodes, n.Name)
	}
	lists, _ := c.Flags.GetStringArray("nodes")
	named := strings.Fields(strings.Join(lists, " "))
	if single, _ := c.Flags.GetBool("single-node"); single {
		named = append(named, st.Node)
	}
	if unknown := subtract(named, nodes); len(unknown) > 0 {
		return nil, NoSuchNode(unknown[0], nodes)
	}
	return slices.DeleteFunc(nodes, func(n string) bool { return len(named) > 0 && !slices.Contains(named, n) }), nil
}

// makeReport writes the archive. It fails, and removes the file, only if no node delivers data or writing fails.
func makeReport(ctx context.Context, c *Call) error {
	if err := c.resolveReportArgs(); err != nil {
		return err
	}
	from, to, err := c.timeRange("from", "to")
	if err != nil {
		return err
	}
	if to.IsZero() {
		to = c.Now()
	}
	if from.IsZero() {
		from = to.Add(-reportSpan)
	}
	file, _ := c.Flags.GetString("file")
	if file == "" {
		file = "systole-report-" + c.Now().Format("20060102-150405") + ".tar.gz"
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	st, err := client.Status(ctx)
	if err != nil {
		return source.WithExitCode(err)
	}
	nodes, err := c.reportNodes(st)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return exit.Errorf(exit.Exists, "%s already exists; choose another file name", file)
	}
	if err != nil {
		return exit.With(exit.CantCreate, err)
	}
	span := report.Span{From: from, To: to}
	name := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(file), ".gz"), ".tar")
	var lastNodeErr error
	parts, err := report.Write(out, name, nodes, func(node string) (io.ReadCloser, error) {
		body, err := report.Ask(ctx, client, report.Question{Span: span, Node: node})
		lastNodeErr = cmp.Or(err, lastNodeErr)
		return body, err
	}, span, c.Now())
	if err == nil && nodesWithData(parts) == 0 {
		err = source.WithExitCode(lastNodeErr)
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(file))
	}
	for _, p := range parts {
		for _, m := range p.Missing {
			c.Warn("%s: missing %s", p.Node, m)
		}
	}
	c.IO.Printf("%s contains data from %d of %d nodes; contents.txt in the archive lists what was collected\n", file, nodesWithData(parts), len(parts))
	return nil
}

func nodesWithData(parts []report.Part) (n int) {
	for _, p := range parts {
		if len(p.Files) > 0 {
			n++
		}
	}
	return n
}

// CrmReport is the program crm_report, as pcs calls it: -f TIME [-t TIME] DEST. It runs "crm report".
func CrmReport(ctx context.Context, root *Command, stdio *cli.IO, args []string) int {
	fs := pflag.NewFlagSet("crm_report", pflag.ContinueOnError)
	fs.Usage = func() {}
	from := fs.StringP("from", "f", "", "start of the period to report on (a `time`)")
	to := fs.StringP("to", "t", "", "end of the period to report on (a `time`)")
	err := fs.Parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		stdio.Printf("crm_report - collect diagnostic data from all nodes into one archive\n\nUsage: crm_report [options] [DEST]\n%s", cli.OptionUsages(fs))
		return 0
	case err != nil || fs.NArg() > 1:
		fmt.Fprintln(stdio.Err, "crm_report: invalid options; see crm report --help")
		return int(exit.Usage)
	}
	crmArgs := []string{"report"}
	if *from != "" {
		crmArgs = append(crmArgs, "--from", *from)
	}
	if *to != "" {
		crmArgs = append(crmArgs, "--to", *to)
	}
	if dest := fs.Arg(0); dest != "" {
		crmArgs = append(crmArgs, "--", dest)
	}
	return Run(ctx, root, stdio, crmArgs)
}
