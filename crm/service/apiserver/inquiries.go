package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
	"systole/crm/service/acl"
	"systole/crm/service/inquiry"
)

// This file answers questions that need a plan, such as "what would this change do?" (package inquiry), for a user
// whom access lists restrict. A plan is right only if it is made from the whole CIB, which that user cannot read. So
// the daemon makes it, and removes from the answer what is hidden from the user.

// inquiryTimeout bounds the processor time that one request takes from the daemon.
const inquiryTimeout = 30 * time.Second

// inquirer returns the handler for [api.PathInquiry]. It answers one question at a time, on one processor.
func (l aclBackend) inquirer() func(context.Context, inquiry.Request) (any, error) {
	turn := make(chan struct{}, 1)
	return func(ctx context.Context, r inquiry.Request) (any, error) {
		ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
		defer cancel()
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
			return l.inquire(ctx, r)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (l aclBackend) inquire(ctx context.Context, r inquiry.Request) (any, error) {
	answer := inquiry.ByName[r.Name]
	if answer == nil {
		return nil, &api.Error{Code: api.CodeUsage, Message: "the daemon does not know this question; reload it after an upgrade"}
	}
	const localCopy = true
	_, _, s, err := l.read(ctx, localCopy)
	if err != nil {
		return nil, err
	}
	if s == nil { // the user is no longer restricted
		return nil, &api.Error{Code: api.CodeOld, Message: "your rights have just changed; repeat the command"}
	}
	c, err := l.caseOf(ctx, s, r)
	if err != nil {
		return nil, redactError(s, denied(err))
	}
	hidden := hiddenResources(s)
	if hidesSubject(hidden, r.Arguments) {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: "there is no such resource or node"}
	}
	out, err := answer(ctx, c, r.Arguments)
	if err != nil {
		return nil, redactError(s, denied(err))
	}
	plain, err := asPlainData(out)
	return masked(s, hidden, plain), err
}

// caseOf returns the whole CIB that a request is about. The user must have the right to make its change, because a plan for a rule
// of their choice could reveal a hidden value.
func (l aclBackend) caseOf(ctx context.Context, s *acl.Sight, r inquiry.Request) (inquiry.Case, error) {
	if r.Input != "" {
		return l.savedCase(ctx, r.Input)
	}
	c := inquiry.Case{Before: s.Whole(), After: s.Whole(), Now: time.Now()}
	if r.Patch == "" {
		return c, nil
	}
	patch, err := cib.Parse([]byte(r.Patch))
	if err != nil {
		return c, exit.With(exit.Usage, err)
	}
	shown, err := cib.FromRoot(s.Shown())
	if err != nil {
		return c, err
	}
	if shown, err = shown.Apply([]cib.Op{{Kind: cib.OpPatch, Data: patch}}, nil, cib.Stamp{}); err != nil {
		return c, err
	}
	c.After, err = s.Change(shown.Root())
	return c, err
}

func (l aclBackend) savedCase(ctx context.Context, name string) (inquiry.Case, error) {
	doc, err := l.Backend.Input(ctx, name)
	if err != nil {
		return inquiry.Case{}, err
	}
	return inquiry.Saved(doc, time.Now())
}

// hidesSubject reports whether a question names a resource or a node that is hidden. The answer would describe it in all but name.
func hidesSubject(hidden map[string]bool, arguments json.RawMessage) bool {
	var subject inquiry.Subject
	_ = json.Unmarshal(arguments, &subject) // other questions have no subject
	return hidden[status.BaseName(subject.Resource)] || hidden[subject.Node]
}

// asPlainData converts a value to the maps, slices and strings of its JSON.
func asPlainData(v any) (plain any, _ error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &plain)
	return plain, err
}

// masked drops the items of lists that are about a hidden resource, and redacts all other texts.
func masked(s *acl.Sight, hidden map[string]bool, data any) any {
	switch data := data.(type) {
	case string:
		return redactText(s, hidden, data)
	case []any:
		visible := slices.DeleteFunc(data, func(item any) bool { return hidden[status.BaseName(resourceIn(item))] })
		for i, item := range visible {
			visible[i] = masked(s, hidden, item)
		}
		return visible
	case map[string]any:
		for key, value := range data {
			data[key] = masked(s, hidden, value)
		}
		maps.DeleteFunc(data, func(key string, _ any) bool { return isHiddenNode(s, key) })
	}
	return data
}

// resourceIn returns the name that an item of a list is, or is about.
func resourceIn(item any) string {
	if object, isObject := item.(map[string]any); isObject {
		item = cmp.Or(object["resource"], object["failed"])
	}
	name, _ := item.(string)
	return name
}

func isHiddenNode(s *acl.Sight, name string) bool {
	isNamed := func(n *cib.Element) bool { return n.Get("uname") == name }
	return slices.ContainsFunc(s.Whole().Path("configuration", "nodes").Children(), isNamed) && !seesNode(s, name)
}
