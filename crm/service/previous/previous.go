// Package previous has what only the daemons of release 1.4.0 need during a rolling upgrade. When conf/release/OLDEST is raised,
// delete the package: the compiler then shows its callers, and DESIGN.md lists the forms of messages that can go with it.
package previous

import (
	"errors"
	"fmt"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// ErrUnknownRequest means that a node still runs release 1.4.0, which lacks a request.
var ErrUnknownRequest = errors.New("runs an older release of Systole")

// LacksRequest reports whether an error of crm/service/rpc means that the node does not know the request.
func LacksRequest(err error) bool {
	refusal, isRefusal := errors.AsType[*api.Error](err)
	return isRefusal && refusal.Code == api.CodeProtocol
}

// riskEdition is the number by which release 1.4.0 knows the table of crm/control/risk.
const riskEdition = 2

// MissingMarks returns the change that sets two marks in a node's state. Release 1.4.0 takes a node without them for
// one of 1.1.0, and would divide the resources by that release's table. The marks name one run of the node's daemon,
// its incarnation. The result is nil if the state has them already, or is not yet about that run.
func MissingMarks(c *cib.CIB, node string, incarnation uint64) *command.Node {
	record := command.RecordOf(c, node)
	if !record.Online || record.Incarnation != incarnation {
		return nil
	}
	marks := map[string]string{"risk-edition": fmt.Sprint(riskEdition, incarnation), "knows-auxiliaries": fmt.Sprint(incarnation)}
	for name, value := range marks {
		if record.Element().Get(name) != value {
			return &command.Node{Name: node, Set: marks}
		}
	}
	return nil
}
