package shell

import (
	"context"
	"slices"
	"strings"
	"sync"

	"systole/crm/admin/source"
	"systole/crm/admin/verify"
	"systole/crm/api"
	"systole/crm/cli/tools/crmmon"
	"systole/crm/view/verdict"
)

// statusWords maps the arguments of "crm status" to options of crm_mon.
var statusWords = map[string][]string{
	"bynode": {"-n"}, "inactive": {"-r"}, "ops": {"-o"}, "timing": {"-t"}, "failcounts": {"-f"}, "verbose": {"-V"}, "quiet": {"-Q"},
	"xml": {"-X"}, "simple": {"-s"}, "tickets": {"-c"}, "noheaders": {"-D"}, "detail": {"-R"}, "brief": {"-b"},
	"full": {"-n", "-c", "-r", "-f", "-t"},
}

// showStatus implements "crm status": it runs crm_mon once, and appends the daemon's problems to a text output.
func showStatus(ctx context.Context, c *Call) error {
	args := []string{"-1"}
	if len(c.Args) == 0 {
		args = append(args, "-r")
	}
	for _, a := range c.Args {
		words, ok := statusWords[a]
		if !ok {
			words = []string{a}
		}
		args = append(args, words...)
	}
	daemon := &crmmon.Daemon{
		Status: sync.OnceValues(func() (api.Status, error) { return c.DaemonStatus(ctx) }), // takes seconds while there is no DC
		Health: sync.OnceValues(func() (verdict.Verdict, error) { return c.Source.Health(ctx) }),
	}
	forPeople := !slices.ContainsFunc(c.Args, isMachineFormat)
	if forPeople {
		daemon.Layout, _ = c.screen()
	}
	if err := c.runTool(ctx, "crm_mon", crmmon.AsSystole(daemon), args...); err != nil || !c.Source.Live() || !forPeople {
		return err
	}
	st, _ := daemon.Status() // errors are ignored, because crm_mon has already printed the status
	v, _ := daemon.Health()
	c.PrintProblems(v.Problems, statusWarnings(st))
	if c.IO.Terminal && v.State == verdict.OK { // the first line may have scrolled away
		c.IO.Printf("\n%s\n", daemon.Headline)
	}
	return nil
}

// statusWarnings returns the daemon's faults, and then its other warnings. Without quorum it omits those as a distraction.
func statusWarnings(st api.Status) []string {
	all := slices.Clone(st.Faults)
	for _, w := range st.Warnings {
		if st.Quorum && !slices.Contains(all, w) {
			all = append(all, w)
		}
	}
	return all
}

// DaemonStatus fetches the cluster status from the local daemon.
func (sh *Shell) DaemonStatus(ctx context.Context) (api.Status, error) {
	client, err := sh.Source.Client()
	if err != nil {
		return api.Status{}, err
	}
	st, err := client.Status(ctx)
	return st, source.WithExitCode(err)
}

// isMachineFormat reports whether arg selects an output for programs, to which no text may be appended.
func isMachineFormat(arg string) bool {
	return slices.Contains([]string{"xml", "simple", "-X", "-s", "--as-xml", "--simple-status"}, arg) || strings.HasPrefix(arg, "--output-")
}

// verifyCluster implements "crm verify", which checks the committed configuration.
func verifyCluster(ctx context.Context, c *Call) error {
	if len(c.Args) > 0 && c.Args[0] != "scores" {
		c.warnIgnored(c.Args[0])
		c.Args = nil
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	found := verify.Check(ctx, base.Root(), c.Agents)
	c.WarnOfFindings(found)
	if err := verify.Error(found); err != nil || len(c.Args) == 0 {
		return err
	}
	return resourceScores(ctx, c)
}

// simulateLive shows what the cluster would do now.
func simulateLive(ctx context.Context, c *Call) error {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	args := append([]string{"-x", "-"}, c.Args...)
	if len(c.Args) == 0 {
		args = append(args, "-S")
	}
	return c.simulate(ctx, base.String(), args)
}
