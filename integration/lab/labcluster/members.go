package labcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"systole/integration/lab"
	"systole/integration/waittest"
)

// mostVoters is the default of "voters" in systole.conf.
const mostVoters = 5

// AwaitMembers waits until the node ask sees a DC and count nodes online, of which as many as possible are voters.
func (c *Cluster) AwaitMembers(ctx context.Context, ask *lab.Node, count int) error {
	ctx, cancel := c.Lab.Within(ctx, formWithin)
	defer cancel()
	var why error
	complete := func() bool {
		err := members(ctx, ask, count)
		if why == nil || ctx.Err() == nil { // a question that was cut off explains nothing
			why = err
		}
		return err == nil
	}
	if !waittest.Until(ctx, 200*time.Millisecond, complete) {
		return fmt.Errorf("%w: %w%s", context.Cause(ctx), why, c.lastWords())
	}
	return nil
}

// members returns an error unless the node ask sees what AwaitMembers waits for.
func members(ctx context.Context, ask *lab.Node, count int) error {
	out, err := ask.Run(ctx, "crm", "cluster", "status", "--output", "json")
	if err != nil {
		return err
	}
	var status struct {
		DC    string
		Nodes []struct {
			Name                     string
			Online, Voter, Auxiliary bool
		}
	}
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return fmt.Errorf("crm cluster status: %w in %q", err, out)
	}
	var up, voters, auxiliaries int
	for _, n := range status.Nodes {
		if n.Online {
			up++
			if n.Voter {
				voters++
			} else if n.Auxiliary {
				auxiliaries++
			}
		}
	}
	if strings.TrimSpace(status.DC) == "" || up < count || voters < min(count-auxiliaries, mostVoters) {
		return fmt.Errorf("want a DC and %d members, but %s sees %+v", count, ask.Name, status)
	}
	return nil
}

// lastWords returns a line for each node: whether it is on, and the end of its daemon's log.
func (c *Cluster) lastWords() (lines string) {
	for _, n := range c.Nodes {
		power, log := "off", strings.TrimSpace(n.Log(logName))
		if n.Running() {
			power = "on"
		}
		lines += fmt.Sprintf("\n%s is %s: %.300s", n.Name, power, log[strings.LastIndex(log, "\n")+1:])
	}
	return lines
}
