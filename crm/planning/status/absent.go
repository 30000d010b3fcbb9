package status

import (
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
)

// This file is a fast path. In a large cluster, nearly all history entries say only that a probe found the resource not running.
// Such an entry is recognized without parsing its operations, because it needs nothing but a mark that the state is known.

// absent returns the configured resource if its history e holds only a probe with "not running". Otherwise it returns NoRes.
func (h *historyReader) absent(e *cib.Element) ResID {
	ops := e.Children()
	onlyProbe := len(ops) == 1 && h.result.Equal(ops[0], "monitor", "0", "7", "0") // interval 0, exit code "not running", status "done"
	if !onlyProbe || ops[0].ID() == "" || strings.HasSuffix(ops[0].ID(), "_last_failure_0") {
		return NoRes
	}
	r, known := h.names.resources[e.ID()]
	if !known || h.Resources[r].Orphan || h.Whole(r) != r { // orphans and anonymous clone instances need the full replay
		return NoRes
	}
	if c := h.Resources[r].Config; c.Kind != model.Primitive || !h.agent.Equal(e, c.Class, c.Provider, c.Type, "") {
		return NoRes
	}
	return r
}
