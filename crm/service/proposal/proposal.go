// Package proposal translates a change of the CIB between its form in the API and its forms in the CIB and the log.
package proposal

import (
	"fmt"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// MaxOperations bounds the operations of a proposal: two for each resource of the largest configuration.
const MaxOperations = 2 * cib.MaxResources

// OperationOf converts an operation into the API's form.
func OperationOf(op cib.Op) api.CIBOperation {
	out := api.CIBOperation{Op: api.Op(op.Kind), Section: op.Section, XPath: op.XPath, AllowCreate: op.AllowCreate}
	if op.Kind == cib.OpDeleteAll {
		out.Op, out.All = api.OpDelete, true
	}
	if op.Data != nil {
		out.XML = string(op.Data.AppendCompact(nil))
	}
	return out
}

// Ops returns the operations in the form of the log.
func Ops(p api.Proposal) []command.Op {
	var ops []command.Op
	for _, o := range p.Operations {
		ops = append(ops, logOp(o))
	}
	return ops
}

// logOp converts the operation into the form of the log.
func logOp(o api.CIBOperation) command.Op {
	kind := cib.OpKind(o.Op)
	if o.All && o.Op == api.OpDelete {
		kind = cib.OpDeleteAll
	}
	return command.Op{Kind: kind, Section: o.Section, XPath: o.XPath, Data: o.XML, AllowCreate: o.AllowCreate}
}

// CheckSize returns an error if the proposal is too large for a change of the CIB with the root current. It builds nothing.
func CheckSize(p api.Proposal, current *cib.Element) error {
	if len(p.Operations) > MaxOperations {
		message := fmt.Sprintf("the change has %d operations, but the limit is %d: split it into smaller changes",
			len(p.Operations), MaxOperations)
		return &api.Error{Code: api.CodeConfig, Message: message}
	}
	documents := make([]string, len(p.Operations))
	for i, op := range p.Operations {
		documents[i] = op.XML
	}
	if err := cib.CheckRequest(current, documents...); err != nil {
		return &api.Error{Code: api.CodeConfig, Message: err.Error()}
	}
	return nil
}
