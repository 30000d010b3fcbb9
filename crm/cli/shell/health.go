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
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/control/forecast"
	"systole/crm/exit"
	"systole/crm/problem"
	"systole/crm/readiness"
	"systole/crm/readiness/standby"
	"systole/crm/status"
	"systole/crm/view/incident"
	"systole/resources/plaintext"
)

// This file implements "crm health", which is also a Nagios plugin, and prints the problems below "crm status".

// healthAnswer is the output of crm health.
type healthAnswer struct {
	// State is one of OK, WARNING, CRITICAL or UNKNOWN, which correspond to exit statuses 0 to 3.
	State string `json:"state"`
	// Summary is the summary of the most severe problem, or the reason why the state is unknown.
	Summary  string            `json:"summary"`
	Problems []problem.Problem `json:"problems"`
	// Failover is what would happen to each running service if its node failed now.
	Failover []forecast.Service `json:"failover,omitempty"`
	// Conditions say of each service whether it is serving, and whether it is ready to fail over.
	Conditions []forecast.Conditions `json:"conditions,omitempty"`
	// Basis is a sentence that says whether Failover is based on the standby checks alone, or also on a drill.
	Basis string `json:"basis,omitempty"`
	// DisksEqual has, for each DRBD mirror whose disks have been compared, when they were last found equal.
	DisksEqual map[string]time.Time `json:"disks_equal,omitempty"`
	// NotChecked is a list of what --check could not check, with the reasons.
	NotChecked []string `json:"not_checked,omitempty"`

	captions  map[string]string // the display text of each service, by its name
	index     catalog.Index
	notes     []string // remarks from --check
	unchecked []string // NotChecked as it is printed, grouped by reason
}

// healthStates are the states of a Nagios plugin, by their exit statuses.
var healthStates = []string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}

// healthTimeout limits the whole command, because Nagios kills a plugin after 10 s by default. checksTimeout limits
// --check. forecastTimeout limits the failover forecast if problems have already decided the state.
const (
	healthTimeout   = 9 * time.Second
	checksTimeout   = 7 * time.Second
	forecastTimeout = 4 * time.Second
)

func healthFlags(fs *pflag.FlagSet) {
	fs.Bool("check", false, "validate the standby nodes and compare their files now, instead of using the last results")
}

func clusterHealth(ctx context.Context, c *Call) (healthAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	reports := c.checkStandbys(ctx)
	problems, err := c.Source.Problems(ctx)
	problems = standby.Update(problems, reports)
	var outlook forecast.Forecast
	var forecastErr error
	switch {
	case err != nil:
	case len(problems) == 0:
		outlook, err = c.awaitForecast(ctx, reports == nil)
	default:
		forecastCtx, cancel := context.WithTimeout(ctx, forecastTimeout)
		defer cancel()
		outlook, forecastErr = c.Source.Failover(forecastCtx, problems)
	}
	a := judgeHealth(problems, outlook, reports)
	c.describeFailover(ctx, &a)
	if forecastErr != nil {
		const gap = "the failovers: systoled has given no forecast"
		a.NotChecked, a.unchecked = append(a.NotChecked, gap), append(a.unchecked, gap)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		a.State, a.Summary = "CRITICAL", `systoled does not answer in time; see "journalctl -u systoled"`
	case exit.Of(err) == exit.Disconnect:
		a.State, a.Summary = "CRITICAL", err.Error()
	case err != nil:
		a.State, a.Summary = "UNKNOWN", err.Error()
	case a.State == "OK":
		return a, nil
	}
	return a, exit.With(exit.Code(slices.Index(healthStates, a.State)), ErrStatusOnly)
}

