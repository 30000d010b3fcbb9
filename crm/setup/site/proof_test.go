package site

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"systole/agents/website"
	"systole/crm/setup/template/lamp"
)

func TestProveStorage(t *testing.T) {
	type answers map[string]website.Answer // by SCHEME://NAME, where they do not come from the storage
	for name, c := range map[string]struct {
		answers answers
		want    string
	}{
		"the storage":                   {nil, "<nil>"},
		"an old copy":                   {answers{"http://blog": {Status: 404}}, "http://blog is not served from"},
		"an old copy's front page":      {answers{"http://blog": {Status: 200}}, "got another page"},
		"an old copy without database":  {answers{"http://blog": {Status: 500}}, "got status 500"},
		"an old copy under an alias":    {answers{"http://www": {Status: 404}}, "http://www is not served from"},
		"an old copy with HTTPS":        {answers{"https://blog": {Status: 404}}, "https://blog is not served from"},
		"an unrelated site with HTTPS":  {answers{"https://blog": {Status: 404, ForAnotherName: true}}, "<nil>"},
		"an alias that redirects":       {answers{"http://www": {Status: 301}}, "<nil>"},
		"a password in the server file": {answers{"http://blog": {Status: 401}}, "could not be checked"},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := ""
			s := Site{Setup: lamp.Setup{OwnApp: true, Names: []string{"blog", "*.blog", "www"}}, Dir: treeOf(t, "www/index.php"), Notify: func(text string) { got += text }}
			s.Fetch = func(_ context.Context, target, _ string) (website.Answer, error) {
				u, _ := url.Parse(target)
				if answer, found := c.answers[u.Scheme+"://"+u.Host]; found {
					return answer, nil
				}
				if u.Scheme == "https" {
					return website.Answer{}, errors.New("connection refused")
				}
				body, err := os.ReadFile(s.path(ownDir, u.Path))
				return website.Answer{Status: 200, Body: body}, err
			}
			err := s.ProveStorage(t.Context())
			got += fmt.Sprint(err)
			left, _ := os.ReadDir(s.path(ownDir))
			if !strings.Contains(got, c.want) || c.want == "<nil>" && got != c.want || len(left) != 1 {
				t.Errorf("%s: got %q, want %q; the document root has %v", name, got, c.want, left)
			}
		})
	}
}
