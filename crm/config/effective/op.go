package effective

import (
	"strconv"
	"strings"
	"time"

	"systole/crm/config/isotime"
	"systole/crm/config/model"
	"systole/crm/config/rules"
	"systole/resources"
)

// Op is an operation with its settings.
type Op struct {
	// Config is the op element used, nil when the operation is not configured.
	Config *model.Op
	// Values are the meta attributes, as the transition graph carries them: interval, timeout and start-delay are in
	// milliseconds.
	Values map[string]string

	timeoutIsSet bool // false if the timeout is the built-in default
}

// Op returns the settings of operation task (such as "start") of resource c. If notify is set and the task is not configured, the
// settings of the "notify" operation apply.
func (v *View) Op(c *model.Resource, task string, intervalMillis uint32, notify bool) Op {
	op := Op{Config: FindOp(c, task, intervalMillis, true)}
	if op.Config == nil && notify {
		op.Config = FindOp(c, string(resources.ActionNotify), 0, true)
	}
	op.Values, op.timeoutIsSet = v.opValues(c, op.Config, task, intervalMillis)
	if task == string(resources.ActionDemote) && op.Values["on-fail"] == "" {
		if text := promotedMonitorOnFail(c); text != "" {
			op.Values["on-fail"] = text
		}
	}
	return op
}

// Timeout returns how long the operation may run.
func (op Op) Timeout() time.Duration {
	return time.Duration(Number(op.Values["timeout"])) * time.Millisecond
}

// defaultMaxStartTime is enough for the crash recovery of a large database.
const defaultMaxStartTime = time.Hour

// stockUnitTimeout is the start timeout that the vip template and pcs write for every systemd unit, to outlast systemd's own 90
// s. Since the user did not choose it, MaxStartTime treats it as not set.
const stockUnitTimeout = 100 * time.Second

// MaxStartTime returns how long the start of a primitive may take while it shows progress; 0 if its timeout is the limit.
func (v *View) MaxStartTime(r Resource) time.Duration {
	if text := v.Meta(r)["max-start-time"]; text != "" {
		limit, _ := isotime.ParseInterval(text) // validation has warned
		return limit
	}
	// There is no extra time if the user chose a timeout, or in a promotable clone, where a promotion may wait for this start.
	clone, _ := v.Cloned(r)
	start := v.Op(r.Resource, string(resources.ActionStart), 0, false)
	isStock := r.Agent().Class == resources.ClassSystemd && start.Timeout() == stockUnitTimeout
	if clone.Promotable || start.timeoutIsSet && !isStock {
		return 0
	}
	return defaultMaxStartTime
}

// OpParams returns the parameters that one configured operation has beside those of its resource, on a node. op may be nil.
func (v *View) OpParams(op *model.Op, on Attributes) map[string]string {
	if op == nil {
		return map[string]string{}
	}
	return v.values(model.Sets(op.Source, "instance_attributes"), on)
}

// defaultTimeout applies to an operation without a timeout. It is in milliseconds.
const defaultTimeout = 20_000

// FindOp returns the configured operation with the name and interval, or nil. It skips disabled ones unless disabled is set.
func FindOp(c *model.Resource, name string, intervalMillis uint32, disabled bool) *model.Op {
	for i := range c.Ops {
		op := &c.Ops[i]
		if op.Name == name && intervalOf(op) == intervalMillis && (disabled || enabled(op)) {
			return op
		}
	}
	return nil
}

// Monitored reports whether a primitive has a recurring monitor that is enabled.
func Monitored(c *model.Resource) bool { return mostFrequentMonitor(c) != nil }

func intervalOf(op *model.Op) uint32 {
	ms, _ := Millis(op.Interval)
	return uint32(ms)
}

func enabled(op *model.Op) bool { return TruthOr(op.Source.Get("enabled"), true) }

// isRecurringMonitor reports whether op is an enabled monitor with an interval.
func isRecurringMonitor(op *model.Op) bool {
	return op.Name == string(resources.ActionMonitor) && intervalOf(op) > 0 && enabled(op)
}

// opValues merges an operation's settings. By precedence: the <op>'s attributes, its meta_attributes, then op_defaults.
func (v *View) opValues(c *model.Resource, op *model.Op, task string, intervalMillis uint32) (values map[string]string, timeoutIsSet bool) {
	values = map[string]string{}
	facts := rules.Facts{
		Now: v.Now, Agent: &rules.Agent{Class: c.Class, Provider: c.Provider, Type: c.Type},
		Op: &rules.Op{Name: task, Interval: time.Duration(intervalMillis) * time.Millisecond},
	}
	isProbe := task == string(resources.ActionMonitor) && intervalMillis == 0 // a one-time monitor
	if op != nil {
		for _, a := range op.Source.Attrs() {
			values[a.Name] = a.Value
		}
		delete(values, "id")
		v.Collect(values, model.Sets(op.Source, "meta_attributes"), facts)
	} else if monitor := mostFrequentMonitor(c); isProbe && monitor != nil {
		if timeout := monitor.Source.Get("timeout"); timeout != "" {
			values["timeout"] = timeout
		}
	}
	v.Collect(values, v.Config.OpDefaults, facts)

	isStart := task == string(resources.ActionStart) && intervalMillis == 0
	if c.Class == "stonith" && (isStart || isProbe) {
		if timeout := v.values(c.Params, nil)["pcmk_monitor_timeout"]; timeout != "" {
			values["timeout"] = timeout
		}
	}
	timeout, _ := Millis(values["timeout"])
	timeoutIsSet = timeout > 0
	if !timeoutIsSet {
		timeout = defaultTimeout
	}
	values["timeout"] = strconv.FormatInt(timeout, 10)
	delete(values, "interval")
	if intervalMillis > 0 {
		values["interval"] = strconv.FormatUint(uint64(intervalMillis), 10)
	}
	v.startDelay(values, int64(intervalMillis))
	return values, timeoutIsSet
}

// mostFrequentMonitor returns the enabled monitor with the shortest interval, or nil. An unconfigured probe uses its timeout.
func mostFrequentMonitor(c *model.Resource) (found *model.Op) {
	for i := range c.Ops {
		op := &c.Ops[i]
		if isRecurringMonitor(op) && (found == nil || intervalOf(op) < intervalOf(found)) {
			found = op
		}
	}
	return found
}

// startDelay converts values["start-delay"] to milliseconds. If only interval-origin is set, it computes the delay that aligns
// the operation with that origin: with origin 02:00 and interval 24h, the time until it is next 02:00.
func (v *View) startDelay(values map[string]string, interval int64) {
	if text, set := values["start-delay"]; set {
		delay, _ := Millis(text)
		values["start-delay"] = strconv.FormatInt(delay, 10)
		return
	}
	origin, err := isotime.Parse(values["interval-origin"], v.Now)
	if err != nil || interval == 0 {
		return
	}
	past := v.Now.Truncate(time.Second).Sub(origin).Milliseconds() % interval
	values["start-delay"] = strconv.FormatInt((interval-past)%interval, 10)
}

// promotedMonitorOnFail returns the default on-fail of a demote: that of the last enabled monitor for role Promoted
// which sets one other than "demote".
func promotedMonitorOnFail(c *model.Resource) (text string) {
	for i := range c.Ops {
		op := &c.Ops[i]
		monitorsPromoted := isRecurringMonitor(op) && ParseRole(op.Source.Get("role")) == RolePromoted
		if onFail := op.Source.Get("on-fail"); monitorsPromoted && onFail != "" && !strings.EqualFold(onFail, "demote") {
			text = onFail
		}
	}
	return text
}
