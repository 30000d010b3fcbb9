package transition

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"systole/resources"
)

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// SplitOpKey parses RESOURCE_TASK_INTERVALMS, such as "my_db_migrate_to_0". Resource names may contain underscores, and so do the
// tasks migrate_to, migrate_from, clear_failcount and those of notifications, such as pre_notify_start.
func SplitOpKey(key string) (resource, task string, interval time.Duration, ok bool) {
	i := strings.LastIndexByte(key, '_')
	if i <= 0 {
		return "", "", 0, false
	}
	ms, err := strconv.ParseUint(key[i+1:], 10, 32)
	if err != nil {
		return "", "", 0, false
	}
	interval = time.Duration(ms) * time.Millisecond
	rest := key[:i]
	j := strings.LastIndexByte(rest, '_')
	if j <= 0 || j == len(rest)-1 {
		return "", "", 0, false
	}
	resource, task = rest[:j], rest[j+1:]
	for _, prefix := range []string{"_migrate", "_clear", "_pre_notify", "_post_notify", "_confirmed-pre_notify", "_confirmed-post_notify"} {
		if !strings.HasSuffix(resource, prefix) || len(resource) == len(prefix) {
			continue
		}
		if prefix == "_migrate" && task != "to" && task != "from" || prefix == "_clear" && task != "failcount" {
			continue
		}
		return resource[:len(resource)-len(prefix)], prefix[1:] + "_" + task, interval, true
	}
	return resource, task, interval, true
}

// Key is a transition key, by which a result finds the action that asked for it:
// ACTION:TRANSITION:TARGET-RC:UUID (Pacemaker's transition-key).
type Key struct {
	Action     ActionID
	Transition int
	TargetRC   resources.Code // the return code that means "as expected"
	UUID       string         // identifies the term of office of the DC (designated controller) that made the graph
}

// String returns the form stored in lrm_rsc_op.
func (k Key) String() string {
	return fmt.Sprintf("%d:%d:%d:%s", k.Action, k.Transition, k.TargetRC, k.UUID)
}

// ParseKey reads a transition key; its error names what is wrong with it. The UUID may
// be anything without a colon, as old histories have arbitrary text there.
func ParseKey(s string) (Key, error) {
	action, rest, ok1 := strings.Cut(s, ":")
	transition, rest, ok2 := strings.Cut(rest, ":")
	target, uuid, ok3 := strings.Cut(rest, ":")
	if !ok1 || !ok2 || !ok3 || strings.Contains(uuid, ":") {
		return Key{}, fmt.Errorf("transition key %q: expected ACTION:TRANSITION:TARGET-RC:UUID", s)
	}
	names := [...]string{"action", "transition", "target return code"}
	var numbers [len(names)]int
	for i, text := range [...]string{action, transition, target} {
		n, err := strconv.Atoi(text)
		if err != nil {
			return Key{}, fmt.Errorf("transition key %q: %s %q is not a number", s, names[i], text)
		}
		numbers[i] = n
	}
	return Key{Action: ActionID(numbers[0]), Transition: numbers[1], TargetRC: resources.Code(numbers[2]), UUID: uuid}, nil
}

// Magic is a transition key with the action's result: OP-STATUS:RC;KEY (Pacemaker's transition-magic).
type Magic struct {
	Status resources.Status
	RC     resources.Code
	Key    Key
}

// String returns the form stored in lrm_rsc_op.
func (m Magic) String() string { return fmt.Sprintf("%d:%d;%s", m.Status, m.RC, m.Key) }
