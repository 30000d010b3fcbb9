package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"systole/crm/pair"
)

// wire implements partner.Wire.
type wire struct{ m *machine }

// askTime is how long a question to the network takes.
const askTime = 30 * time.Millisecond

func (x wire) Claimed(ctx context.Context, params map[string]string) (bool, error) {
	if x.Attachment(params, nil).Down {
		return false, errors.New("no carrier")
	}
	w := x.m.c.world
	w.mu.Lock()
	claimed := !x.m.offside && slices.ContainsFunc(w.answering(thing{address, params[param[address]]}), func(m *machine) bool { return m != x.m })
	w.mu.Unlock()
	wait(ctx, askTime)
	return claimed, ctx.Err()
}

func (wire) Announce(map[string]string) {}

func (wire) Has(string) bool { return false }

func (x wire) Ping(ctx context.Context, _ string) bool {
	w := x.m.c.world
	w.mu.Lock()
	offside := x.m.offside || w.dropsPings
	w.mu.Unlock()
	if offside {
		<-ctx.Done()
	}
	return wait(ctx, time.Millisecond)
}

func (x wire) Attachment(_ map[string]string, hosts []string) pair.Attachment {
	w := x.m.c.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.noRouter {
		hosts = append([]string{"router"}, hosts...)
	}
	return pair.Attachment{Device: "eth0", Down: x.m.noCarrier, Neighbours: hosts}
}

func (x wire) Resolve(ctx context.Context, _ pair.Neighbour) bool {
	w := x.m.c.world
	w.mu.Lock()
	offside := x.m.offside
	w.mu.Unlock()
	return !offside && wait(ctx, time.Millisecond)
}
