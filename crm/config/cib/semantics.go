package cib

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/isotime"
	"systole/crm/config/score"
)

// sections checks that the required sections exist.
func (v *validator) sections() {
	for _, section := range []string{"configuration", "status"} {
		if v.root.Child(section) == nil {
			v.add(Error, nil, "<cib> has no <%s>", section)
		}
	}
	if v.root.Child("configuration") == nil {
		return
	}
	for _, section := range []string{"crm_config", "nodes", "resources", "constraints"} {
		if v.root.Path("configuration", section) == nil {
			v.add(Error, nil, "<configuration> has no <%s>: add an empty one", section)
		}
	}
}

// semantics checks what the table in vocabulary.go cannot express: which attributes and children an element needs together.
func (v *validator) semantics(conf *Element) {
	for at, e := range Walk(conf) {
		if check := tagChecks[e.name]; check != nil {
			check(v, at, e)
		}
	}
	if v.errorsWanted > 0 {
		return // a cycle is only a warning
	}
	if i := slices.IndexFunc(conf.children, func(e *Element) bool { return e.name == "constraints" }); i >= 0 {
		v.under = append(v.under, i)
		v.orderCycles(conf.children[i])
	}
}

// tagChecks has the semantic check for each tag.
var tagChecks = map[string]func(v *validator, at Path, e *Element){
	"primitive": func(v *validator, at Path, e *Element) {
		v.agent(at, e)
		v.operations(at, e)
	},
	"template": (*validator).agent,
	"node":     (*validator).node,
	"tag": func(v *validator, at Path, e *Element) {
		if e.Child("obj_ref") == nil {
			v.add(Error, at, "the tag is empty: add an obj_ref or delete the tag")
		}
	},
	"port-mapping":    func(v *validator, at Path, e *Element) { v.exactlyOne(at, e, "port", "range") },
	"storage-mapping": func(v *validator, at Path, e *Element) { v.exactlyOne(at, e, "source-dir", "source-dir-root") },
	"group":           (*validator).group,
	"clone":           (*validator).clone,
	"master":          (*validator).clone,
	"bundle":          (*validator).bundle,
	"op":              (*validator).operation,
	"nvpair":          (*validator).nvpair,
	"rsc_location":    (*validator).location,
	"rsc_colocation":  (*validator).colocation,
	"rsc_order":       (*validator).order,
	"rsc_ticket":      (*validator).ticket,
	"fencing-level":   (*validator).level,
	"rule":            (*validator).rule,
	"acl_permission":  (*validator).permission,

	"cluster_property_set": (*validator).set, "meta_attributes": (*validator).set, "instance_attributes": (*validator).set, "utilization": (*validator).set,
	"resource_set": (*validator).set,
}

func (v *validator) agent(at Path, e *Element) {
	if _, ok := e.Lookup("template"); ok {
		if e.Get("class") != "" || e.Get("type") != "" || e.Get("provider") != "" {
			v.add(Error, at, "a resource that uses a template inherits the template's class, provider and type: remove these attributes from the resource")
		}
		return
	}
	provider, hasProvider := e.Lookup("provider")
	switch class := e.Get("class"); {
	case class == "" || e.Get("type") == "":
		v.add(Error, at, "a resource needs class and type attributes, or a template")
	case class == "ocf" && provider == "":
		v.add(Error, at, "an ocf resource needs a provider, such as heartbeat")
	case class != "ocf" && hasProvider:
		v.add(Error, at, "a resource of class %s cannot have a provider: remove the provider", class)
	}
}

func (v *validator) node(at Path, e *Element) {
	if t := e.Get("type"); (t == "normal" || t == "pending") && v.schema == schemaCurrent {
		v.add(Error, at, "type=%q is now called member; use type=\"member\"", t)
	}
}

// operations checks the operations of a primitive. Recurring ones must differ in name or interval, which identify them at run
// time.
func (v *validator) operations(at Path, e *Element) {
	if lists := e.count("operations"); lists > 1 {
		v.add(Error, at, "<operations> appears %d times: put all operations into a single <operations> element", lists)
	}
	seen := make(map[string]string)
	for op := range e.Child("operations").Each("op") {
		interval, err := isotime.ParseInterval(op.Get("interval"))
		if err != nil || interval == 0 {
			continue
		}
		key := op.Get("name") + " " + interval.String()
		if other, twice := seen[key]; twice {
			v.add(Warning, at, "the operations %q and %q have the same name and interval: only one will run", other, op.ID())
		}
		seen[key] = op.ID()
	}
}

