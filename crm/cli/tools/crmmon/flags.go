package crmmon

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/effective"
	"systole/crm/view/display"
)

// request is the parsed command line of crm_mon. The help texts in [parse] describe the fields.
type request struct {
	ignored  []string // options without effect, for a warning
	format   string   // text, console, html, xml
	oldXML   bool     // -X: root element crm_mon
	output   string
	once     bool
	simple   bool // -s
	interval time.Duration
	detach   bool
	pidFile  string
	agent    string // -E
	receiver string // -e
	cgi      bool
	title    string
	style    string
	options  display.Options
	version  bool
	help     string
	stray    []string // words that belong to no option
}

const about = `Show the state of the cluster.

Without -1, the display is refreshed until interrupted. The state comes from
the running cluster, or from the file named by CIB_file.

Sections for --include and --exclude, which apply from left to right:
  all none default attributes bans[:prefix] counts dc failcounts failures fencing
  fencing-failed fencing-pending fencing-succeeded maint-mode nodes operations
  options resources stack summary tickets times

Example: show everything about one resource, then exit:
  crm_mon -1 -r -f -o --resource vip`

// parse reads the command line; its error carries exit status 64.
func parse(args []string) (request, error) {
	r := request{format: "console", output: "-"}
	s := sections{}
	f := pflag.NewFlagSet("crm_mon", pflag.ContinueOnError)
	f.SortFlags = false
	f.StringVar(&r.format, "output-as", "console", "console, text, html or xml")
	f.StringVar(&r.output, "output-to", "-", "write output to `file`")
	f.VarP(&s, "include", "I", "also show these `sections`")
	f.VarP(s.excludeFlag(), "exclude", "U", "do not show these `sections`")
	f.StringVar(&r.options.Node, "node", "", "show only this `node`, or the nodes with this tag")
	f.StringVar(&r.options.Resource, "resource", "", "show only this `resource`, or the resources with this tag")
	f.BoolVarP(&r.options.GroupByNode, "group-by-node", "n", false, "group resources by node")
	f.BoolVarP(&r.options.Inactive, "inactive", "r", false, "also show inactive resources")
	f.VarP(s.includeFlag(display.ShowFailCounts), "failcounts", "f", "show fail counts")
	f.VarP(s.includeFlag(display.ShowOperations), "operations", "o", "show the operation history")
	timing := f.BoolP("timing-details", "t", false, "show the operation history with timings")
	f.VarP(s.includeFlag(display.ShowTickets), "tickets", "c", "show tickets")
	f.VarP(s.fencingFlag(), "fence-history", "m", "show fencing history: `0` none, 1 failed and pending, 2 all, 3 every event")
	f.VarP(s.bansFlag(), "neg-locations", "L", "show bans, optionally only those whose id begins with `prefix`")
	f.VarP(s.includeFlag(display.ShowAttributes), "show-node-attributes", "A", "show node attributes")
	f.VarP(s.hideHeadersFlag(), "hide-headers", "D", "omit the summary")
	f.BoolVarP(&r.options.Detail, "show-detail", "R", false, "show more detail")
	f.BoolVarP(&r.options.Brief, "brief", "b", false, "show resource counts instead of individual resources")
	f.BoolVarP(&r.simple, "simple-status", "s", false, "print a one-line status for monitoring tools")
	interval := f.StringP("interval", "i", "5s", "how often to check for changes")
	f.BoolVarP(&r.once, "one-shot", "1", false, "show the status once and exit")
	f.BoolVarP(&r.detach, "daemonize", "d", false, "run in the background (requires --output-to or --external-agent)")
	f.StringVarP(&r.pidFile, "pid-file", "p", "", "write the PID of the background process to `file`")
	f.StringVarP(&r.agent, "external-agent", "E", "", "run `program` for every operation result")
	f.StringVarP(&r.receiver, "external-recipient", "e", "", "pass `text` to the external program")
	f.BoolP("watch-fencing", "W", false, "ignored; fencing is always watched")
	html := f.StringP("as-html", "h", "", "write HTML to `file`")
	f.BoolVarP(&r.oldXML, "as-xml", "X", false, "print XML with the legacy root element and exit")
	plain := f.BoolP("disable-ncurses", "N", false, "print plain text")
	f.BoolVarP(&r.cgi, "web-cgi", "w", false, "produce CGI output for a web server")
	f.BoolVar(&r.cgi, "html-cgi", false, "produce CGI output for a web server")
	f.StringVar(&r.title, "html-title", "", "title of the HTML page")
	f.StringVar(&r.style, "html-stylesheet", "", "link to a style sheet")
	f.Bool("text-fancy", false, "ignored; text output is always formatted")
	f.CountP("verbose", "V", "ignored")
	f.BoolP("quiet", "Q", false, "ignored")
	f.BoolP("pending", "j", true, "ignored; pending operations are always shown")
	f.BoolVarP(&r.version, "version", "$", false, "show the version")
	help := f.BoolP("help", "?", false, "show this help")
	all := f.Bool("help-all", false, "show this help, including rarely used options")
	for _, hidden := range []string{"text-fancy", "pending", "quiet", "verbose", "help-all", "watch-fencing"} {
		_ = f.MarkHidden(hidden)
	}
	for name, value := range map[string]string{"failcounts": "true", "operations": "true", "tickets": "true", "show-node-attributes": "true", "hide-headers": "true", "fence-history": "2", "neg-locations": "*"} {
		f.Lookup(name).NoOptDefVal = value
	}
	if err := f.Parse(splitAttachedValues(cmdline.JoinOptionalValues(args, []string{"-m", "--fence-history", "-L", "--neg-locations"}))); err != nil {
		return r, exit.Errorf(exit.Usage, "%v; see crm_mon --help", err)
	}
	if *help || *all {
		r.help = about + "\n\nOptions:\n" + cmdline.Usages(f, *all)
		return r, nil
	}
	r.stray = f.Args()
	if *html != "" {
		r.format, r.output = "html", *html
	}
	if r.oldXML {
		r.format = "xml"
	}
	if *plain {
		r.format = "text"
	}
	if r.cgi {
		r.format = "html"
	}
	if *timing {
		s.steps = append(s.steps, add(display.ShowOperations))
		r.options.Timing = true
	}
	ms, ok := effective.Millis(*interval)
	if !ok || ms <= 0 {
		return r, exit.Errorf(exit.Usage, "--interval %q is not a duration; use a value such as 5s", *interval)
	}
	r.interval = time.Duration(ms) * time.Millisecond
	return r, r.complete(&s)
}

