package crmsimulate

import (
	"slices"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/planning/simulate"
)

// request is the parsed command line of crm_simulate. The help texts in [parse] describe the fields.
type request struct {
	ignored   []string // arguments without effect, for a warning
	live      bool
	file      string // -x; "-" is standard input
	pipe      bool
	run       bool // run the scheduler
	execute   bool // also simulate the execution of its plan
	inPlace   bool
	at        string // -t as given; "" for none
	changes   []simulate.Change
	fail      []simulate.OpSpec
	scores    bool
	capacity  bool
	attrs     bool
	fails     bool
	quiet     bool
	saveInput string
	saveOut   string
	graph     string
	dot       string
	all       bool
	profile   string
	repeat    int
	format    string
	output    string
	version   bool
	printed   bool   // the report has been printed, so a later error must not print a second XML document
	help      string // the text of help, when it was asked for
}

// kinds lists the options that inject an event.
var kinds = []struct {
	kind        simulate.ChangeKind
	long, short string
	help        string
}{
	{simulate.Quorum, "quorum", "q", "simulate a partition with quorum (1) or without quorum (0)"},
	{simulate.Watchdog, "watchdog", "w", "simulate a cluster with an active watchdog (1) or without one (0)"},
	{simulate.NodeUp, "node-up", "u", "simulate `node` coming online"},
	{simulate.NodeDown, "node-down", "d", "simulate `node` shutting down cleanly"},
	{simulate.NodeFail, "node-fail", "f", "simulate `node` failing"},
	{simulate.TicketGrant, "ticket-grant", "g", "simulate granting `ticket`"},
	{simulate.TicketRevoke, "ticket-revoke", "r", "simulate revoking `ticket`"},
	{simulate.TicketStandby, "ticket-standby", "b", "simulate putting `ticket` in standby"},
	{simulate.TicketActivate, "ticket-activate", "e", "simulate activating `ticket`"},
	{simulate.Operation, "op-inject", "i", "inject the operation result `RSC_TASK_INTERVALMS@NODE=RC`"},
}

const about = `Simulate how the cluster reacts to its current state or to injected events.

The CIB comes from a file (-x), from standard input (-p or -x -), or from the
cluster (-L, the default). If CIB_file is set, -L reads that file instead.
Files compressed with bzip2 or gzip are unpacked automatically.
Nothing is written unless -X, -I, -O, -G or -D is given.

Example: simulate losing node1, then failing to start the resource vip on node2:
  crm_simulate -L -S -f node1 -F vip_start_0@node2=1`