func (v *validator) operation(at Path, e *Element) {
	if _, ok := e.Lookup("id-ref"); ok {
		return
	}
	for _, name := range []string{"id", "name", "interval"} {
		if _, ok := e.Lookup(name); !ok {
			v.add(Error, at, "<op> has no %s", name)
		}
	}
	if e.Get("start-delay") != "" && e.Get("interval-origin") != "" {
		v.add(Error, at, "start-delay and interval-origin are mutually exclusive: remove one")
	}
	for _, name := range []string{"interval", "timeout", "start-delay"} {
		if text, ok := e.Lookup(name); ok && valueKinds["interval"](text) != "" {
			v.add(Warning, at, "%s=%q cannot be read: %s", name, text, valueKinds["interval"](text))
		}
	}
	if e.Get("name") == "stop" && e.Get("on-fail") == "demote" || e.Get("name") == "promote" && e.Get("on-fail") == "restart-container" {
		v.add(Warning, at, "on-fail=%q has no meaning for a %s operation", e.Get("on-fail"), e.Get("name"))
	}
}

func (v *validator) group(at Path, e *Element) {
	if e.Child("primitive") == nil {
		v.add(Error, at, "the group has no primitive: add one or delete the group")
	}
}

func (v *validator) clone(at Path, e *Element) {
	n := 0
	for _, c := range e.children {
		if IsResource(c.name) || c.name == "template" {
			n++
		}
	}
	if n != 1 {
		v.add(Error, at, "<%s> must contain exactly one primitive or group, but has %d", e.name, n)
	}
}

func (v *validator) bundle(at Path, e *Element) {
	containers, primitives := 0, 0
	for _, c := range e.children {
		switch c.name {
		case "docker", "podman", "rkt":
			containers++
			v.bound(at, "replicas", c.Get("replicas"), MaxReplicas)
		case "primitive":
			primitives++
		}
	}
	if containers != 1 {
		v.add(Error, at, "the bundle must contain exactly one container element (docker, podman or rkt), but it has %d", containers)
	}
	if primitives > 1 {
		v.add(Error, at, "the bundle may contain only one primitive, but has %d", primitives)
	}
	if n := e.Child("network"); primitives == 1 && (n == nil || n.Get("ip-range-start") == "" && n.Get("control-port") == "") {
		v.add(Warning, at, "the cluster cannot connect to the bundle's primitive: set ip-range-start or control-port in the bundle's network element")
	}
}

// location checks that a constraint names resources (rsc, rsc-pattern or sets) and either a node with a score, or rules.
func (v *validator) location(at Path, e *Element) {
	v.exactlyOne(at, e, "rsc", "rsc-pattern", "resource_set")
	_, node := e.Lookup("node")
	_, hasScore := e.Lookup("score")
	rules := e.Child("rule") != nil
	switch {
	case node && !hasScore && v.schema == schemaCurrent && e.Child("lifetime") == nil:
		v.add(Error, at, "a location constraint that names a node also needs a score")
	case node && rules:
		v.add(Error, at, "a location constraint can have a node or rules, but not both")
	case !node && !rules:
		v.add(Error, at, "a location constraint needs either a node and a score, or a rule")
	}
}

func (v *validator) colocation(at Path, e *Element) {
	v.pairOrSets(at, e, "rsc", "with-rsc")
	if text, ok := e.Lookup("influence"); ok && valueKinds["truth"](text) != "" {
		v.add(Warning, at, "influence=%q is neither true nor false", text)
	}
}

func (v *validator) order(at Path, e *Element) {
	if _, old := e.Lookup("from"); old {
		return
	}
	v.pairOrSets(at, e, "first", "then")
	if e.Get("kind") != "" && e.Get("score") != "" {
		v.add(Error, at, "kind and score are mutually exclusive: remove score")
	}
	firstAction := cmp.Or(e.Get("first-action"), "start")
	thenAction := cmp.Or(e.Get("then-action"), firstAction)
	if e.Get("first") != "" && e.Get("first") == e.Get("then") && firstAction == thenAction {
		v.add(Warning, at, "%q is ordered after itself", e.Get("first"))
	}
}

func (v *validator) ticket(at Path, e *Element) {
	v.exactlyOne(at, e, "rsc", "resource_set")
}

func (v *validator) pairOrSets(at Path, e *Element, one, other string) {
	_, hasOne := e.Lookup(one)
	_, hasOther := e.Lookup(other)
	sets := e.Child("resource_set") != nil
	if hasOne != hasOther || sets == hasOne {
		v.add(Error, at, "<%s> needs either %s and %s, or resource sets", e.name, one, other)
	}
}

// exactlyOne checks that e has exactly one of the named attributes or children.
func (v *validator) exactlyOne(at Path, e *Element, names ...string) {
	n := 0
	for _, name := range names {
		if _, ok := e.Lookup(name); ok || e.Child(name) != nil {
			n++
		}
	}
	if n != 1 {
		v.add(Error, at, "<%s> needs exactly one of these: %s; it has %d", e.name, strings.Join(names, ", "), n)
	}
}

