package tools

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/redact"
	"systole/crm/consensus/quorum"
	"systole/crm/readiness"
)

// This file implements the commands of stonith_admin that fence a node, or confirm that it is off.

// fence runs the fence devices for a node.
func (a *stonithCall) fence(p *program, client *api.Client, action, target string) error {
	correction, err := a.correction(p)
	if err != nil {
		return err
	}
	_, err = client.Fence(p.Ctx, api.FenceRequest{Target: target, Action: action, Reason: a.tag, Correction: correction,
		Timeout: api.FromDuration(a.timeout), Tolerance: api.FromDuration(a.tolerance), Delay: api.FromDuration(a.delay)})
	if err == nil && correction != nil {
		names := slices.Concat(slices.Sorted(maps.Keys(correction.Params)), slices.Sorted(maps.Keys(correction.Secrets)))
		fmt.Fprintf(p.Err, "Node %s was fenced, but the configuration still has the old value of %s: "+
			"correct it now with \"crm resource param\" or \"crm resource secret\".\n", target, strings.Join(names, ", "))
	}
	return source.WithExitCode(err)
}

// correction collects the parameters that override a fence device's configuration for this one fencing, or returns nil. A
// two-node cluster that waits for a lost peer cannot change its configuration, so this is the way to get past a wrong password.
func (a *stonithCall) correction(p *program) (*api.FenceCorrection, error) {
	if len(a.params) == 0 && a.secret == "" {
		if a.device != "" {
			return nil, exit.Errorf(exit.Usage, "--device names the device to correct, so it needs --option, --env-option or --secret-option")
		}
		return nil, nil
	}
	if a.secret == "" && a.device == "" && !p.src.PairWaits(p.Ctx) { // not an error: Pacemaker ignores these options here
		p.Ignore("--option and --env-option, because they correct a device only while a pair waits for its peer")
		return nil, nil
	}
	c := &api.FenceCorrection{Device: a.device, Params: map[string]string{}, Secrets: map[string]string{}}
	for name, value := range a.params {
		switch {
		case slices.Contains(a.fromEnv, name):
			c.Secrets[name] = value
		case redact.Named(name):
			return nil, exit.Errorf(exit.Usage, "other users can read the command line, so --option does not take %s: use --secret-option %[1]s", name)
		default:
			c.Params[name] = value
		}
	}
	if strings.Contains(a.secret, "=") {
		return nil, exit.Errorf(exit.Usage, "--secret-option takes only the name; type the value at the prompt, or pass it on standard input")
	}
	if a.secret != "" {
		value, err := p.readSecret(a.secret)
		if err != nil {
			return nil, err
		}
		c.Secrets[a.secret] = string(value)
	}
	return c, nil
}

// confirm sends the administrator's confirmation that a node is powered off.
func (a *stonithCall) confirm(p *program, client *api.Client, target string) error {
	var notes []string
	if doc, err := p.src.ReadLocal(p.Ctx); err == nil { // before the takeover changes it
		notes = readiness.Read(doc.Root(), p.now).TakeoverNotes(target)
	}
	switch err := client.ConfirmFence(p.Ctx, target); {
	case api.ExitCode(err) == api.CodeNoDC:
		return whereToConfirm(p, client, target, source.WithExitCode(err))
	case err != nil || a.quiet:
		return source.WithExitCode(err)
	}
	if f, ok := p.Err.(*os.File); ok && term.IsTerminal(int(f.Fd())) { // scripts expect no output
		fmt.Fprintf(f, "Node %s is now recorded as powered off.\n", target)
	}
	for _, note := range notes {
		fmt.Fprintln(p.Err, note)
	}
	if st, err := client.Status(p.Ctx); err == nil && st.Pair != nil && st.Pair.Peer == target {
		fmt.Fprintf(p.Err, "Connect %s to the network before you switch it on. If it cannot hear %s when it boots, it may start the services a second time.\n", target, st.Node)
	}
	return nil
}

// whereToConfirm adds to the error refusal on which node to run the command instead. While the two voting nodes of a two-node
// cluster are disconnected, a third node without a vote cannot forward the confirmation.
func whereToConfirm(p *program, client *api.Client, target string, refusal error) error {
	st, err := client.Status(p.Ctx)
	others := quorum.Voters(st.Voters()).Without(target)
	if err != nil || st.Pair != nil || !st.HasPair() || len(others) != 1 {
		return refusal
	}
	return fmt.Errorf("%w; this node has no vote, so run the command on %s", refusal, others[0])
}
