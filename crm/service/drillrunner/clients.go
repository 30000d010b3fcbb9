package drillrunner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/agents/support/client"
	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
)

// This file checks that clients are served after each move of a drill, by comparing the answers of the virtual IPs
// before and after it. A monitor cannot show that: it sees neither the firewall nor the network.

// Clients has nodes probe virtual IPs as a client would; standby.Checker implements it.
type Clients interface {
	AddressFindings(ctx context.Context, node, resource string) ([]readiness.Finding, error)
	PagePorts(ctx context.Context, f readiness.VirtualIP) ([]readiness.Port, error)
	Visit(ctx context.Context, node, resource string, questions []client.Question) ([]client.Answer, error)
}

// answerTimeout is how long a server may take to open its port after its start.
const answerTimeout = 30 * time.Second

// address is a virtual IP that is being moved, as it was on the node that it leaves.
type address struct {
	readiness.VirtualIP
	// pages are the HTTP and TLS answers from before the move. The answers after the move must not be worse.
	pages []client.Answer
	// portWarning is the standby check's warning about the new node's ports. The drill clears it if clients are served there.
	portWarning string
}

// nodeOf returns the node of the service that contains a primitive, or "" if the primitive is not among these services.
func nodeOf(services drill.Services, primitive string) string {
	for _, v := range services {
		if slices.Contains(v.Members, primitive) {
			return v.Node
		}
	}
	return ""
}

// recordBaseline records how the virtual IPs answer before they move. An answer that cannot be obtained is not compared later.
func (r *run) recordBaseline(ctx context.Context, to drill.Services) {
	r.addresses = nil
	_, isFarm := catalog.FarmOf(r.status())
	for _, f := range readiness.Read(r.CIB().Root(), time.Now()).VirtualIPs() {
		target := nodeOf(to, f.Resource)
		// Skip an address that does not move. The file share of a farm (a load-balanced site) is left to checkFarm.
		if target == "" || isFarm && f.Resource == catalog.Lamp.ID(catalog.ShareIP) {
			continue
		}
		a := address{VirtualIP: f, pages: r.pages(ctx, f)}
		portCheck := readiness.Key{Check: readiness.Ports, Resource: f.Resource}
		if found, _ := r.finding(ctx, f.Node, portCheck, target); found.Verdict == readiness.Faulty {
			a.portWarning = found.Detail
		}
		r.addresses = append(r.addresses, a)
	}
}

// pages returns the working front pages of an address.
func (r *run) pages(ctx context.Context, f readiness.VirtualIP) []client.Answer {
	ports, _ := r.Clients.PagePorts(ctx, f)
	var questions []client.Question
	for _, p := range ports {
		if !p.Forwarded {
			questions = append(questions, client.Question{Port: p.Number, HTTP: true})
		}
	}
	answers, _ := r.Clients.Visit(ctx, f.Node, f.Resource, questions)
	return slices.DeleteFunc(answers, func(a client.Answer) bool { return !a.Again().HTTP })
}

// finding has a node run a check now, and returns the finding; zero if it has no such check. An empty peer matches any.
func (r *run) finding(ctx context.Context, node string, key readiness.Key, peer string) (readiness.Finding, error) {
	all, err := r.Clients.AddressFindings(ctx, node, key.Resource)
	for _, f := range all {
		if f.Key == key && (peer == "" || f.Peer == peer) {
			return f, err
		}
	}
	return readiness.Finding{}, err
}

// checkServed checks services with their monitors, and then as their clients.
func (r *run) checkServed(ctx context.Context, services drill.Services) (detail string, _ error) {
	if err := r.checkMonitors(ctx, services); err != nil {
		return "", err
	}
	var parts []string
	for _, a := range r.addresses {
		node, evidence := nodeOf(services, a.Resource), ""
		err := r.retry(ctx, answerTimeout, func() (err error) {
			evidence, err = r.checkAddress(ctx, a, node)
			return err
		})
		if err != nil {
			return "", fmt.Errorf("with %s on %s: %w", a.Resource, node, err)
		}
		parts = append(parts, evidence)
	}
	farmEvidence, err := r.checkFarm(ctx, services)
	return strings.Join(append(parts, farmEvidence...), "; "), err
}

// checkAddress checks that a virtual IP is served on a node. It returns a phrase that says what answered, or why nothing was tested.
func (r *run) checkAddress(ctx context.Context, a address, node string) (evidence string, _ error) {
	f, err := r.finding(ctx, node, readiness.Key{Check: readiness.Reachable, Resource: a.Resource}, "")
	untested := a.Address.String() + " not tested: "
	switch {
	case err != nil:
		return "", err
	case a.SkipReason() != "":
		return untested + a.SkipReason(), nil
	case f.Verdict == readiness.NotChecked:
		return untested + f.Detail, nil
	case f.Verdict != readiness.Passed && f.Verdict != readiness.Noted:
		return "", errors.New(cmp.Or(f.Detail, "it could not be asked"))
	}
	if err := r.compare(ctx, node, a.VirtualIP, a.pages); err != nil {
		return "", err
	}
	for _, page := range a.pages {
		f.Detail += "; " + page.String()
	}
	if a.portWarning == "" {
		return f.Detail, nil
	}
	return f.Detail, r.write(ctx, func(root *cib.Element) (*cib.Element, error) {
		return drill.Clear(root, a.Resource, a.portWarning), nil
	})
}

// compare has a node repeat the requests that gave the answers in before. It returns an error if an answer has become worse.
func (r *run) compare(ctx context.Context, from string, f readiness.VirtualIP, before []client.Answer) error {
	var questions []client.Question
	for _, answer := range before {
		questions = append(questions, answer.Again())
	}
	answers, err := r.Clients.Visit(ctx, from, f.Resource, questions)
	for i, answer := range answers {
		if worse := answer.Regression(before[i], f.Node); worse != "" {
			return fmt.Errorf("%s port %d %s", f.Address, answer.Port, worse)
		}
	}
	return err
}

// retry repeats a check every second until it passes. After the timeout it returns the check's error.
func (r *run) retry(ctx context.Context, timeout time.Duration, check func() error) error {
	began := time.Now()
	return r.watch(ctx, time.Second, func(*status.Status) (bool, error) {
		err := check()
		if time.Since(began) > timeout {
			return true, err
		}
		return err == nil, nil
	})
}
