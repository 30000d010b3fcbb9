package template

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/service/inspect"
	"systole/crm/view/lists"
)

// This file writes the part of a plan that lists the pages which the cluster will watch, and says which of them work now.

// maxListed bounds the pages in a line, and the reasons for one machine, so that the plan of a server with many sites stays short.
const maxListed = 4

// PagesSummary describes the answers to [Design.Pages]. It is "" if no machine has a page or a site.
func PagesSummary(machines []inspect.Pages) string {
	var urls []string
	leftOut := 0
	for _, m := range machines {
		leftOut = max(leftOut, m.LeftOut)
		for _, r := range m.Results {
			if !slices.Contains(urls, r.URL) {
				urls = append(urls, r.URL)
			}
		}
	}
	if urls == nil {
		return ""
	}
	lines := []string{"Pages that the cluster will watch: " + listSome(urls)}
	for _, m := range machines {
		lines = append(lines, describePages(m, urls)...)
	}
	const advice = "left out; the meta attribute client-page of the virtual IP can name the pages to watch"
	if leftOut == 1 {
		lines = append(lines, "  - 1 site is "+advice)
	} else if leftOut > 1 {
		lines = append(lines, fmt.Sprintf("  - %d sites are %s", leftOut, advice))
	}
	return strings.Join(lines, "\n") + "\n"
}

// describePages returns a line for one machine, and one for each reason why some of all urls do not work there.
func describePages(m inspect.Pages, urls []string) []string {
	if m.Results == nil {
		return []string{fmt.Sprintf("  - on %s, none was tried: %s", m.Node, cmp.Or(m.Error, "the server does not listen there"))}
	}
	var reasons []string
	byReason, working := map[string][]string{}, 0
	for _, url := range urls {
		reason := "not configured there"
		if found := lists.Filter(m.Results, func(r inspect.PageResult) bool { return r.URL == url }); len(found) > 0 {
			reason = found[0].Fault
			if found[0].Untried != "" {
				reason = "not tried, because " + found[0].Untried
			}
		}
		if reason == "" {
			working++
			continue
		}
		if byReason[reason] == nil {
			reasons = append(reasons, reason)
		}
		byReason[reason] = append(byReason[reason], url)
	}
	lines := []string{fmt.Sprintf("  - on %s, %s", m.Node, countWorking(working, len(urls)))}
	var others []string
	for i, reason := range reasons {
		if i < maxListed {
			lines = append(lines, fmt.Sprintf("      %s: %s", listSome(byReason[reason]), reason))
		} else {
			others = append(others, byReason[reason]...)
		}
	}
	if others != nil {
		lines = append(lines, fmt.Sprintf("      %s: other reasons", listSome(others)))
	}
	return lines
}

func countWorking(working, all int) string {
	switch working {
	case all:
		if all == 1 {
			return "it works"
		}
		return fmt.Sprintf("all %d work", all)
	case 0:
		return "none was seen to work"
	case 1:
		return fmt.Sprintf("1 of %d works", all)
	}
	return fmt.Sprintf("%d of %d work", working, all)
}

func listSome(urls []string) string {
	if len(urls) <= maxListed {
		return strings.Join(urls, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(urls[:maxListed-1], ", "), len(urls)-maxListed+1)
}
