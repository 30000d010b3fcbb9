package node

import (
	"context"
	"errors"
	"fmt"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/consensus/command"
	"systole/crm/control/pair"
)

// This file handles configuration changes while a machine of a two-node cluster has lost its peer and cannot commit to the log.
// It accepts the few changes that concern only its own resources, and refuses the others with an explanation.

// waitsAlone reports whether the machine has no DC and does not hear its peer, as after a boot alone.
func waitsAlone(r pair.Mode) bool { return r.Waits && r.Scope == nil && r.Report.Facts.PeerMissing() }

// proposeApart makes a change that the machine can take by itself, and refuses any other.
func (d *documents) proposeApart(ctx context.Context, e command.Entry, r pair.Mode) (api.ProposeReply, error) {
	live, _, err := command.Live(d.cib(), e, d.gateway.members())
	if err != nil {
		return api.ProposeReply{}, refusedApart(pair.ErrNeedsPeer, r)
	}
	reply, err := d.amend(ctx, live)
	if err != nil {
		return api.ProposeReply{}, refusedApart(err, r)
	}
	out := replyOf(proposeResult{Reply: reply})
	if reply.Code == exit.OK {
		out.Notice = fmt.Sprintf("the change is in effect on %s only; it will apply to the whole cluster when %s is back or is known to be off", d.name, r.Report.Peer)
	}
	return out, nil
}

// refusedApart returns the error for a refused change: the reason, the state of the pair, and the commands that still work.
func refusedApart(why error, r pair.Mode) error {
	text := r.Report.Sentence()
	if !errors.Is(why, pair.ErrNeedsPeer) {
		text = why.Error() + ". " + text
	}
	if r.Scope != nil {
		text += fmt.Sprintf(` Meanwhile, "crm resource stop", "start", "restart" and "cleanup" work for the resources on %s.`, r.Report.Node)
	}
	if r.Report.Facts.Fencing && r.Needed != "" {
		text += fmt.Sprintf(` To fence %s with a corrected address or password, run "stonith_admin --reboot %[1]s" `+
			`with "--option ip=ADDRESS" or "--secret-option password".`, r.Needed)
	}
	return &api.Error{Code: api.CodeQuorum, Message: text}
}

// refuseAttribute returns an error if a transient attribute must not be changed while the peer is lost.
func (a *attributes) refuseAttribute(u api.AttrUpdate) error {
	r := a.mode()
	if r.Scope == nil {
		return nil
	}
	value := ""
	if u.Value != nil {
		value = *u.Value
	}
	if err := pair.RefuseAttribute(u.Node, u.Name, value, pair.Read(optionsOf(a.cib())).Takeover); err != nil {
		return refusedApart(err, r)
	}
	return nil
}
