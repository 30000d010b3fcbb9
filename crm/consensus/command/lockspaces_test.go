package command

import (
	"testing"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

func lockspacesEntry(version int, text string) Entry {
	e := OwnEntry(KindCIB, "a", time.Unix(1, 0))
	e.Change = SetLockspaces(version, text)
	return e
}

func TestLockspacesTakeOnlyTheNextVersion(t *testing.T) {
	c := cib.Empty()
	for _, step := range []struct {
		version    int
		text, want string
	}{{2, "early", ""}, {1, `{"a"}`, `{"a"}`}, {1, "rival", `{"a"}`}, {2, "b", "b"}, {2, "rival", "b"}, {3, "c", "c"}, {1, "late", "c"}, {2, "late", "c"}} {
		e, _, err := Live(c, lockspacesEntry(step.version, step.text), nil)
		next, reply := Apply(c, e)
		if got := Lockspaces(next); err != nil || got != step.want || (reply.Err() == nil) != (got == step.text) || next.Configuration() != c.Configuration() {
			t.Errorf("%v: %q, %v, %v", step, got, err, reply.Err())
		}
		c = next
	}
}

func TestPeopleCannotChangeLockspaces(t *testing.T) {
	old, _ := Apply(cib.Empty(), lockspacesEntry(1, "old"))
	now, _ := Apply(old, lockspacesEntry(2, "now"))
	patch := cib.Diff(now.Root(), old.Root().With("num_updates", now.Root().Get("num_updates")))
	patch.Source, patch.Target = nil, nil
	for _, tt := range []struct {
		op   Op
		want exit.Code
	}{
		{Op{Kind: cib.OpDelete, XPath: "//lockspaces"}, exit.Unsafe},
		{Op{Kind: cib.OpReplace, Section: "status", Data: "<status/>"}, exit.Unsafe},
		{Op{Kind: cib.OpPatch, Data: patch.XML().String()}, exit.OK},
		{Op{Kind: cib.OpErase}, exit.OK},
	} {
		e, _, err := Live(now, Entry{Kind: KindCIB, User: "root", Change: &Change{Ops: []Op{tt.op}}}, nil)
		if next, _ := Apply(now, e); exit.Of(err) != tt.want || err == nil && Lockspaces(next) != "now" {
			t.Errorf("%v: %v, and the record is %q", tt.op, err, Lockspaces(next))
		}
	}
}
