package risk

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"systole/resources"
	"systole/resources/servers"
)

// spellings are the columns of testdata/kinds.txt.
var spellings = strings.Fields(`ocf:systole:% ocf:heartbeat:% systemd:% lsb:% service:%.service systemd:%.socket
	systemd:%@main systemd:%-16 systemd:%8.2 systemd:%_6379 systemd:%-21c systemd:%-server systemd:%.server
	systemd:%-superserver systemd:%-stack systemd:snap.shop.% systemd:container-% systemd:rh-%24-% systemd:ea-%
	systemd:alt-% systemd:plesk-% systemd:%-exporter systemd:%d systemd:my-% systemd:docker-% systemd:%.timer`)

// row has a letter for the kind of each spelling of a name.
func row(name string) (letters string) {
	for _, spelling := range spellings {
		class, rest, _ := strings.Cut(strings.ReplaceAll(spelling, "%", name), ":")
		id := resources.AgentID{Class: resources.Class(class), Type: rest}
		if provider, agent, is := strings.Cut(rest, ":"); is {
			id.Provider, id.Type = provider, agent
		}
		letters += string(".nacd"[Of(id)])
	}
	return letters
}

// knownNames are those of today's tables, and some with a version inside.
func knownNames() []string {
	all := slices.Concat(harmlessOwn, slices.Collect(maps.Keys(kinds)), []string{"php8.2-fpm", "php74-php-fpm"})
	for _, kind := range []servers.Kind{servers.Web, servers.Database, servers.DNS, servers.Other} {
		for _, unit := range servers.Units(kind) {
			s, _ := servers.Named(unit)
			all = slices.Concat(all, []string{unit}, s.Aliases)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// Two nodes of different releases must agree on each kind; see DESIGN.md. A name that the file lacks is unknown in all spellings.
func TestKindsAreThoseOfTheOldestRelease(t *testing.T) {
	text, err := os.ReadFile("testdata/kinds.txt")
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
	for name, letters := range want {
		if got := row(name); got != letters {
			t.Errorf("%s is %s, but was %s", name, got, letters)
		}
	}
}