func (v *validator) level(at Path, e *Element) {
	v.exactlyOne(at, e, "target", "target-pattern", "target-attribute")
	if len(e.Get("index")) > 1 {
		v.add(Warning, at, "index=%q is not between 1 and 9, so this fencing level will never be used", e.Get("index"))
	}
	_, attribute := e.Lookup("target-attribute")
	if _, value := e.Lookup("target-value"); attribute != value {
		v.add(Error, at, "target-attribute and target-value must be used together")
	}
}

func (v *validator) rule(at Path, e *Element) {
	if _, ok := e.Lookup("id-ref"); ok {
		return
	}
	if _, ok := e.Lookup("id"); !ok {
		v.add(Error, at, "<rule> has no id")
	}
	if e.Get("score") != "" && e.Get("score-attribute") != "" {
		v.add(Error, at, "score and score-attribute are mutually exclusive: remove one")
	}
	if !slices.ContainsFunc(e.children, func(c *Element) bool { return c.name != commentName }) {
		v.add(Error, at, "the rule has no expression")
	}
	for _, name := range []string{"expression", "date_expression"} {
		for x := range e.Each(name) {
			v.expression(at, x)
		}
	}
}

func (v *validator) expression(at Path, x *Element) {
	_, hasValue := x.Lookup("value")
	op := x.Get("operation")
	switch {
	case x.name == "expression" && !hasValue && op != "defined" && op != "not_defined":
		v.add(Warning, at, "the expression %q has no value to compare with", x.ID())
	case x.name == "date_expression" && op == "date_spec" && x.Child("date_spec") == nil:
		v.add(Error, at, "the date_expression %q needs a <date_spec> element", x.ID())
	case x.name == "date_expression" && (op == "in_range" || op == "") && x.Get("start") == "" && x.Get("end") == "":
		v.add(Error, at, "the date_expression %q needs a date in its \"start\" or \"end\" attribute", x.ID())
	case x.name == "date_expression" && op == "gt" && x.Get("start") == "":
		v.add(Error, at, "the date_expression %q needs a date in its \"start\" attribute", x.ID())
	case x.name == "date_expression" && op == "lt" && x.Get("end") == "":
		v.add(Error, at, "the date_expression %q needs a date in its \"end\" attribute", x.ID())
	}
}

func (v *validator) permission(at Path, e *Element) {
	v.exactlyOne(at, e, "xpath", "reference", "object-type")
}

// set checks an attribute set or resource set: it needs an id or an id-ref, and may have one rule at most.
func (v *validator) set(at Path, e *Element) {
	_, hasID := e.Lookup("id")
	_, hasRef := e.Lookup("id-ref")
	if hasID == hasRef {
		v.add(Error, at, "<%s> needs either an id or an id-ref", e.name)
	}
	if e.name == "resource_set" && hasID && e.Child("resource_ref") == nil {
		v.add(Error, at, "the resource set contains no resources")
	}
	if rules := e.count("rule"); rules > 1 {
		v.add(Error, at, "<%s> has %d rules, but only one is allowed: combine them", e.name, rules)
	}
}

// count returns the number of children with the tag. It may be called on nil.
func (e *Element) count(tag string) int { return len(slices.Collect(e.Each(tag))) }

// orderCycles warns of mandatory start orders that form a cycle (A before B before A). It uses a depth-first search.
func (v *validator) orderCycles(constraints *Element) {
	successors := make(map[string][]string)
	constraintPath := make(map[string]Path)
	for at, e := range Walk(constraints) {
		kind, first, then := e.Get("kind"), e.Get("first"), e.Get("then")
		optional := kind == "Optional" || kind == "Serialize" || kind == "" && score.ParseOr(e.Get("score"), 1) <= 0
		ordersStarts := cmp.Or(e.Get("first-action"), "start") == "start" && cmp.Or(e.Get("then-action"), "start") == "start"
		if e.name != "rsc_order" || optional || !ordersStarts || first == "" || first == then {
			continue
		}
		successors[first] = append(successors[first], then)
		constraintPath[first+" "+then] = slices.Clone(at)
	}
	const (
		unvisited = iota
		onTrail
		done
	)
	state := make(map[string]int)
	var visit func(rsc string, trail []string)
	visit = func(rsc string, trail []string) {
		state[rsc] = onTrail
		trail = append(trail, rsc)
		for _, then := range successors[rsc] {
			switch state[then] {
			case onTrail:
				cycle := append(slices.Clone(trail[slices.Index(trail, then):]), then)
				v.add(Warning, constraintPath[rsc+" "+then], "these resources will never start, because their order constraints form a cycle: %s", strings.Join(cycle, ", "))
			case unvisited:
				visit(then, trail)
			}
		}
		state[rsc] = done
	}
	for _, rsc := range slices.Sorted(maps.Keys(successors)) {
		if state[rsc] == unvisited {
			visit(rsc, nil)
		}
	}
}
