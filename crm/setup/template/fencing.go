package template

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"systole/crm/control/risk"
	"systole/crm/service/fencesetup"
	"systole/crm/setup/template/form"
	"systole/resources"
)

// Fencing holds the user's answers (NAME=VALUE arguments of "crm template") that decide what happens after a crash. A template
// configures BMCs and watchdogs itself, and leaves other fence devices to the command "crm cluster fencing setup".
type Fencing struct {
	AfterCrash AfterCrash    // empty for a site without data
	Deadline   time.Duration // only with [TakeOver]

	Way     FenceMethod // the answer to fencing=, such as "ipmi"
	Options string      // for crm cluster fencing setup; may be empty

	// Only with [ByIPMI].
	BMC        form.Both[netip.Addr]
	BMCUser    string
	BMCOptions string

	Watchdog string // the device; only with [ByWatchdog]

	bmcGiven bool // bmc= is among the answers; findMethod needs this before BMC is set
}

// AfterCrash is what happens to a site with data when the active machine crashes.
type AfterCrash string

// With Wait, the standby waits for the administrator's confirmation. With Fence, it fences its peer and takes over. With
// TakeOver, it takes over without fencing after a deadline.
const (
	Wait     AfterCrash = "wait"
	Fence    AfterCrash = "fence"
	TakeOver AfterCrash = "takeover"
)

// FenceMethod is what the user gives as fencing=METHOD: a constant below, or a name that "crm cluster fencing setup" knows.
type FenceMethod string

// The fence methods that templates treat specially.
const (
	ByIPMI     FenceMethod = "ipmi"
	BySBD      FenceMethod = "sbd"
	ByWatchdog FenceMethod = "watchdog"
	Configured FenceMethod = "configured" // with the devices that the cluster has
	Unfenced   FenceMethod = "none"
)

func (f Fencing) Fences() bool { return f.Way != Unfenced }

// BySetup reports whether crm cluster fencing setup, and not the template, creates the fence device.
func (f Fencing) BySetup() bool {
	return !slices.Contains([]FenceMethod{"", ByIPMI, ByWatchdog, Configured, Unfenced}, f.Way)
}

// KeepDevices changes a site's answers for a new setup, in which the fence devices of the last one still exist.
func (f Fencing) KeepDevices(answers form.Answers) {
	if f.Way != ByIPMI && !f.BySetup() {
		return
	}
	answers[fencingVariable] = string(Configured)
	maps.DeleteFunc(answers, func(name, _ string) bool {
		return name == optionsVariable || strings.HasPrefix(name, bmcVariable)
	})
}

func (f Fencing) DeadlineText() string { return deadline.Format(f.Deadline) }

const (
	afterCrashVariable = "after-crash"
	deadlineVariable   = "takeover-deadline"
	fencingVariable    = "fencing"
	optionsVariable    = "fence-options"
	bmcVariable        = "bmc"
)

// CrashVariables returns the variables that only a site with data has. They precede [Pair.FencingVariables].
func (f *Fencing) CrashVariables(c Cluster) []form.Variable {
	return []form.Variable{{
		Name: afterCrashVariable, Value: form.Bind(&f.AfterCrash, form.OneOf(Wait, Fence, TakeOver)),
		Meaning: "what should happen when the active machine crashes",
		Tradeoffs: []string{
			"wait      the site stays down until you confirm that the machine is off; " +
				"the data is safe if it really is",
			"fence     the other machine resets it and takes over; " +
				"needs a BMC, a hypervisor, a shared disk or a witness",
			"takeover  the other machine takes over after takeover-deadline; " +
				"a split network or a frozen machine can lose data",
		},
		Default: string(Wait), Update: form.Changeable,
		Find:    func() string { return string(c.findAfterCrash()) },
		FoundBy: "detected: the cluster's fence devices, witness or options",
	}, {
		Name: deadlineVariable, Value: form.Bind(&f.Deadline, deadline),
		Meaning: "how long a machine may be silent before the other takes over",
		Default: "30s", Find: c.findDeadline, Update: form.Changeable,
		When: form.Condition{Text: "after-crash=takeover", Holds: func() bool { return f.AfterCrash == TakeOver }},
	}}
}

