package shell

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/api/problem"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/control/forecast"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/standby"
	"systole/crm/view/incident"
	"systole/crm/view/lists"
	"systole/crm/view/verdict"
	"systole/resources/plaintext"
)

// This file implements "crm health", which is also a Nagios plugin, and prints the problems below "crm status".

// healthAnswer is the output of crm health.
type healthAnswer struct {
	verdict.Verdict
	// Basis is a sentence that says whether Failover is based on the standby checks alone, or also on a drill.
	Basis string `json:"basis,omitempty"`
	// DisksEqual has, for each DRBD mirror whose disks have been compared, when they were last found equal.
	DisksEqual map[string]time.Time `json:"disks_equal,omitempty"`
	// NotChecked is a list of what --check could not check, with the reasons.
	NotChecked []string `json:"not_checked,omitempty"`

	captions  map[string]string // the display text of each service, by its name
	index     catalog.Index
	notes     []string            // remarks from --check
	unchecked []readiness.Finding // those of NotChecked
}

// healthTimeout limits the whole command, because Nagios kills a plugin after 10 s by default. checksTimeout limits
// --check.
const (
	healthTimeout = 9 * time.Second
	checksTimeout = 7 * time.Second
)

func healthFlags(fs *pflag.FlagSet) {
	fs.Bool("check", false, "validate the standby nodes and compare their files now, instead of using the last results")
}

func clusterHealth(ctx context.Context, c *Call) (healthAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	reports := c.checkStandbys(ctx)
	v, err := c.awaitVerdict(ctx, reports == nil)
	if reports != nil {
		v = standby.Rejudge(v, reports)
	}
	a := answerOf(v, reports)
	c.describeFailover(ctx, &a)
	switch {
	case err != nil && ctx.Err() != nil:
		a.State, a.Summary = verdict.Critical, `systoled does not answer in time; see "journalctl -u systoled"`
	case exit.Of(err) == exit.Disconnect:
		a.State, a.Summary = verdict.Critical, err.Error()
	case err != nil:
		a.State, a.Summary = verdict.Unknown, err.Error()
	case a.State == verdict.OK:
		return a, nil
	}
	return a, exit.With(exit.Code(slices.Index(verdict.States, a.State)), ErrStatusOnly)
}

// awaitVerdict fetches the verdict. Just after a change, it is not yet known whether a service is serving or ready to fail over. If
// mayWait is true, it then polls for a few seconds.
func (c *Call) awaitVerdict(ctx context.Context, mayWait bool) (verdict.Verdict, error) {
	const firstResultsWithin, pause = 3 * time.Second, 250 * time.Millisecond
	isUnknown := func(v forecast.Conditions) bool {
		return v.Serving.Status == forecast.ConditionUnknown || v.Ready.Status == forecast.ConditionUnknown
	}
	for began := time.Now(); ; {
		v, err := c.Source.Health(ctx)
		mayChange := v.State == verdict.OK && slices.ContainsFunc(v.Conditions, isUnknown)
		if waits := mayWait && mayChange && time.Since(began) < firstResultsWithin; !waits || !wake.Sleep(ctx, pause) {
			return v, err
		}
	}
}

// answerOf adds to a verdict what was not checked.
func answerOf(v verdict.Verdict, reports []standby.Report) healthAnswer {
	a := healthAnswer{Verdict: v, unchecked: standby.Unchecked(reports)}
	for _, f := range a.unchecked {
		a.NotChecked = append(a.NotChecked, f.String())
	}
	for _, service := range v.Conditions {
		if reports != nil {
			a.notes = append(a.notes, service.Notes...)
		}
	}
	return a
}

