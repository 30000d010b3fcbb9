package script

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/nstest"
	"systole/resources"
)

// tracker runs the agent with the attributes of a node.
type tracker struct {
	*testing.T
	node   node
	params map[string]string
}

func (k tracker) after(action resources.Action, want string) {
	k.Helper()
	res := NewTracker(k.node.cfg).Execute(k.Context(), resources.Op{Resource: "t", Action: action, Interval: time.Hour, Params: k.params})
	if got := k.node.attributes["x"]; res.Code != resources.OK || got != want {
		k.Fatalf("%s: %+v, x=%q, want %q", action, res, got, want)
	}
}

// notices requires that the watch notices a change.
func (k tracker) notices(change func() error, want string) {
	k.Helper()
	noticed := make(chan bool, 1)
	go func() {
		noticed <- NewTracker(k.node.cfg).Watch(k.Context(), resources.Op{Resource: "t", Params: k.params})
	}()
	if err := change(); err != nil {
		k.Fatal(err)
	}
	select {
	case <-noticed:
	case <-time.After(10 * time.Second):
		k.Fatalf("the change to %s is not noticed", want)
	}
	k.after("monitor", want)
}

func TestTrackLink(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	k := tracker{t, newNode(t), map[string]string{"attribute": "x", "nic": "near0"}}
	k.after("start", "0")
	k.notices(func() error { nstest.NewWire(t); return nil }, "1")
	k.notices(func() error { return netlink.LinkDel(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "near0"}}) }, "0")
	k.after("stop", "")
}

func TestTrackFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "offset")
	k := tracker{t, newNode(t), map[string]string{"attribute": "x", "file": file, "factor": "-2", "content": "4"}}
	k.after("start", "-8")
	k.notices(func() error { return os.Remove(file) }, "0")
	for text, want := range map[string]string{" -7 apples\n": "14", "none": "0", "": "0", "0x10": "-32", "99999999999999999999": "-500000", "3": "-6"} {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		k.after("monitor", want)
		k.after("stop", "")
		k.after("start", want) // a file that exists is left alone
	}
	k.after("stop", "")
	k.params["overwrite"] = "true"
	k.after("start", "-8")
}

func TestTrackDelay(t *testing.T) {
	k := tracker{t, newNode(t), map[string]string{"attribute": "x", "initial": "0", "rise": "50ms"}}
	k.after("start", "0")
	k.notices(func() error { return nil }, "1")
	k.params = map[string]string{"attribute": "x", "value": "0"}
	k.after("reload-agent", "0")
	k.params["value"] = "1" // a monitor from before the reload
	k.after("monitor", "0")
}

// A number counts when it has stayed on its side for long enough, even if it has changed there.
func TestReading(t *testing.T) {
	var r reading
	for i, step := range []struct{ seen, want int }{{1, 0}, {1, 0}, {0, 0}, {1, 0}, {2, 0}, {3, 0}, {3, 3}, {5, 3}, {-1, 3}, {-1, -1}, {-2, -1}, {-2, -2}} {
		if r = r.after(step.seen, time.Duration(i), 3, 1); r.Published != step.want {
			t.Errorf("step %d: %+v, want %d", i, r, step.want)
		}
	}
}

func FuzzNumber(f *testing.F) {
	f.Add("-0x7fffffffff")
	file := filepath.Join(f.TempDir(), "number")
	f.Fuzz(func(t *testing.T, text string) {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := number(file); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	})
}
