package builtin

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

func TestPagesSummary(t *testing.T) {
	machine := func(node string, sites int, fault func(int) string) inspect.Pages {
		m := inspect.Pages{Node: node, LeftOut: sites / 30}
		for i := range sites {
			m.Results = append(m.Results, inspect.PageResult{URL: fmt.Sprintf("http://s%d/", i), Fault: fault(i)})
		}
		return m
	}
	works := func(int) string { return "" }
	fails := func(i int) string {
		return map[int]string{7: "HTTP status 502", 9: "HTTP status 502", 20: "HTTP status 403"}[i]
	}
	for want, machines := range map[string][]inspect.Pages{
		"": {{Node: "a"}, {Node: "b", Error: "it is offline"}},
		`Pages that the cluster will watch: http://s0/
  - on a, it works
  - on b, none was tried: the server does not listen there
  - on c, none was tried: it is offline
`: {machine("a", 1, works), {Node: "b"}, {Node: "c", Error: "it is offline"}},
		`Pages that the cluster will watch: http://s0/, http://s1/, http://s2/ and 57 more
  - on a, all 60 work
  - on b, 56 of 60 work
      http://s7/, http://s9/: HTTP status 502
      http://s20/: HTTP status 403
      http://s59/: not configured there
  - 2 sites are left out; the meta attribute client-page of the virtual IP can name the pages to watch
`: {machine("a", 60, works), machine("b", 59, fails)},
	} {
		if got := template.PagesSummary(machines); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	each := template.PagesSummary([]inspect.Pages{machine("a", 60, func(i int) string { return fmt.Sprint("fault ", i) })})
	if strings.Count(each, "\n") > 8 {
		t.Errorf("too long:\n%s", each)
	}
}
