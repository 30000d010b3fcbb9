package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"pgregory.net/rapid"

	"systole/crm/config/cib"
	"systole/integration/scheduler/world"
)

// cluster is where stories begin.
type cluster struct {
	name string
	kind kind
	load func() (story, error)
}

// largest is the size in bytes above which Pacemaker takes too long for a recorded cluster.
const largest = 200_000

// oldNames gives options the names and values that every release of Pacemaker knows, also without a schema.
var oldNames = strings.NewReplacer(`name="fencing-enabled"`, `name="stonith-enabled"`, `name="fencing-action"`, `name="stonith-action"`,
	`name="fencing-timeout"`, `name="stonith-timeout"`, `name="fencing-watchdog-timeout"`, `name="stonith-watchdog-timeout"`,
	`value="poweroff"`, `value="off"`)

// recorded are the clusters in a directory of cases, if one is named.
func recorded(dir string) (out []cluster, err error) {
	if dir == "" {
		return nil, nil
	}
	files, err := os.ReadDir(filepath.Join(dir, "xml"))
	for _, f := range files {
		if info, err := f.Info(); err != nil || info.Size() > largest {
			continue
		}
		out = append(out, cluster{strings.TrimSuffix(f.Name(), ".xml"), recordedKind, func() (story, error) {
			text, err := os.ReadFile(filepath.Join(dir, "xml", f.Name()))
			if err != nil {
				return story{}, err
			}
			root, err := cib.Parse([]byte(oldNames.Replace(string(text))))
			if err != nil {
				return story{}, err
			}
			return story{root: dated(root), now: world.Now}, nil
		}})
	}
	return out, err
}

// dated gives a time to the migrations that were written into a history by hand: that of its newest entry. A node always records one, and without
// it no later operation on the target could be told from an earlier one.
func dated(root *cib.Element) *cib.Element {
	newest := 1
	for _, op := range elements(root, "lrm_rsc_op") {
		at, _ := strconv.Atoi(op.Get("last-rc-change"))
		newest = max(newest, at)
	}
	return rewrite(root, func(e *cib.Element) *cib.Element {
		if e.Get("operation") == "migrate_to" && e.Get("last-rc-change") == "" {
			return e.With("last-rc-change", strconv.Itoa(newest))
		}
		return e
	})
}

// drawnClusters are those of the scheduler's property tests. Many of their histories could not come about.
func drawnClusters(seed uint64, count int) (out []cluster) {
	for i := range count {
		name := fmt.Sprint("drawn-", i)
		out = append(out, cluster{name: name, kind: drawnKind, load: func() (story, error) {
			root, err := world.Parse(rapid.Custom(world.Draw).Example(dice(fmt.Sprint(name, ".", seed)).Int()))
			return story{root: root, now: world.Now}, err
		}})
	}
	return out
}

// randomClusters have random configurations, and the histories that come of starting them.
func randomClusters(k kind, seed uint64, count int) (out []cluster) {
	for i := range count {
		name := fmt.Sprint(k, "-", i)
		out = append(out, cluster{name: name, kind: k, load: func() (story, error) {
			root, err := world.Parse(configure(k, dice(fmt.Sprint(name, ".", seed))))
			if err != nil {
				return story{}, err
			}
			s := story{root: root.With("dc-uuid", "n1"), now: world.Now}.settles(nil)
			s.events = nil
			return s, nil
		}})
	}
	return out
}

// author writes a random configuration, as [world.Parse] reads it.
type author struct {
	*rand.Rand
	strings.Builder
	nodes      []string
	promotable map[string]bool
}

func (a *author) line(format string, args ...any) { fmt.Fprintf(a, format+"\n", args...) }

// sometimes is a text one time in n, and otherwise nothing.
func (a *author) sometimes(n int, text string) string {
	if a.IntN(n) > 0 {
		return ""
	}
	return text
}

func configure(k kind, r *rand.Rand) string {
	a := &author{Rand: r, nodes: []string{"n1", "n2", "n3"}[:2+r.IntN(2)], promotable: map[string]bool{}}
	fencing := r.IntN(3) > 0
	a.line("property stonith-enabled=%t no-quorum-policy=%s", fencing, pick(r, "stop", "ignore", "freeze", "demote"))
	a.line("rsc_defaults resource-stickiness=%s%s", pick(r, "0", "1", "100"), a.sometimes(3, " migration-threshold=1"))
	if fencing {
		a.line("primitive fence stonith:fence_ipmilan")
	}
	for _, n := range a.nodes {
		a.line("@node %s", n)
	}
	names := []string{"a", "b", "c", "d"}[:2+r.IntN(3)]
	for i, name := range names {
		a.resource(name)
		switch {
		case k == tangledKind:
			for _, first := range names[:i] {
				a.constraints(first, name)
			}
		case i > 0:
			a.constraints(pick(r, names[:i]...), name)
		}
	}
	return a.String()
}

func (a *author) resource(name string) {
	const dummy = "ocf:pacemaker:Dummy op monitor interval=10s"
	migrates := a.sometimes(2, " meta allow-migrate=true")
	options := fmt.Sprintf("meta interleave=%t%s%s%s", a.IntN(3) > 0, a.sometimes(4, " notify=true"), a.sometimes(6, " ordered=true"), a.sometimes(5, " clone-max=2"))
	group := func(id, meta string) {
		members := []string{name + "1", name + "2", name + "3"}[:2+a.IntN(2)]
		for _, m := range members {
			a.line("primitive %s %s%s", m, dummy, meta)
		}
		a.line("group %s %s", id, strings.Join(members, " "))
	}
	switch pick(a.Rand, "primitive", "primitive", "primitive", "group", "group", "clone", "clone", "cloned group", "promotable", "promotable") {
	case "primitive":
		a.line("primitive %s %s%s", name, dummy, migrates)
	case "group":
		group(name, migrates)
	case "clone":
		a.line("primitive %s1 %s\nclone %[1]s %[1]s1 %[3]s", name, dummy, options)
	case "cloned group":
		group(name+"0", "")
		a.line("clone %s %[1]s0 %s", name, options)
	case "promotable":
		a.line("primitive %s1 ocf:pacemaker:Stateful op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted", name)
		a.line("clone %s %[1]s1 %s promotable=true", name, options)
		for _, n := range a.nodes {
			a.line("@attr %s master-%s1 %s", n, name, pick(a.Rand, "5", "10", "20"))
		}
		a.promotable[name] = true
	}
	a.WriteString(a.sometimes(4, fmt.Sprintf("location at-%s %[1]s %s: %s\n", name, pick(a.Rand, "50", "inf", "-inf"), pick(a.Rand, a.nodes...))))
}

// constraints tie a resource to one before it, so that there is no circle.
func (a *author) constraints(first, then string) {
	ends := func(name string) (action, role string) {
		if a.promotable[name] && a.IntN(3) > 0 {
			return name + ":promote", name + ":Promoted"
		}
		return name + ":start", name
	}
	firstDoes, primary := ends(first)
	thenDoes, dependent := ends(then)
	if a.IntN(4) > 0 {
		a.line("order %s-after-%s %s: %s %s%s", then, first, pick(a.Rand, "Mandatory", "Mandatory", "Mandatory", "Optional"), firstDoes, thenDoes, a.sometimes(8, " symmetrical=false"))
	}
	if a.IntN(3) > 0 {
		a.line("colocation %s-with-%s %s: %s %s", then, first, pick(a.Rand, "inf", "inf", "inf", "inf", "50", "-inf"), dependent, primary)
	}
}