// notSeenServing explains, in one line for each reason, why it is unknown whether services answer their clients. It
// skips reasons that are already in listed. If noProblem is true, it includes checks that have no result yet.
func notSeenServing(all []forecast.Conditions, listed []readiness.Finding, noProblem bool) (lines []string) {
	services := map[string][]string{}
	for _, v := range all {
		isListed := slices.ContainsFunc(listed, func(f readiness.Finding) bool { return f.Detail == v.Serving.Evidence })
		isUnexplained := v.Serving.Status == forecast.ConditionNotChecked || noProblem && v.Serving.Status == forecast.ConditionUnknown
		if isUnexplained && !isListed {
			services[v.Serving.Evidence] = append(services[v.Serving.Evidence], v.Service)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(services)) {
		lines = append(lines, "the clients of "+forecast.Some(services[reason])+": "+reason)
	}
	return lines
}

// byMachine formats findings, with one line for each machine, which gives each reason once.
func byMachine(findings []readiness.Finding, index catalog.Index) (lines []string) {
	const shown = 3
	reasons := map[string][]string{}
	for _, f := range findings {
		var subjects []string
		for _, other := range findings {
			if other.Node == f.Node && other.Detail == f.Detail && other.Resource != "" {
				subjects = append(subjects, familiarName(other.Resource, index))
				if other.Check != f.Check { // the reason does not concern just one kind of check
					f.Check = readiness.Validation
				}
			}
		}
		f.Resource = plaintext.Some(lists.SortedSet(subjects), shown)
		if !slices.Contains(reasons[f.Node], f.String()) {
			reasons[f.Node] = append(reasons[f.Node], f.String())
		}
	}
	for _, node := range slices.Sorted(maps.Keys(reasons)) {
		lines = append(lines, strings.Join(reasons[node], "; "))
	}
	return lines
}

// familiarName returns the name of its service for a resource whose ID a template has derived from that, and otherwise the ID.
func familiarName(resource string, index catalog.Index) string {
	if service := index.NameOf(resource); strings.HasPrefix(resource, service+"-") {
		return service
	}
	return resource
}

// describeFailover fills in a.captions, a.DisksEqual and a.Basis. Basis stays empty for a CIB file, and if no service can fail over.
func (c *Call) describeFailover(ctx context.Context, a *healthAnswer) {
	if len(a.Failover) == 0 {
		return
	}
	doc, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return
	}
	s := status.Unpack(doc.Root(), c.Now())
	index, ev := catalog.NewIndex(s), s.Evaluator()
	index.NameServices(a.Problems) // the problems found by --check do not name their services yet
	a.index, a.captions = index, map[string]string{}
	for _, v := range index.Services {
		a.captions[v.Name] = v.Caption(ev)
	}
	a.DisksEqual = readiness.DisksEqual(s)
	var canFailOver []string
	for _, part := range (forecast.Forecast{Services: a.Failover}).With(forecast.Ready, forecast.Untested, forecast.Manual) {
		canFailOver = append(canFailOver, part.Name)
	}
	if canFailOver != nil && c.Source.Live() {
		a.Basis = drill.ResultsIn(s).Basis(index, canFailOver)
	}
}

// checkStandbys runs the standby checks if --check was given, and otherwise returns nil.
func (c *Call) checkStandbys(ctx context.Context) []standby.Report {
	if check, _ := c.Flags.GetBool("check"); !check {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checksTimeout)
	defer cancel()
	return c.AskStandbys(ctx)
}

// AskStandbys makes the nodes check now that they could take over. An error is returned as a report.
func (c *Call) AskStandbys(ctx context.Context) (reports []standby.Report) {
	client, err := c.Source.Client()
	if err == nil {
		reports, err = standby.Cluster(ctx, client)
	}
	if err != nil {
		return []standby.Report{{Error: source.Message(err)}}
	}
	return reports
}

