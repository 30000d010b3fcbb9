package node

import (
	"context"
	"errors"

	"systole/crm/control/pair"
)

// noWire is the default for Config.Wire, for a node that cannot probe its networks with ARP and ping. No probe gets an
// answer, and nothing is sent.
type noWire struct{}

func (noWire) Responders(context.Context, map[string]string, bool) ([]pair.Responder, error) {
	return nil, errors.ErrUnsupported
}
func (noWire) MACs() []string                                { return nil }
func (noWire) SetProxies(map[string][]string)                {}
func (noWire) SetSilences(map[string]pair.Silence)           {}
func (noWire) AwaitLinkLoss(ctx context.Context, _ []string) { <-ctx.Done() }
func (noWire) Has(string) bool                               { return false }
func (noWire) Announce(map[string]string)                    {}
func (noWire) Ping(context.Context, string) bool             { return false }
func (noWire) Resolve(context.Context, pair.Neighbour) bool  { return false }

func (noWire) Cabling(string) pair.Cabling    { return pair.Cabling{} }
func (noWire) Broadcast(string, []byte) error { return errors.ErrUnsupported }
func (noWire) Listen(ctx context.Context, _ func(string, []byte)) error {
	<-ctx.Done()
	return nil
}

// Attachment names a device, because a machine without any would count as unplugged.
func (noWire) Attachment(map[string]string, []string) pair.Attachment {
	return pair.Attachment{Device: "unknown"}
}
