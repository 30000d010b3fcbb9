package status

import (
	"strings"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/resources"
)

// OnFail is what an operation's failure leads to, ordered by severity.
type OnFail uint8

// The reactions to a failure.
const (
	OnFailIgnore OnFail = iota
	OnFailDemote
	OnFailRestart
	OnFailResetRemote
	OnFailRestartContainer
	OnFailBan
	OnFailBlock
	OnFailStop
	OnFailStandby
	OnFailFence
)

var onFailWords = map[string]OnFail{
	"ignore": OnFailIgnore, "demote": OnFailDemote, "restart": OnFailRestart, "restart-container": OnFailRestartContainer,
	"migrate": OnFailBan, "block": OnFailBlock, "stop": OnFailStop, "standby": OnFailStandby, "fence": OnFailFence,
}

// OpMeta is an operation's settings, and what its failure leads to.
type OpMeta struct {
	effective.Op
	OnFail OnFail
}

// OpMeta is [effective.View.Op] with the reaction to a failure.
func (ev *Evaluator) OpMeta(r ResID, task string, intervalMillis uint32, notify bool) *OpMeta {
	m := &OpMeta{Op: ev.Op(ev.s.Resources[r].Config, task, intervalMillis, notify)}
	m.OnFail = ev.onFail(r, m, task, intervalMillis)
	return m
}

// onFail returns the configured on-fail if it is valid for the operation, and otherwise the default. It deletes an invalid one
// from m.
func (ev *Evaluator) onFail(r ResID, m *OpMeta, task string, intervalMillis uint32) OnFail {
	rsc := &ev.s.Resources[r]
	action := resources.Action(task)
	isProbe := intervalMillis == 0 && action == resources.ActionMonitor
	connectedRemote := rsc.RemoteConnection && rsc.Container == NoRes && action != resources.ActionStart && !isProbe
	chosen, given := onFailWords[strings.ToLower(m.Values["on-fail"])]
	reactsByStopping := chosen == OnFailStandby || chosen == OnFailStop
	canDemote := action == resources.ActionPromote || intervalMillis > 0 && effective.ParseRole(m.Values["role"]) == RolePromoted
	noContainer := chosen == OnFailRestartContainer && rsc.Container == NoRes
	if action == resources.ActionStop && reactsByStopping || chosen == OnFailDemote && !canDemote || noContainer {
		given = false
		delete(m.Values, "on-fail")
	}
	switch {
	case connectedRemote && !rsc.Managed:
		return OnFailStop
	case given && chosen == OnFailFence && !ev.s.Options.Fencing:
		return OnFailStop
	case given:
		return chosen
	case connectedRemote:
		return OnFailResetRemote
	case rsc.Container != NoRes:
		return OnFailRestartContainer
	case action == resources.ActionStop && ev.s.Options.Fencing:
		return OnFailFence
	case action == resources.ActionStop:
		return OnFailBlock
	}
	return OnFailRestart
}

// OpParams returns the parameters of one configured operation on a node.
func (ev *Evaluator) OpParams(op *model.Op, node NodeID) map[string]string {
	return ev.View.OpParams(op, ev.on(node))
}
