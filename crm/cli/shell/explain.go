package shell

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/crm/service/inquiry"
	"systole/crm/view/explain"
)

// This file implements "crm explain". Package explain computes the answer from the CIB; this file adds what only the
// running daemon knows, and selects the scheduler input, also for "crm analyze".

func explainFlags(fs *pflag.FlagSet) {
	fs.String("on", "", "consider only this `node`")
	fs.String("file", "", "use the CIB in `FILE`")
	inputFlags(fs)
	fs.Int("tries", explain.DefaultTries, "maximum number of changes to simulate when looking for suggestions; -1 disables suggestions")
}

// inputFlags declares the options that select a saved scheduler input instead of the current state.
func inputFlags(fs *pflag.FlagSet) {
	fs.String("input", "", "use the saved scheduler input in `FILE`")
	fs.Int("transition", 0, "use the saved input for transition `N`")
}

// explainResource explains why a resource runs where it does, and suggests commands that would change that.
func explainResource(ctx context.Context, c *Call) (explain.Answer, error) {
	input, err := c.schedulerInput(ctx)
	if err != nil {
		return explain.Answer{}, err
	}
	root, q := input.Before, inquiry.Subject{Resource: c.Args[0]}
	q.Node, _ = c.Flags.GetString("on")
	q.Tries, _ = c.Flags.GetInt("tries")
	if len(c.Args) > 1 {
		if q.Node != "" && q.Node != c.Args[1] {
			return explain.Answer{}, exit.Errorf(exit.Usage, "two nodes were given, %s and %s; specify only one", q.Node, c.Args[1])
		}
		q.Node = c.Args[1]
	}
	splitNotice := c.splitPairNotice(ctx, root)
	if splitNotice != "" {
		q.Tries = -1 // no suggestions: two nodes that have lost contact accept no changes
	}
	if c.aboutLiveState() {
		v, _ := c.Source.Health(ctx) // the answer is valid without the problems
		q.Problems = v.Problems
	}
	answer, err := source.Ask(ctx, c.Source, inquiry.Explanation, input, q)
	answer.Pair = splitNotice
	if err != nil && splitNotice != "" {
		c.Warn("%s", splitNotice) // a node that has booted alone knows no resources yet
	}
	if err != nil {
		hint := didYouMean(q.Resource, resourceIDs(root))
		if q.Node != "" && hint == "" {
			hint = didYouMean(q.Node, nodeNames(root))
		}
		return answer, exit.With(exit.Of(err), fmt.Errorf("%w%s", err, hint))
	}
	if c.aboutLiveState() {
		if st, err := c.DaemonStatus(ctx); err == nil {
			answer.Waits = waitsOf(answer, st.Transition)
		}
	}
	return answer, nil
}

// waitsOf names the running actions that an answer's resource is waiting for.
func waitsOf(answer explain.Answer, t api.TransitionStatus) (waits []string) {
	isExplained := func(id string) bool {
		return slices.ContainsFunc(answer.Accounts, func(a explain.Account) bool { return status.BaseName(a.Resource) == status.BaseName(id) })
	}
	for i, a := range t.Awaited {
		holdsBack := slices.ContainsFunc(t.HeldBack, func(h api.HeldBack) bool { return h.By == i && isExplained(h.Resource) })
		if !isExplained(a.Resource) && !holdsBack {
			continue
		}
		what := fmt.Sprintf("%s of %s on %s", a.Task, a.Resource, a.Node)
		switch a.Task {
		case transition.TaskFence:
			what = "fencing of " + a.Node
		case transition.TaskShutdown:
			what = "shutdown of " + a.Node
		}
		waits = append(waits, fmt.Sprintf("%s is waiting for the %s, which has been running since %s UTC.", answer.Resource, what, a.Since.UTC().Format(time.TimeOnly)))
	}
	return waits
}

// aboutLiveState reports whether the command is about the running cluster, and not a file or a past transition.
func (c *Call) aboutLiveState() bool {
	return c.Source.Live() && !slices.ContainsFunc([]string{"file", "input", "transition"}, c.Flags.Changed)
}

// splitPairNotice returns the daemon's description of a two-node cluster in which this node waits for proof that its
// peer is off. It returns "" in all other states, and for a saved input.
func (c *Call) splitPairNotice(ctx context.Context, root *cib.Element) string {
	if !c.aboutLiveState() || len(nodeNames(root)) > 2 && pair.MachinesIn(root, c.Now()) == nil {
		return "" // a saved input, or not a two-node cluster
	}
	if st, err := c.DaemonStatus(ctx); err == nil && st.Pair != nil && st.Pair.Trouble && st.Pair.State != "alone" {
		return st.Pair.Sentence
	}
	return ""
}

// schedulerInput returns the CIB and the time to schedule for: from --file, --input or --transition, or else the current ones.
func (c *Call) schedulerInput(ctx context.Context) (inquiry.Case, error) {
	file, _ := c.Flags.GetString("file")
	if input, _ := c.Flags.GetString("input"); input != "" {
		if file != "" {
			return inquiry.Case{}, exit.Errorf(exit.Usage, "two files were given, %s and %s; specify only one", file, input)
		}
		file = input
	}
	number, _ := c.Flags.GetInt("transition")
	switch {
	case file != "" && number > 0:
		return inquiry.Case{}, exit.Errorf(exit.Usage, "both a file and a transition were given; specify only one")
	case file != "":
		doc, err := source.ReadFile(file)
		if err != nil {
			return inquiry.Case{}, exit.With(exit.NoInput, err)
		}
		own, err := inquiry.Saved(doc, c.Now())
		own.IsOwn = true
		return own, err
	case number > 0:
		return c.savedInput(ctx, number)
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return inquiry.Case{}, err
	}
	return inquiry.Unchanged(base.Root(), c.Now()), nil
}

// savedInput fetches the input of a transition from the local daemon. If several DC terms used the number, the newest wins.
func (c *Call) savedInput(ctx context.Context, number int) (inquiry.Case, error) {
	client, err := c.Source.Client()
	if err != nil {
		return inquiry.Case{}, err
	}
	if _, err := c.Source.ReadLocal(ctx); err != nil { // it shows whether the user is restricted
		return inquiry.Case{}, err
	}
	files, err := client.Inputs(ctx)
	if err != nil {
		return inquiry.Case{}, source.WithExitCode(err)
	}
	for _, f := range files {
		if strings.HasSuffix(f.Name, "-"+strconv.Itoa(number)) {
			doc, err := client.Input(ctx, f.Name)
			if err != nil {
				return inquiry.Case{}, source.WithExitCode(err)
			}
			saved, err := inquiry.Saved(doc, f.Time)
			saved.Input = f.Name
			return saved, err
		}
	}
	return inquiry.Case{}, exit.Errorf(exit.NoSuch, "this node has no saved input for transition %d; run the command on the node that was the DC at the time", number)
}
