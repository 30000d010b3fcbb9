package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/sizelimit"
	"systole/crm/isotime"
)

// This file refuses configuration changes that are too large or unsafe, before the node proposes them.

// smallChange is the size in bytes up to which a change is not checked against the limits. It cannot exceed them, and
// checking takes longer the larger the configuration is.
const smallChange = 64 << 10

// tooLarge refuses a change with parameters that are too long for an agent, or a configuration that is too large for
// the nodes to read in time.
func tooLarge(before *cib.CIB, e command.Entry) error {
	size := 0
	for _, op := range e.Change.Ops {
		size += len(op.Data)
	}
	if size < smallChange {
		return nil
	}
	after, reply := command.Apply(before, e)
	if reply.Code != 0 {
		return nil // the commit will return this error
	}
	err := sizelimit.Check(before.Root(), after.Root())
	if _, long := command.Encode(e); err == nil && errors.Is(long, command.ErrTooLarge) {
		err = fmt.Errorf("%w (the change has %d bytes)", long, size)
	}
	if err != nil {
		return &api.Error{Code: api.CodeConfig, Message: err.Error()}
	}
	return nil
}

// watchdogTooShort refuses a change that sets stonith-watchdog-timeout to less than a node's watchdog needs. The DC would
// wait longer anyway, and nobody would know why.
func watchdogTooShort(before *cib.CIB, e command.Entry) error {
	const name = "stonith-watchdog-timeout"
	if !slices.ContainsFunc(e.Change.Ops, func(op command.Op) bool { return strings.Contains(op.Data, "watchdog-timeout") }) {
		return nil
	}
	c, _ := command.Apply(before, e)
	wait, err := isotime.ParseInterval(optionsOf(c).Text(name))
	if err != nil || wait <= 0 || optionsOf(c).Text(name) == optionsOf(before).Text(name) {
		return nil
	}
	for _, node := range command.NodeNames(c) {
		if own := command.RecordOf(c, node).Watchdog; wait < 2*own {
			return &api.Error{Code: api.CodeConfig, Message: fmt.Sprintf(
				"%s=%s is too short: the watchdog on %s requires at least %v. Increase the property's value, or set it to -1 to derive the timeout from the nodes' watchdogs", name, optionsOf(c).Text(name), node, 2*own)}
		}
	}
	return nil
}