// awaitForecast fetches the failover forecast. Just after a change, it is not yet known whether a service is serving or ready to
// fail over. If mayWait is true, awaitForecast then polls for a few seconds.
func (c *Call) awaitForecast(ctx context.Context, mayWait bool) (forecast.Forecast, error) {
	const firstResultsWithin, pause = 3 * time.Second, 250 * time.Millisecond
	isUnknown := func(v forecast.Conditions) bool {
		return v.Serving.Status == forecast.ConditionUnknown || v.Ready.Status == forecast.ConditionUnknown
	}
	for began := time.Now(); ; {
		f, err := c.Source.Failover(ctx, nil)
		waits := mayWait && slices.ContainsFunc(f.Conditions, isUnknown) && time.Since(began) < firstResultsWithin
		if !waits || !wake.Sleep(ctx, pause) {
			return f, err
		}
	}
}

// judgeHealth computes the result. The state is OK only if there is no problem and all requested checks have finished.
func judgeHealth(problems []problem.Problem, outlook forecast.Forecast, reports []standby.Report) healthAnswer {
	gaps := standby.Gaps(reports)
	for _, gap := range gaps {
		outlook = outlook.Without(gap.Resource, gap.Node)
	}
	a := healthAnswer{Problems: problems, Failover: outlook.Services, Conditions: outlook.Conditions}
	unchecked := slices.Concat(gaps, standby.With(reports, readiness.NotChecked))
	for _, f := range unchecked {
		a.NotChecked = append(a.NotChecked, f.String())
	}
	a.unchecked = append(byReason(unchecked), notSeenServing(outlook.Conditions, unchecked, len(problems) == 0)...)
	for _, v := range outlook.Conditions {
		if reports != nil {
			a.notes = append(a.notes, v.Notes...)
		}
	}
	switch {
	case len(problems) > 0:
		a.State, a.Summary = strings.ToUpper(string(problems[0].Severity)), problems[0].Summary
	case firstFailedCondition(outlook.Conditions) != "":
		a.State, a.Summary = "WARNING", firstFailedCondition(outlook.Conditions)
	case len(gaps) > 0:
		a.State, a.Summary = "UNKNOWN", "The standby checks did not finish"
	default:
		a.State, a.Summary = "OK", "There are no problems"
	}
	return a
}

// firstFailedCondition returns the evidence for the first service that is not serving or not ready to fail over, or "". The daemon may not
// have listed such a fault as a problem yet.
func firstFailedCondition(all []forecast.Conditions) string {
	for _, v := range all {
		for _, c := range []forecast.Condition{v.Serving, v.Ready} {
			if c.Status == forecast.ConditionFalse {
				return c.Evidence
			}
		}
	}
	return ""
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

// byReason formats findings, with one line for all resources that a node skipped for the same reason.
func byReason(findings []readiness.Finding) (lines []string) {
	const shown = 3
	for i, f := range findings {
		isAlike := func(other readiness.Finding) bool {
			return other.Node == f.Node && other.Check == f.Check && other.Detail == f.Detail
		}
		if slices.ContainsFunc(findings[:i], isAlike) {
			continue
		}
		var resources []string
		for _, other := range findings[i:] {
			if isAlike(other) && other.Resource != "" {
				resources = append(resources, other.Resource)
			}
		}
		f.Resource = plaintext.Some(resources, shown)
		lines = append(lines, f.String())
	}
	return lines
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
	if a.State == "CRITICAL" && len(a.Problems) > 0 && height > 0 && strings.Count(text, "\n") >= height {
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
	text := layout.Wrap("", a.State+": "+a.Summary)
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
	if len(a.unchecked) > 0 {
		text += layout.Fit("\nNot checked:\n  " + strings.Join(a.unchecked, "\n  ") + "\n")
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
	all, _ := c.Source.Problems(ctx) // the output is valid without them
	for _, p := range all {
		nodeIsSilent := p.Kind == problem.NoQuorum || p.Kind == problem.PairWaits || p.Kind == problem.Unfenced
		if nodeIsSilent && p.Severity == problem.Critical {
			c.Warn("this is only the last known state. %s; see crm health", p.Summary)
			return
		}
	}
}
