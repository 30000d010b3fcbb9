package risk

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"systole/resources"
	"systole/resources/servers"
)

var pin = flag.Bool("pin", false, "write the newest edition to testdata, unless it is there")

// spellings are the columns of a pinned edition.
var spellings = strings.Fields(`ocf:systole:% ocf:heartbeat:% systemd:% lsb:% service:%.service systemd:%.socket
	systemd:%@main systemd:%-16 systemd:%8.2 systemd:%_6379 systemd:%-21c systemd:%-server systemd:%.server
	systemd:%-superserver systemd:%-stack systemd:snap.shop.% systemd:container-% systemd:rh-%24-% systemd:ea-%
	systemd:alt-% systemd:plesk-% systemd:%-exporter systemd:%d systemd:my-% systemd:docker-% systemd:%.timer`)

// row has a letter for the kind of each spelling of a name.
func row(name string, kindOf func(resources.AgentID) Kind) (letters string) {
	for _, spelling := range spellings {
		class, rest, _ := strings.Cut(strings.ReplaceAll(spelling, "%", name), ":")
		id := resources.AgentID{Class: resources.Class(class), Type: rest}
		if provider, agent, is := strings.Cut(rest, ":"); is {
			id.Provider, id.Type = provider, agent
		}
		letters += string(".nacd"[kindOf(id)])
	}
	return letters
}

// knownNames are those of today's tables and of all editions, and some with a version inside.
func knownNames() []string {
	all := slices.Concat(harmlessOwn, slices.Collect(maps.Keys(kinds)), []string{"php8.2-fpm", "php74-php-fpm"})
	for _, kind := range []servers.Kind{servers.Web, servers.Database, servers.DNS, servers.Other} {
		for _, unit := range servers.Units(kind) {
			s, _ := servers.Named(unit)
			all = slices.Concat(all, []string{unit}, s.Aliases)
		}
	}
	for _, k := range released {
		all = slices.Concat(all, k.harmless, slices.Concat(k.exact[:]...), slices.Concat(k.servers[:]...))
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

func pinFile(e Edition) string { return fmt.Sprintf("testdata/edition-%d.txt", e) }

// differences compares with what a release answered. A name that is not pinned was unknown in all spellings.
func differences(t *testing.T, e Edition, kindOf func(resources.AgentID) Kind) (found []string) {
	text, err := os.ReadFile(pinFile(e))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	for _, name := range knownNames() {
		want[name] = strings.Repeat(".", len(spellings))
	}
	for line := range strings.Lines(string(text)) {
		letters, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		want[name] = letters
	}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if got := row(name, kindOf); got != want[name] {
			found = append(found, fmt.Sprintf("%s is %s, but was %s", name, got, want[name]))
		}
	}
	return found
}

func TestReleasedEditionsNeverChange(t *testing.T) {
	if _, err := os.Stat(pinFile(Newest)); *pin && err != nil {
		text := ""
		for _, name := range knownNames() {
			text += row(name, Of) + " " + name + "\n"
		}
		if err := os.WriteFile(pinFile(Newest), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for e := range Edition(len(released)) {
		for _, difference := range differences(t, e, e.kindOf) {
			t.Errorf("edition %d: %s; restore what was released", e, difference)
		}
	}
	if int(Newest) > len(released) {
		t.Errorf("edition %d is missing in released.go", Newest-1)
	}
}

func TestChangedKindsNeedANewEdition(t *testing.T) {
	latest := Edition(len(released) - 1)
	switch changes := differences(t, latest, Of); {
	case changes != nil && Newest == latest:
		t.Errorf("raise Newest, as DESIGN.md says:\n%s", strings.Join(changes, "\n"))
	case changes == nil && Newest != latest:
		t.Errorf("Newest is %d, but the kinds are those of edition %d", Newest, latest)
	}
}

func TestTodaysTablesDoNotReachReleasedEditions(t *testing.T) {
	nginx := resources.AgentID{Class: resources.ClassSystemd, Type: "nginx"}
	defer func(was servers.Risk) { servers.Nginx.Risk = was }(servers.Nginx.Risk)
	servers.Nginx.Risk = servers.Corruption
	for e, want := range map[Edition]Kind{-1: None, first: None, 1: None, Edition(len(released)): Data} {
		if got := e.kindOf(nginx); got != want {
			t.Errorf("in edition %d, nginx is of the kind %d, want %d", e, got, want)
		}
	}
}
