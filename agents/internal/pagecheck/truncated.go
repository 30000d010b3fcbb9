package pagecheck

import (
	"bytes"
	"net/http"
	"regexp"
	"sync"
)

// This file finds a page that PHP has abandoned after it had sent the status. HTML may omit the end tags of html, head and body, so
// their absence alone proves nothing.

// htmlPatterns match lower-case HTML. nonMarkup matches comments, scripts and the like; opens and closes match container tags.
type htmlPatterns struct{ start, end, nonMarkup, head, headTags, refresh, opens, closes *regexp.Regexp }

var patterns = sync.OnceValue(func() htmlPatterns {
	const containers = `(div|main|header|nav|section|article)[\s>]` // their end tags are mandatory
	nonMarkup := `(?s)<!--.*?(-->|$)`
	for _, name := range []string{"script", "style", "title", "noscript", "template"} {
		nonMarkup += `|<` + name + `[\s>].*?(</` + name + `\s*>|$)`
	}
	return htmlPatterns{
		start:     regexp.MustCompile(`^[\s\x{feff}]*<(!doctype html|html)`),
		end:       regexp.MustCompile(`</(html|body)\s*>`),
		nonMarkup: regexp.MustCompile(nonMarkup),
		head:      regexp.MustCompile(`<head[\s>]`),
		headTags:  regexp.MustCompile(`<(!doctype|html|head|meta|link|base)\b[^>]*>?|[\s\x{feff}]+`),
		refresh:   regexp.MustCompile(`http-equiv=["']?refresh`),
		opens:     regexp.MustCompile(`<` + containers),
		closes:    regexp.MustCompile(`</` + containers),
	}
})

// isTruncated reports whether a page breaks off. It is stricter for WordPress, whose themes close their elements.
func (p Page) isTruncated(isWordPress bool) bool {
	if p.Status != http.StatusOK || len(p.Body) >= maxPage {
		return false
	}
	html, text := patterns(), bytes.ToLower(p.Body)
	if !html.start.Match(text) || html.end.Match(text) {
		return false
	}
	markup := html.nonMarkup.ReplaceAll(text, nil)
	endsInHead := html.head.Match(markup) && len(html.headTags.ReplaceAll(markup, nil)) == 0
	endsInContainer := len(html.opens.FindAllIndex(markup, -1)) > len(html.closes.FindAllIndex(markup, -1))
	switch {
	case bytes.Contains(text, []byte("<br />\n<b>fatal error</b>:")):
		return true
	case html.refresh.Match(markup):
		return false
	case isWordPress:
		return endsInHead || endsInContainer
	}
	return endsInHead && !bytes.Contains(text, []byte("<script")) // a script may build the whole page
}
