package verify

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/control/fencing"
	"systole/crm/planning/status"
	"systole/resources"
)

// MetadataOf returns the description of an agent.
type MetadataOf func(context.Context, resources.AgentID) (*resources.Metadata, error)

// Timeouts warns of operations that get less time than their agent advises, once for each primitive. The times are those
// that the scheduler would give, so defaults, rules, templates and references count. [Check] includes these findings.
func Timeouts(ctx context.Context, root *cib.Element, metadata MetadataOf) (found []Finding) {
	s := status.Unpack(root.WithChildren(slices.Collect(root.Each("configuration"))...), time.Now())
	ev, seen := s.Evaluator(), map[string]bool{}
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Kind != model.Primitive || r.Internal || seen[r.BaseID] {
			continue
		}
		seen[r.BaseID] = true
		id := resources.AgentID{Class: resources.Class(r.Config.Class), Provider: r.Config.Provider, Type: r.Config.Type}
		m, err := metadata(ctx, id)
		switch {
		case err != nil && id.Class == resources.ClassSystemd: // the unit may be installed on other nodes only
			m = &resources.Metadata{Actions: resources.UnitActions}
		case err != nil:
			continue // Check reports it
		}
		limits := operationLimits(ev, r, m)
		if r.FenceDevice {
			limits = append(limits, fenceLimits(ev.Params(r.Index, status.NoNode), s.Options.Span("stonith-timeout"), m)...)
		}
		var actual, recommended []string
		for _, l := range limits {
			if l.tooShort() {
				actual = append(actual, fmt.Sprintf("%s %gs", l.action, l.actual.Seconds()))
				recommended = append(recommended, l.setting+l.advised)
			}
		}
		if actual != nil {
			found = append(found, Finding{Severity: cib.Warning, Object: r.BaseID, Agent: true, Msg: fmt.Sprintf(
				"some timeouts are shorter than the agent recommends (your values: %s); use these settings: %s", strings.Join(actual, ", "), strings.Join(recommended, " "))})
		}
	}
	return found
}

// actionTimeout is the configured and the recommended timeout of one action.
type actionTimeout struct {
	action  string
	actual  time.Duration
	advised string // as the agent writes it; "" if it gives no advice
	setting string // the crm syntax that sets the timeout, without the value, such as "op start timeout="
}

func (l actionTimeout) tooShort() bool {
	want, _ := effective.Millis(l.advised)
	return l.actual < time.Duration(want)*time.Millisecond
}

// ShortOfTime names the operations of a primitive about which [Timeouts] warns, whether or not they are configured.
func ShortOfTime(conf *cib.Element, id string, m *resources.Metadata, now time.Time) (actions []string) {
	s := status.Unpack(cib.New("cib").Append(conf), now)
	i := slices.IndexFunc(s.Resources, func(r status.Resource) bool { return r.BaseID == id })
	if i < 0 {
		return nil
	}
	for _, l := range operationLimits(s.Evaluator(), &s.Resources[i], m) {
		switch {
		case !l.tooShort():
		case l.action == "probe":
			actions = append(actions, "monitor")
		default:
			actions = append(actions, l.action)
		}
	}
	return actions
}

// operationLimits returns the timeouts of the operations that the cluster always runs for a primitive, and of the
// configured ones.
func operationLimits(ev *status.Evaluator, r *status.Resource, m *resources.Metadata) (limits []actionTimeout) {
	type key struct {
		action string
		millis int64
	}
	var keys []key
	addIf := func(condition bool, actions ...string) {
		for _, a := range actions {
			if condition {
				keys = append(keys, key{a, 0})
			}
		}
	}
	addIf(true, "start", "stop")
	addIf(r.Promotable, "promote", "demote")
	addIf(r.Notify && r.Instance != "", "notify")
	addIf(r.AllowMigrate, "migrate_to", "migrate_from")
	for _, op := range r.Config.Ops {
		millis, _ := effective.Millis(op.Interval)
		if k := (key{op.Name, millis}); !slices.Contains(keys, k) && effective.FindOp(r.Config, op.Name, uint32(millis), false) != nil {
			keys = append(keys, k)
		}
	}
	// The probe has the timeout of a recurring monitor, if there is one.
	addIf(!slices.ContainsFunc(keys, func(k key) bool { return k.action == "monitor" }), "monitor")

	for _, k := range keys {
		meta := ev.OpMeta(r.Index, k.action, uint32(k.millis), false)
		millis, _ := strconv.ParseInt(meta.Values["timeout"], 10, 64)
		role, level := meta.Values["role"], ev.OpParams(meta.Config, status.NoNode)["OCF_CHECK_LEVEL"]
		l := actionTimeout{k.action, time.Duration(millis) * time.Millisecond, Advised(m, k.action, role, level), "op " + k.action}
		switch {
		case k.millis > 0:
			l.setting += " interval=" + meta.Config.Interval
		case k.action == "monitor":
			l.action, l.setting = "probe", "op monitor interval=0"
		}
		if role != "" {
			l.setting += " role=" + role
		}
		l.setting += " timeout="
		limits = append(limits, l)
	}
	return limits
}

// fenceLimits returns the timeouts of a fence device's actions. They are set by parameters, not by operations.
func fenceLimits(params map[string]string, stonithTimeout time.Duration, m *resources.Metadata) (limits []actionTimeout) {
	d := fencing.Device{Params: params}
	for _, action := range []string{"reboot", "off", "on", "list", "status"} {
		limits = append(limits, actionTimeout{action, d.Timeout(action, stonithTimeout),
			Advised(m, d.Action(action), "", ""), "params pcmk_" + action + "_timeout="})
	}
	return limits
}

// Advised returns the timeout that an agent recommends for an action, role and OCF_CHECK_LEVEL, or "". If the agent lists the
// action several times, the entry with the deepest check within level wins, and then the best match of the role.
func Advised(m *resources.Metadata, action, role, level string) string {
	depth := func(text string) int { n, _ := strconv.Atoi(text); return n }
	promoted := func(text string) bool { return effective.ParseRole(text) == status.RolePromoted }
	fit := func(a resources.ActionSpec) []int { // the sort key of an entry; the greatest key wins
		byDepth, byRole := depth(a.Depth), 0
		if byDepth > depth(level) {
			byDepth = -byDepth
		}
		switch {
		case a.Role == "" && role == "":
			byRole = 3
		case a.Role == "":
			byRole = 1
		case promoted(a.Role) == promoted(role):
			byRole = 2
		}
		return []int{byDepth, byRole}
	}
	entries := slices.DeleteFunc(slices.Clone(m.Actions), func(a resources.ActionSpec) bool { return a.Name != action || a.Timeout == "" })
	if len(entries) == 0 {
		return ""
	}
	return slices.MaxFunc(entries, func(a, b resources.ActionSpec) int { return slices.Compare(fit(a), fit(b)) }).Timeout
}
