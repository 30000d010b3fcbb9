package kernel

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/genetlink"
	"github.com/mdlayher/netlink"

	"systole/agents/ipvs/table"
)

// batchSize is how many operations are sent at once. Each has at most 200 bytes, far below a socket's 208 kB.
const batchSize = 128

// ApplyAll applies operations in batches, which is much faster than Apply. Its error does not say which operation failed; to find
// out, read the table again and Apply the remaining ones singly.
func (h *Handle) ApplyAll(ops []table.Op) error {
	for batch := range slices.Chunk(ops, batchSize) {
		msgs := make([]genetlink.Message, len(batch))
		for i, op := range batch {
			var err error
			if msgs[i], err = encodeOp(op); err != nil {
				return fmt.Errorf("ipvs %s: %w", op, err)
			}
		}
		if err := h.command(msgs...); err != nil {
			return fmt.Errorf("ipvs: a batch of %d operations failed: %w", len(batch), err)
		}
	}
	return nil
}

// command sends commands, and waits until they are done. Instead of acknowledgements, it appends a query, which the
// kernel answers after all commands and their errors. An acknowledgement may never come: stopping a sync daemon before
// its thread has run ends with EINTR, for which netlink sends nothing (netlink_rcv_skb).
func (h *Handle) command(commands ...genetlink.Message) error {
	end, err := message(cmdGetInfo, nil)
	if err != nil {
		return err
	}
	var msgs []netlink.Message
	for _, m := range append(commands, end) {
		data, err := m.MarshalBinary()
		if err != nil {
			return err
		}
		msgs = append(msgs, netlink.Message{Header: netlink.Header{Type: netlink.HeaderType(h.family), Flags: netlink.Request}, Data: data})
	}
	if err := h.raw.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
		return err
	}
	sent, err := h.raw.SendMessages(msgs)
	if err != nil {
		return err
	}
	return h.reconnectOnTimeout(h.await(sent[len(sent)-1].Header.Sequence, len(sent)))
}

// await reads up to limit replies, until the one with the sequence number last, and returns the errors among them.
func (h *Handle) await(last uint32, limit int) error {
	var refused []error
	for range limit {
		msgs, err := h.raw.Receive()
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case err != nil:
			refused = append(refused, err)
		case slices.ContainsFunc(msgs, func(m netlink.Message) bool { return m.Header.Sequence == last }):
			return errors.Join(refused...)
		}
	}
	return errors.Join(append(refused, errors.New("the kernel did not answer"))...)
}

// message builds a command with the attributes that encode adds. encode may be nil.
func message(cmd uint8, encode func(*netlink.AttributeEncoder)) (genetlink.Message, error) {
	ae := netlink.NewAttributeEncoder()
	if encode != nil {
		encode(ae)
	}
	data, err := ae.Encode()
	return genetlink.Message{Header: genetlink.Header{Command: cmd, Version: familyVersion}, Data: data}, err
}

func encodeOp(op table.Op) (genetlink.Message, error) {
	key := func(ae *netlink.AttributeEncoder) { encodeKey(ae, op.Service.Key) }
	service := func(ae *netlink.AttributeEncoder) { encodeService(ae, op.Service) }
	server := func(ae *netlink.AttributeEncoder) {
		key(ae)
		encodeServer(ae, op.Server)
	}
	switch op.Verb {
	case table.AddService:
		return message(cmdNewService, service)
	case table.SetService:
		return message(cmdSetService, service)
	case table.DeleteService:
		return message(cmdDelService, key)
	case table.AddServer:
		return message(cmdNewDest, server)
	case table.SetServer:
		return message(cmdSetDest, server)
	case table.DeleteServer:
		return message(cmdDelDest, server)
	}
	panic(fmt.Sprintf("no such verb: %d", op.Verb))
}