// splitAttachedValues rewrites -m3 as -m=3, and likewise for -L, because pflag needs "=" before an optional value. A word such as
// -mrf, in which only option letters follow, is left alone.
func splitAttachedValues(args []string) []string {
	args = slices.Clone(args)
	for i, a := range args {
		for _, short := range []string{"-m", "-L"} {
			if value, ok := strings.CutPrefix(a, short); ok && value != "" && value[0] != '=' && strings.Trim(value, "1nrfotcADRbsXNW") != "" {
				args[i] = short + "=" + value
			}
		}
	}
	return args
}

// complete sets the options that others imply, and rejects invalid combinations.
func (r *request) complete(s *sections) error {
	defaults := display.DefaultText
	switch r.format {
	case "xml":
		defaults = display.DefaultXML
		r.once = true
		r.options.Inactive, r.options.Timing = true, true
	case "html":
		r.once = r.once || r.output == "-"
	case "text", "console":
	default:
		return exit.Errorf(exit.Usage, "unknown output format %q: use console, text, html or xml", r.format)
	}
	if r.simple {
		r.once = true
	}
	if r.detach && r.output == "-" && r.agent == "" {
		return exit.Errorf(exit.Usage, "--daemonize needs --output-to or --external-agent; otherwise its output would go nowhere")
	}
	if r.simple && r.format != "console" && r.format != "text" {
		r.ignored = append(r.ignored, "the "+r.format+" output format, which does not apply to --simple-status")
		r.format = "text"
	}
	r.options.Show = s.apply(defaults)
	r.options.BansPrefix, r.options.FencingFull = s.bans, s.full
	return nil
}
