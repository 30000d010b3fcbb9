package sim

import (
	"context"
	"errors"
	"time"

	"systole/crm/control/pair"
)

// wire implements pairloop.Wire.
type wire struct{ m *machine }

// askTime is how long a question to the network takes.
const askTime = 30 * time.Millisecond

func (x wire) Responders(ctx context.Context, params map[string]string, _ bool) (all []pair.Responder, err error) {
	if x.Attachment(params, nil).Down {
		return nil, errors.New("no carrier")
	}
	w := x.m.c.world
	w.mu.Lock()
	for _, m := range w.answering(thing{address, params[param[address]]}) {
		if m != x.m && x.m.passesFrames(w.deviceOf(params[param[address]])) {
			all = append(all, pair.Responder{MAC: m.name})
		}
	}
	w.mu.Unlock()
	wait(ctx, askTime)
	return all, ctx.Err()
}

func (x wire) MACs() []string { return []string{x.m.name} }

func (wire) SetProxies(map[string][]string) {}

func (wire) SetSilences(map[string]pair.Silence) {}

func (wire) AwaitLinkLoss(ctx context.Context, _ []string) { <-ctx.Done() }

func (wire) Announce(map[string]string) {}

func (wire) Has(string) bool { return false }

func (x wire) Ping(ctx context.Context, _ string) bool {
	w := x.m.c.world
	w.mu.Lock()
	offside := x.m.offside || x.m.noPings || w.dropsPings
	w.mu.Unlock()
	if offside {
		<-ctx.Done()
	}
	return wait(ctx, time.Millisecond)
}

func (x wire) Attachment(params map[string]string, hosts []string) pair.Attachment {
	w := x.m.c.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.deviceOf(params[param[address]]) == lanDevice {
		return pair.Attachment{Device: lanDevice, Down: x.m.noCarrier || x.m.lan.pulled}
	}
	if !w.noRouter {
		hosts = append([]string{"router"}, hosts...)
	}
	return pair.Attachment{Device: mainDevice, Down: x.m.noCarrier, Neighbours: hosts}
}

func (x wire) Resolve(ctx context.Context, _ pair.Neighbour) bool {
	w := x.m.c.world
	w.mu.Lock()
	offside := x.m.offside
	w.mu.Unlock()
	return !offside && wait(ctx, time.Millisecond)
}

func (wire) Cabling(device string) pair.Cabling { return pair.Cabling{Cable: device} }

func (x wire) Broadcast(device string, beacon []byte) error {
	w := x.m.c.world
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range x.m.c.names() {
		if m := w.machines[name]; m != x.m && x.m.passesFrames(device) && m.passesFrames(device) {
			select {
			case m.lan.frames <- frame{x.m.name, beacon}:
			default:
			}
		}
	}
	return nil
}

func (x wire) Listen(ctx context.Context, take func(mac string, beacon []byte)) error {
	frames := make(chan frame, 8)
	w := x.m.c.world
	w.mu.Lock()
	x.m.lan.frames = frames
	w.mu.Unlock()
	for x.m.awake(ctx) {
		select {
		case f := <-frames:
			take(f.from, f.payload)
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}