func (f *Fencing) variables(c Cluster, workload func() Workload) []form.Variable {
	asked := form.Offered
	if workload().Stores() {
		asked = form.Required // after-crash=fence rules out the default, none
	}
	with := func(method FenceMethod) form.Condition {
		return form.Condition{Text: "fencing=" + string(method), Holds: func() bool { return f.Way == method }}
	}
	return []form.Variable{{
		Name: fencingVariable, Value: form.Bind(&f.Way, fenceMethodKind()),
		Meaning: "how to fence an unresponsive machine: with a new fence device, with a witness and watchdogs, " +
			"with the cluster's existing fence devices, or not at all",
		Default: string(Unfenced), Asked: asked, DependsOn: afterCrashVariable, Update: form.Changeable,
		Find: func() string { return string(f.findMethod(c, workload())) },
	}, {
		Name: optionsVariable, Value: form.Bind(&f.Options, fenceOptions),
		Meaning: "the settings for crm cluster fencing setup, which asks for those that are missing",
		Default: "none", Asked: form.Never, DependsOn: fencingVariable,
		When: form.Condition{Text: "a new fence device other than ipmi", Holds: func() bool { return f.BySetup() }},
	}, {
		Name: bmcVariable, Value: form.Bind(&f.BMC, form.Two("addresses", form.Exclusive(form.Address))),
		Meaning: "the BMCs of the two machines",
		Default: "10.77.9.11,10.77.9.12", Asked: form.Required, When: with(ByIPMI), Update: form.Changeable,
	}, {
		Name: "bmc-user", Value: form.Bind(&f.BMCUser, form.User),
		Meaning: "the BMC user that is allowed to control the power",
		Default: "cluster", When: with(ByIPMI), Update: form.Changeable,
	}, {
		Name: "bmc-options", Value: form.Bind(&f.BMCOptions, bmcOptions),
		Meaning: "additional parameters for fence_ipmilan",
		Default: "lanplus=1", Asked: form.Never, When: with(ByIPMI), Update: form.Changeable,
	}, {
		Name: "watchdog", Value: form.Bind(&f.Watchdog, form.File),
		Meaning: "the watchdog device; if a machine does not have this device, the softdog kernel module is loaded",
		Default: "/dev/watchdog", Asked: form.Never, When: with(ByWatchdog),
	}}
}

// shortestDeadline is the minimum of takeover-deadline. An isolated machine first waits for the connection to come back (the
// ride-out period); with the default period, this leaves it a few seconds to stop its resources.
const shortestDeadline = 10 * time.Second

var deadline = form.Kind[time.Duration]{
	What: "a time",
	Parse: func(s string) (time.Duration, error) {
		d, err := resources.ParseTime(s)
		if err != nil || d < shortestDeadline {
			return 0, fmt.Errorf("%q is not a time of at least %v, such as 30s", s, shortestDeadline)
		}
		return d, nil
	},
	Format: func(d time.Duration) string { return fmt.Sprintf("%ds", d/time.Second) },
}

func fenceMethodKind() form.Kind[FenceMethod] {
	var methods []FenceMethod
	for _, name := range fencesetup.Names() {
		methods = append(methods, FenceMethod(name))
	}
	names := form.OneOf(append(methods, ByWatchdog, Configured, Unfenced)...)
	return form.Text(names.What, func(s string) (FenceMethod, error) {
		if s == "witness" {
			return ByWatchdog, nil
		}
		return names.Parse(s)
	})
}

