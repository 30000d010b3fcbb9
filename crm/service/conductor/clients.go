package conductor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/service/standby"
	"systole/crm/status"
	"systole/crm/view/readiness"
)

// This file has the node that does not run a service ask its virtual IP. A monitor sees neither the firewall nor the network.

// Clients asks virtual IPs from any node.
type Clients interface {
	Survey(ctx context.Context, f readiness.Front, from string) (standby.Baseline, error)
	Revisit(ctx context.Context, b standby.Baseline, from string) (standby.Regression, error)
}

// answersWithin is for a server that opens its port some time after its start. Clients wait meanwhile.
const answersWithin = 30 * time.Second

// address is a virtual IP of the current round.
type address struct {
	standby.Baseline
	// untested says why it has no answers.
	untested string
}

func nodeOf(services drill.Services, primitive string) string {
	for _, v := range services {
		if slices.Contains(v.Members, primitive) {
			return v.Node
		}
	}
	return ""
}

// survey notes how the addresses answer before they move.
func (r *run) survey(ctx context.Context, round drill.Round) {
	r.addresses = nil
	_, isFarm := catalog.FarmOf(r.status())
	for _, f := range readiness.Read(r.CIB().Root(), time.Now()).Fronts() {
		from := nodeOf(round.Away, f.Resource)
		if from == "" || isFarm && f.Resource == catalog.Lamp.ID(catalog.ShareIP) { // checkFarm asks that
			continue
		}
		b, err := r.Clients.Survey(ctx, f, from)
		a := address{Baseline: b}
		if err != nil {
			a.untested = err.Error()
		} else if len(b.Answers) == 0 {
			a.untested = "no TCP port answered " + from + " before the move"
		}
		r.addresses = append(r.addresses, a)
	}
}

// checkServed checks services with their monitors, and then from the nodes that they have left.
func (r *run) checkServed(ctx context.Context, services, left drill.Services) (detail string, _ error) {
	if err := r.check(ctx, services); err != nil {
		return "", err
	}
	var parts []string
	for _, a := range r.addresses {
		if a.untested != "" {
			parts = append(parts, fmt.Sprintf("%s not tested: %s", a.Address, a.untested))
			continue
		}
		from := nodeOf(left, a.Resource)
		if err := r.awaitAnswers(ctx, a.Baseline, from); err != nil {
			return "", fmt.Errorf("with %s on %s, asked from %s: %w", a.Resource, nodeOf(services, a.Resource), from, err)
		}
		for _, answer := range a.Answers {
			parts = append(parts, fmt.Sprintf("%s reaches %s %s", from, a.Address, answer))
		}
	}
	ofFarm, err := r.checkFarm(ctx, services)
	if err != nil {
		return "", err
	}
	return strings.Join(append(parts, ofFarm...), "; "), nil
}

func (r *run) awaitAnswers(ctx context.Context, open standby.Baseline, from string) error {
	began := time.Now()
	return r.watch(ctx, time.Second, func(*status.Status) (bool, error) {
		worse, err := r.Clients.Revisit(ctx, open, from)
		if worse.Text != "" {
			open, err = worse.Baseline, errors.New(worse.Text)
		}
		if time.Since(began) > answersWithin {
			return true, err
		}
		return err == nil, nil
	})
}
