package template

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/control/risk"
	"systole/crm/service/fencesetup"
	"systole/resources"
)

// This file has the variables that say what happens after a crash. A template configures BMCs and watchdogs by itself, and leaves
// the other devices to crm cluster fencing setup.

const afterCrash = "after-crash"

var (
	afterCrashVariable = Variable{
		Name: afterCrash, Meaning: "what should happen when the active machine crashes", Default: "wait", kind: oneOf("wait", "fence", "takeover"),
		found: "detected: the cluster's fence devices, witness or options", find: findAfterCrash,
		Prices: []string{
			"wait      the site stays down until you confirm that the machine is off; the data is safe if it really is",
			"fence     the other machine resets it and takes over; needs a BMC, a hypervisor, a shared disk or a witness",
			"takeover  the other machine takes over after takeover-deadline; a split network or a frozen machine can lose data",
		},
	}
	deadlineVariable = Variable{
		Name: "takeover-deadline", Meaning: "how long a machine may be silent before the other takes over", Default: "30s",
		kind: kind{"a time", parseDeadline}, find: findDeadline, when: "after_crash=takeover",
	}
)

// shortestDeadline leaves an isolated machine a few seconds for its stops, after the default ride-out.
const shortestDeadline = 10 * time.Second

func parseDeadline(s string) (value, error) {
	d, err := resources.ParseTime(s)
	if err != nil || d < shortestDeadline {
		return value{}, fmt.Errorf("%q is not a time of at least %v, such as 30s", s, shortestDeadline)
	}
	return value{text: fmt.Sprintf("%ds", d/time.Second)}, nil
}

// fencingKind has the part by, which is "setup" for the devices of crm cluster fencing setup.
func fencingKind() kind {
	own := []string{"watchdog", "configured", "none"}
	words := oneOf(append(fencesetup.Names(), own...)...)
	return kind{words.what, func(s string) (value, error) {
		v, err := words.parse(s)
		if s == "witness" {
			v.text = "watchdog"
		}
		v.parts = map[string]string{"by": "setup"}
		if v.text == "ipmi" || slices.Contains(own, v.text) {
			v.parts["by"] = "template"
		}
		return v, err
	}}
}

var fenceSettings = matching("a list of NAME=VALUE, or none", `^(none|\w[\w.-]*=[\w.@:/,+-]+( \w[\w.-]*=[\w.@:/,+-]+)*)$`, `"ip=pve1 username=fence@pve"`)

// fenceOptions are printed and saved, so they must not include a password.
var fenceOptions = kind{fenceSettings.what, func(s string) (value, error) {
	for setting := range strings.FieldsSeq(s) {
		if name, text, _ := strings.Cut(setting, "="); fencesetup.IsSecret(name, text) {
			return value{}, errors.New("a password cannot be given here; type it at the prompt, or use --password-file")
		}
	}
	return fenceSettings.parse(s)
}}

// findAfterCrash also keeps the choice of an earlier site, because it holds for the whole cluster.
func findAfterCrash(c Cluster, _ values) string {
	_, waived := c.Options.Lookup(risk.Waiver)
	switch {
	case c.Devices || c.Voters >= 3:
		return "fence"
	case c.takesOverEverything():
		return "takeover"
	case waived && c.Runs:
		return "wait"
	}
	return ""
}

func (c Cluster) takesOverEverything() bool {
	return c.Options.Text("two-node-takeover") == "everything"
}

func findDeadline(c Cluster, _ values) string {
	deadline, _ := c.Options.Lookup("takeover-deadline")
	return deadline
}

func findFencing(c Cluster, v values) string {
	switch addressesOnly := v["runs"] == "both" || v["servers"] != ""; {
	case v["after_crash"] == "wait", v["after_crash"] == "takeover":
		return "none"
	case v["bmc"] != "":
		return "ipmi"
	case c.Devices:
		return "configured"
	case c.Voters < 3:
		return ""
	case addressesOnly:
		return "none" // an address falls silent with its lease, long before a watchdog would act
	}
	return "watchdog"
}

// implyAfterCrash adds the answer that follows from the others.
func (t *Template) implyAfterCrash(answers map[string]string) {
	switch _, given := answers[afterCrash]; {
	case given || !t.stores():
	case answers["takeover-deadline"] != "":
		answers[afterCrash] = "takeover"
	case answers["fencing"] == "none":
		answers[afterCrash] = "wait"
	case answers["fencing"] != "", answers["bmc"] != "":
		answers[afterCrash] = "fence"
	}
}

func (v values) checkAfterCrash() error {
	switch choice, fences := v["after_crash"], v["fencing"] != "none"; {
	case choice == "fence" && !fences:
		return errors.New("after-crash=fence needs a way to fence; set fencing= to one of " + strings.Join(fencesetup.Names(), ", "))
	case choice != "" && choice != "fence" && fences:
		return fmt.Errorf("after-crash=%s contradicts fencing=%s; leave one of them out", choice, v["fencing"])
	}
	return nil
}

// FencingSetup returns the arguments of crm cluster fencing setup, if that must run before the site is loaded.
func (s Site) FencingSetup(c Cluster) []string {
	if s.values["fencing_by"] != "setup" || s.template.Loaded(c) {
		return nil
	}
	if saved := s.template.latest(c); c.Devices && saved["fencing"] == s.values["fencing"] && saved["fence-options"] == s.values["fence_options"] {
		return nil // a machine saves its answers only after the setup
	}
	if s.values["fence_options"] == "none" {
		return []string{s.values["fencing"]}
	}
	return strings.Fields(s.values["fencing"] + " " + s.values["fence_options"])
}
