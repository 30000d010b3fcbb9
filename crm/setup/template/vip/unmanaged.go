package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/agents/support/check"
	"systole/crm/api/exit"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

// This file designs a site with service=none. The server is unmanaged: nothing here may start, stop or disable it.

// Follow is the variable follow. It says whether the check passes on any working server, or only on a primary.
type Follow string

const (
	AnyServer Follow = "any"
	Primary   Follow = "primary"
)

// primaryPages are the paths of Patroni's API that return 200 only on the leader. Checking one makes follow=primary the default.
// Do not add paths: defaults are not saved, so an existing site that checks the new path would change its behavior.
var primaryPages = []string{"/primary", "/master", "/leader", "/read-write", "/standby-leader"}

func isPrimaryCheck(text string) bool {
	spec, err := check.Parse(text)
	path, _, _ := strings.Cut(spec.Path, "?")
	return err == nil && spec.AsksTarget() && slices.Contains(primaryPages, path)
}

// FollowsPrimary reports whether the check passes on one machine by design.
func (v *Values) FollowsPrimary() bool { return v.Follow == Primary }

func (v *Values) unmanagedDesign() (template.Design, error) {
	unchecked := v.Checked() == template.NoCheck
	if v.FollowsPrimary() && (unchecked || v.Check == template.AutoCheck) {
		const missing = `follow=primary needs a check that passes only on the primary, such as check="/primary port=8008"`
		return template.Design{}, exit.With(exit.DataErr, errors.New(missing))
	}
	spec, err := check.ForAddress(v.FollowsPrimary()).Parse(string(v.Checked()))
	if err != nil {
		return template.Design{}, exit.With(exit.DataErr, err)
	}
	interval := fmt.Sprint(spec.Interval.Milliseconds(), "ms")
	timeout := fmt.Sprint(int(spec.Timeout.Seconds())+20, "s") // of the monitor operation, which must outlast the check
	d := template.Design{
		Configuration: texts.Render("foreign.crm", struct {
			*Values
			Interval, Timeout string
		}{v, interval, timeout}),
		SuccessMessage:         "The server answers at " + v.Address.String(),
		Caveat:                 "The cluster only moves the address. It starts and stops no server, and copies no data.",
		IsMisreadByOldReleases: true,
	}
	d.Programs = v.Claim.programs()
	d.ClientPorts = v.clientPorts()
	d.Pages = v.pagesQuestion()
	at := netip.AddrPortFrom(v.Address, v.Port)
	switch {
	case unchecked: // there is nothing to try
	case v.FollowsPrimary():
		d.Afterwards = v.Address.String() + " is on the primary, and will follow it.\n"
		d.Trials = []template.Trial{{Check: v.Check, At: at, Unmanaged: inspect.UnmanagedPrimary}}
	default:
		d.Trials = []template.Trial{{Check: v.Checked(), At: at, Unmanaged: inspect.UnmanagedServer}}
	}
	return d, nil
}