// parse reads the command line; its error carries exit status 64.
func parse(args []string) (request, error) {
	var r request
	f := pflag.NewFlagSet("crm_simulate", pflag.ContinueOnError)
	f.SortFlags = false
	f.BoolVarP(&r.live, "live-check", "L", false, "use the CIB of the running cluster")
	f.StringVarP(&r.file, "xml-file", "x", "", "use the CIB in `file`")
	f.BoolVarP(&r.pipe, "xml-pipe", "p", false, "use the CIB on standard input")
	f.BoolVarP(&r.run, "run", "R", false, "show what the cluster would do")
	f.BoolVarP(&r.execute, "simulate", "S", false, "also simulate the execution and show the resulting state")
	f.BoolVarP(&r.inPlace, "in-place", "X", false, "like -S, but also write the resulting CIB back to the input file or shadow")
	f.StringVarP(&r.at, "set-datetime", "t", "", "run the simulation as of this `time` (ISO 8601)")
	values := make([]*[]string, len(kinds))
	for i, k := range kinds {
		values[i] = f.StringArrayP(k.long, k.short, nil, k.help)
	}
	fail := f.StringArrayP("op-fail", "F", nil, "make the operation `RSC_TASK_INTERVALMS@NODE=RC` fail when it is executed")
	f.BoolVarP(&r.scores, "show-scores", "s", false, "show scores")
	f.BoolVarP(&r.capacity, "show-utilization", "U", false, "show utilization")
	f.BoolVarP(&r.attrs, "show-attrs", "A", false, "show node attributes")
	f.BoolVarP(&r.fails, "show-failcounts", "c", false, "show fail counts")
	f.BoolVarP(&r.quiet, "quiet", "Q", false, "show only the output that was explicitly requested")
	f.StringVarP(&r.saveInput, "save-input", "I", "", "save the input CIB, including the simulated events, to `file`")
	f.StringVarP(&r.saveOut, "save-output", "O", "", "save the CIB that results from the simulation to `file`")
	f.StringVarP(&r.graph, "save-graph", "G", "", "save the transition graph as XML to `file`")
	f.StringVarP(&r.dot, "save-dotfile", "D", "", "save the transition graph in Graphviz format to `file`")
	f.BoolVarP(&r.all, "all-actions", "a", false, "with -D: also draw actions that are not needed")
	f.StringVarP(&r.profile, "profile", "P", "", "run the scheduler on every XML file in `directory` and show how long each run took")
	f.IntVarP(&r.repeat, "repeat", "N", 1, "with -P: number of repetitions")
	f.StringVar(&r.format, "output-as", "text", "print text or xml")
	f.StringVar(&r.output, "output-to", "-", "write output to `file`")
	f.Bool("text-fancy", false, "ignored; text output is always formatted")
	f.BoolP("pending", "j", false, "ignored; pending operations are always shown")
	f.CountP("verbose", "V", "ignored")
	f.BoolVarP(&r.version, "version", "$", false, "show the version")
	_ = f.MarkHidden("pending")
	_ = f.MarkHidden("text-fancy")
	help := f.BoolP("help", "h", false, "show this help")
	all := f.Bool("help-all", false, "show this help, including rarely used options")
	_ = f.MarkHidden("help-all")
	if err := f.Parse(args); err != nil {
		return r, exit.Errorf(exit.Usage, "%v; see crm_simulate --help", err)
	}
	if *help || *all {
		r.help = about + "\n\nOptions:\n" + cmdline.Usages(f, *all)
	}
	for _, word := range f.Args() {
		if r.inPlace {
			return r, cmdline.ExtraArgError("crm_simulate", word)
		}
		r.ignored = append(r.ignored, cmdline.Unexpected(word))
	}
	for i, k := range kinds {
		for _, v := range *values[i] {
			r.changes = append(r.changes, simulate.Change{Kind: k.kind, Value: v})
		}
	}
	for _, text := range *fail {
		spec, err := simulate.ParseOpSpec(text)
		if err != nil {
			return r, exit.With(exit.Usage, err)
		}
		r.fail = append(r.fail, spec)
	}
	return r, r.complete()
}

// complete sets the options that others imply, and rejects invalid combinations.
func (r *request) complete() error {
	if r.format != "text" && r.format != "xml" {
		return exit.Errorf(exit.Usage, "unknown output format %q: use text or xml", r.format)
	}
	if r.pipe && r.file != "" && r.file != "-" {
		return exit.Errorf(exit.Usage, "--xml-file and --xml-pipe are mutually exclusive: use only one of them")
	}
	if r.pipe {
		r.file = "-"
	}
	if r.profile != "" && r.format == "xml" {
		r.ignored = append(r.ignored, "--output-as, which does not apply to --profile")
		r.format = "text"
	}
	if r.repeat < 1 {
		return exit.Errorf(exit.Usage, "--repeat %d: must be at least 1", r.repeat)
	}
	r.execute = r.execute || r.inPlace || len(r.fail) > 0
	r.run = r.run || r.execute || r.scores || r.capacity || r.graph != "" || r.dot != "" || len(r.changes) > 0
	if r.format == "xml" && r.output == "-" && slices.Contains([]string{r.saveInput, r.saveOut, r.graph, r.dot}, "-") {
		return exit.Errorf(exit.Usage, "cannot save to \"-\", because standard output is already used for the XML result; specify a file")
	}
	return nil
}

// inPlaceFile returns the file that --in-place writes: --xml-file, CIB_file or CIB_shadow. Without --in-place it is "".
func (r *request) inPlaceFile(env func(string) string) (string, error) {
	place := source.Locate(env)
	switch {
	case !r.inPlace:
		return "", nil
	case r.file == "" && place.Kind != source.Live:
		return place.Path, nil
	case r.file == "" || r.file == "-":
		return "", exit.Errorf(exit.Usage, "--in-place needs a file to write to: specify it with --xml-file, or use a shadow")
	}
	return r.file, nil
}

// notice returns the line that announces the simulated time, or nil if the current time is used. original is true if the time
// comes from the CIB's execution-date.
func (r *request) notice(effective time.Time, original bool) []string {
	switch {
	case r.at != "":
		return []string{"Setting effective cluster time: " + r.at}
	case original:
		return []string{"Using the original execution date of: " + effective.UTC().Format("2006-01-02 15:04:05Z")}
	}
	return nil
}
