package monitor

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"systole/crm/api/problem"
	"systole/crm/view/display"
)

// filter selects the rows of the table. The zero value selects all services.
type filter struct {
	text     string // words, all of which a row must have
	typing   bool   // keys go into the text
	problems bool   // only resources that a problem names
	details  bool   // also the members of services
}

// typed returns the filter after a key press in the search line.
func (f filter) typed(k Key) filter {
	switch {
	case k == "enter", k == "up", k == "down":
		f.typing = false
	case k == "esc":
		f.text, f.typing = "", false
	case k == "backspace":
		_, size := utf8.DecodeLastRuneInString(f.text)
		f.text = f.text[:len(f.text)-size]
	case utf8.RuneCountInString(string(k)) == 1:
		f.text += clean(string(k))
	}
	return f
}

// String describes the filter for the screen. It returns "" if nothing is filtered out.
func (f filter) String() string {
	switch {
	case f.problems && f.text != "":
		return fmt.Sprintf("Problems with %q", f.text)
	case f.problems:
		return "Only problems"
	case f.text != "":
		return fmt.Sprintf("Search for %q", f.text)
	}
	return ""
}

// shown returns the resources that match the filter, with the groups and clones that contain them. A search also finds a member
// by the ID of its container.
func (f filter) shown(snapshot *Snapshot) []display.ResourceState {
	if snapshot == nil {
		return nil
	}
	all := devicesLast(snapshot.Board.Resources)
	switch {
	case f.String() != "": // the filter is active; see below
	case f.details:
		return all
	default:
		return folded(all)
	}
	paths, keep := map[string][]string{}, map[string]bool{}
	for _, r := range all {
		paths[r.ID] = append(slices.Clip(paths[r.In]), r.ID)
		searchable := append(slices.Clip(paths[r.ID]), r.Title, r.Agent, r.Label)
		for _, i := range r.Instances {
			searchable = append(searchable, i.Node)
		}
		text := strings.ToLower(strings.Join(searchable, " "))
		lacksWord := slices.ContainsFunc(strings.Fields(strings.ToLower(f.text)), func(word string) bool { return !strings.Contains(text, word) })
		_, hasProblem := problem.Of(snapshot.Problems, r.ID)
		if !lacksWord && (hasProblem || !f.problems) {
			for _, id := range paths[r.ID] {
				keep[id] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(r display.ResourceState) bool { return !keep[r.ID] })
}

// devicesLast moves top-level fence devices to the end, so that a small screen shows the services first.
func devicesLast(all []display.ResourceState) []display.ResourceState {
	var services, devices []display.ResourceState
	for _, r := range all {
		if r.In == "" && strings.HasPrefix(r.Agent, "stonith:") {
			devices = append(devices, r)
		} else {
			services = append(services, r)
		}
	}
	return append(services, devices...)
}
