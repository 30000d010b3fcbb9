package readiness

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// This file has what commands need to know about the pages at a virtual IP: the setting that names them, and the comparison of
// two machines. Package pages watches them.

// ClientPage is the meta attribute that names the pages at a virtual IP.
const ClientPage = "client-page"

// ParsePages reads a value of [ClientPage]: paths and URLs, and after the word "except" the host names of sites that are not to be
// watched. pages is nil if the text has none, and empty for "none".
func ParsePages(text string) (pages []url.URL, excepted []string, _ error) {
	words := strings.Fields(text)
	if slices.Equal(words, []string{"none"}) {
		return []url.URL{}, nil, nil
	}
	if i := slices.Index(words, "except"); i >= 0 {
		words, excepted = words[:i], strings.Fields(strings.ToLower(strings.Join(words[i+1:], " ")))
		if len(excepted) == 0 || strings.ContainsAny(strings.Join(excepted, ""), "/@,") {
			return nil, nil, errors.New(`"except" must be followed by host names, such as old.example.org, separated by spaces`)
		}
	}
	for _, word := range words {
		page, err := url.Parse(word)
		if err != nil || !isPathOrWebURL(page) {
			return nil, nil, fmt.Errorf(`%q is not a page; give paths such as /health, URLs such as https://example.org/, or only "none"`, word)
		}
		if page.User != nil {
			return nil, nil, fmt.Errorf("%q has a login, which every user could read; name a page that needs none", page.Redacted())
		}
		pages = append(pages, *page)
	}
	return pages, excepted, nil
}

func isPathOrWebURL(u *url.URL) bool {
	if u.Scheme == "" {
		return u.Host == "" && strings.HasPrefix(u.Path, "/")
	}
	_, badPort := ParsePorts(u.Port())
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && badPort == nil
}

// PageAttribute returns the node attribute that is "fail" on a node whose pages fail at a virtual IP, while another node's work.
func PageAttribute(vip string) string { return vip + "-page" }

// PageState is what clients get when they ask one machine for one page.
type PageState string

// The states of a page. One that is missing from [PageStates] is not known.
const (
	PageServed PageState = "served"
	// PageDeclined is an error that the owner may have configured, such as 403 or 503. PageFailed is any other.
	PageDeclined PageState = "declined"
	PageFailed   PageState = "failed"
)

// PageStates has the state of each page on one machine, by its URL. The client ports count as pages too, under their names.
type PageStates map[string]PageState

// ComparePages returns the pages that work only here, and those that work only there, in order. A page that fails on both
// machines, or whose state is not known on one, is in neither list.
//
// The failover, the refusal of a planned move and its undoing all rest on this comparison.
func ComparePages(here, there PageStates) (onlyHere, onlyThere []string) {
	for _, page := range slices.Sorted(maps.Keys(here)) {
		switch other, isKnown := there[page]; {
		case isKnown && here[page] == PageServed && other != PageServed:
			onlyHere = append(onlyHere, page)
		case here[page] != PageServed && other == PageServed:
			onlyThere = append(onlyThere, page)
		}
	}
	return onlyHere, onlyThere
}

// ClientBlockers returns the reasons against a move that follow from the findings about the addresses that it takes from their
// holder. A target that fails a page which the holder serves is fatal. A port that seems closed is not, because it may be open
// for the virtual IP. began is when fresh findings were asked for.
func (m Move) ClientBlockers(findings []Finding, began time.Time) (all []Blocker) {
	for _, target := range findings {
		i := slices.IndexFunc(findings, func(f Finding) bool { return f.Key == Key{Reachable, target.Resource} })
		if target.Check != Ports || !slices.Contains(m.Starts[target.Peer], target.Resource) || i < 0 {
			continue
		}
		holder := findings[i]
		lost, gained := ComparePages(holder.Pages, target.Pages)
		p, isFaulty := target.Problem()
		switch {
		case isFaulty && lost != nil:
			all = append(all, Blocker{Weight: Fatal, Text: p.Brief()})
		case isFaulty:
			all = append(all, Blocker{Weight: Harmful, Text: p.Brief()})
		case target.At.Before(began) && !holder.At.Before(began):
			text := fmt.Sprintf("%s has not answered the requests for the pages of %s in time", target.Peer, target.Resource)
			all = append(all, Blocker{Weight: Unknown, Text: text, AwaitsPages: true})
		}
		if i := slices.IndexFunc(gained, func(page string) bool { return holder.Pages[page] == PageDeclined }); i >= 0 {
			text := fmt.Sprintf("%s would serve %s, where %s turns clients away", target.Peer, gained[i], holder.Node)
			all = append(all, Blocker{Weight: Harmful, Text: text})
		}
	}
	return all
}
