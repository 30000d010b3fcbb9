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

// This file handles configuration changes while a machine of a two-node cluster has lost its peer. Raft cannot commit
// then. The machine manages its own resources (its scope) with a private copy of the configuration, if it has made one.
// It accepts the few changes that concern only those resources, and refuses the others with an explanation.

// waitsAlone reports whether the machine neither hears its peer nor manages any resources, as after a boot alone.
func waitsAlone(mode pair.Mode) bool {
	managesNothing := mode.Scope == nil
	// PeerMissing is true once the peer has had its time to boot, and is still absent.
	return mode.Waits && managesNothing && mode.Report.Facts.PeerMissing()
}

// proposeApart applies a change to the private copy if the machine may make it by itself, and refuses any other.
func (d *documents) proposeApart(ctx context.Context, entry command.Entry, mode pair.Mode) (api.ProposeReply, error) {
	// As with any change, Live keeps the entry from overwriting the status or deleting a member of the cluster.
	adapted, _, err := command.Live(d.cib(), entry, d.gateway.members())
	if err != nil {
		return api.ProposeReply{}, refusedApart(pair.ErrNeedsPeer, mode)
	}
	result, err := d.amend(ctx, adapted) // fails unless the change stays within the scope
	if err != nil {
		return api.ProposeReply{}, refusedApart(err, mode)
	}
	reply := replyOf(proposeResult{Reply: result})
	if result.Code == exit.OK {
		reply.Notice = fmt.Sprintf("the change is in effect on %s only; "+
			"it will apply to the whole cluster when %s is back or is known to be off", d.name, mode.Report.Peer)
	}
	return reply, nil
}

// refusedApart returns the error for a refused change: the reason, the state of the two machines, and the commands that
// still work.
func refusedApart(reason error, mode pair.Mode) error {
	text := mode.Report.Sentence()
	if !errors.Is(reason, pair.ErrNeedsPeer) { // that reason would add nothing to the state
		text = reason.Error() + ". " + text
	}
	if managesResources := mode.Scope != nil; managesResources {
		text += fmt.Sprintf(` Meanwhile, "crm resource stop", "start", "restart" and "cleanup" work `+
			`for the resources on %s.`, mode.Report.Node)
	}
	neededPeer := mode.Needed // the peer's name if raft cannot commit without it; otherwise ""
	if usesFencing := mode.Report.Facts.Fencing; usesFencing && neededPeer != "" {
		// A successful fencing would have ended the wait, so the user may be trying to correct the fence device.
		text += fmt.Sprintf(` To fence %s with a corrected address or password, run "stonith_admin --reboot %[1]s" `+
			`with "--option ip=ADDRESS" or "--secret-option password".`, neededPeer)
	}
	return &api.Error{Code: api.CodeQuorum, Message: text}
}

// refuseAttribute returns an error if a transient node attribute must not be changed while the peer is lost.
func (a *attributes) refuseAttribute(update api.AttrUpdate) error {
	mode := a.mode()
	if worksAlone := mode.Scope != nil; !worksAlone {
		return nil
	}
	value := "" // for a deletion
	if update.Value != nil {
		value = *update.Value
	}
	takeover := pair.Read(optionsOf(a.cib())).Takeover // the option two-node-takeover
	if err := pair.RefuseAttribute(update.Node, update.Name, value, takeover); err != nil {
		return refusedApart(err, mode)
	}
	return nil
}