// printHealth prints the result. If a critical result does not fit the terminal, it prints only the incidents, in brief.
func printHealth(c *Call, a healthAnswer) error {
	layout, height := c.screen()
	text := healthText(layout, a)
	if a.State == verdict.Critical && len(a.Problems) > 0 && height > 0 && strings.Count(text, "\n") >= height {
		layout.Brief = true
		text = incidentsText(layout, a) + `"crm health | less" shows all details.` + "\n"
	}
	if !c.IO.Terminal { // Nagios takes "|" for the start of performance data; a terminal keeps it, so that commands can be copied
		text = strings.ReplaceAll(text, "|", "¦")
	}
	c.IO.Printf("%s", text)
	return nil
}

// incidentsText renders the problems, grouped into incidents. The first line is the worst one, or the command's own error.
func incidentsText(layout incident.Layout, a healthAnswer) string {
	all := incident.Group(a.Problems)
	text := layout.Wrap("", string(a.State)+": "+a.Summary)
	for i, inc := range all {
		switch {
		case i == 0 && a.Summary == a.Problems[0].Summary:
			text = layout.Wrap("", incident.Lead(all)) + layout.Body(inc)
		case layout.Brief && inc.Severity != problem.Critical:
			text += layout.Headline(inc)
		default:
			text += "\n" + layout.Text(inc)
		}
	}
	return text
}

func healthText(layout incident.Layout, a healthAnswer) string {
	text := incidentsText(layout, a)
	text += failoverTable(layout, a)
	if a.Basis != "" {
		text += "\n" + layout.Wrap("", a.Basis)
	}
	for _, mirror := range slices.Sorted(maps.Keys(a.DisksEqual)) {
		text += layout.Wrap("", "The disks of the mirror "+mirror+" were last found equal at "+readiness.Moment(a.DisksEqual[mirror])+".")
	}
	unchecked := append(byMachine(a.unchecked, a.index), notSeenServing(a.Conditions, a.unchecked, len(a.Problems) == 0)...)
	if len(unchecked) > 0 {
		text += layout.Fit("\nNot checked:\n  " + strings.Join(unchecked, "\n  ") + "\n")
	}
	if len(a.notes) > 0 {
		text += layout.Fit("\nNotes:\n  " + strings.Join(a.notes, "\n  ") + "\n")
	}
	return text
}

// screen returns the layout for the output, and the height of the terminal; 0 if there is none.
func (c *Call) screen() (layout incident.Layout, height int) {
	layout.Now = c.Now()
	if f, isFile := c.IO.Out.(*os.File); isFile && c.IO.Terminal {
		layout.Width, height, _ = term.GetSize(int(f.Fd())) // zeros if it has no size
	}
	return layout, height
}

// PrintProblems prints the daemon's warnings that no problem repeats, and then the incidents, the worst last. Only
// critical incidents go to standard output, because scripts search it for the names of resources.
func (c *Call) PrintProblems(all []problem.Problem, warnings []string) {
	layout, height := c.screen()
	for _, w := range problem.Unquoted(all, warnings) {
		fmt.Fprint(c.IO.Err, layout.Wrap("", "WARNING: "+w))
	}
	for _, inc := range slices.Backward(incident.Group(all)) {
		layout.Brief = c.IO.Terminal && inc.Severity == problem.Critical
		text := layout.Text(inc)
		if height > 0 && strings.Count(text, "\n") >= height {
			text += layout.Headline(inc) // the first line has scrolled off the screen, so repeat it
		}
		if inc.Severity == problem.Critical {
			c.IO.Printf("\n%s", text)
		} else {
			fmt.Fprint(c.IO.Err, text)
		}
	}
}

// warnIfStale warns that the output shows only the last known state, if a node is unreachable and may be down.
func (c *Call) warnIfStale(ctx context.Context) {
	if !c.Source.Live() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	v, _ := c.Source.Health(ctx) // the output is valid without it
	for _, p := range v.Problems {
		nodeIsSilent := p.Kind == problem.NoQuorum || p.Kind == problem.PairWaits || p.Kind == problem.Unfenced
		if nodeIsSilent && p.Severity == problem.Critical {
			c.Warn("this is only the last known state. %s; see crm health", p.Summary)
			return
		}
	}
}