var (
	bmcOptions = form.Matching[string]("a list of NAME=VALUE",
		`^[a-z_]+=[A-Za-z0-9._-]+( [a-z_]+=[A-Za-z0-9._-]+)*$`, `"lanplus=1 cipher=17"`)
	fenceSettings = form.Matching[string]("a list of NAME=VALUE, or none",
		`^\w[\w.-]*=[\w.@:/,+-]+( \w[\w.-]*=[\w.@:/,+-]+)*$`, `"ip=pve1 username=fence@pve"`)
	fenceOptions = form.ZeroAs("none", form.Text(fenceSettings.What, parseFenceOptions))
)

// parseFenceOptions refuses a password, because the options are printed and saved.
func parseFenceOptions(s string) (string, error) {
	for setting := range strings.FieldsSeq(s) {
		if name, text, _ := strings.Cut(setting, "="); fencesetup.IsSecret(name, text) {
			return "", errors.New("a password cannot be given here; type it at the prompt, or use --password-file")
		}
	}
	return fenceSettings.Parse(s)
}

// findAfterCrash detects after-crash, or returns "". An earlier site's choice is kept, because it is cluster-wide.
func (c Cluster) findAfterCrash() AfterCrash {
	_, waived := c.Options.Lookup(risk.Waiver)
	switch {
	case c.HasFenceDevices || c.Voters >= 3:
		return Fence
	case c.TakesOverEverything():
		return TakeOver
	case waived && c.HasResources:
		return Wait
	}
	return ""
}

func (c Cluster) findDeadline() string {
	deadline, _ := c.Options.Lookup("takeover-deadline")
	return deadline
}

// findMethod derives the answer to fencing= from the other answers and the cluster. It returns "" if it cannot.
func (f *Fencing) findMethod(c Cluster, workload Workload) FenceMethod {
	switch {
	case f.AfterCrash == Wait, f.AfterCrash == TakeOver:
		return Unfenced
	case f.bmcGiven:
		return ByIPMI
	case c.HasFenceDevices:
		return Configured
	case c.Voters < 3:
		return ""
	case workload.Stateless():
		return Unfenced // a cut-off machine drops the virtual IP long before a watchdog would reset it
	}
	return ByWatchdog
}

// implyAfterCrash adds after-crash to the answers if it is missing and the other fencing answers determine it.
func implyAfterCrash(answers form.Answers) {
	switch _, given := answers[afterCrashVariable]; {
	case given: // the owner's answer stays
	case answers[deadlineVariable] != "":
		answers[afterCrashVariable] = string(TakeOver)
	case answers[fencingVariable] == string(Unfenced):
		answers[afterCrashVariable] = string(Wait)
	case answers[fencingVariable] != "", answers[bmcVariable] != "":
		answers[afterCrashVariable] = string(Fence)
	}
}

func (f Fencing) check() error {
	switch {
	case f.AfterCrash == Fence && !f.Fences():
		methods := strings.Join(fencesetup.Names(), ", ")
		return errors.New("after-crash=fence needs a way to fence; set fencing= to one of " + methods)
	case f.AfterCrash != "" && f.AfterCrash != Fence && f.Fences():
		return fmt.Errorf("after-crash=%s contradicts fencing=%s; leave one of them out", f.AfterCrash, f.Way)
	}
	return nil
}

// FencingSetup returns the arguments for crm cluster fencing setup, or nil if that command need not run for the site.
func (s Site) FencingSetup(c Cluster) []string {
	f, saved := s.Fencing, s.Template.LatestAnswers(c)
	changesMethod := saved[fencingVariable] != string(f.Way)
	switch isLoaded := s.Template.Loaded(c); {
	case isLoaded && changesMethod && f.Way == ByWatchdog: // a running site must get the watchdogs in the right order
		return []string{"witness"}
	case !f.BySetup(), isLoaded && !changesMethod:
		return nil
	}
	// The values are stored only after the setup, so equal stored values show that the setup has already run.
	sameAnswers := !changesMethod && saved[optionsVariable] == fenceOptions.Format(f.Options)
	if c.HasFenceDevices && sameAnswers {
		return nil
	}
	return append([]string{string(f.Way)}, strings.Fields(f.Options)...)
}
