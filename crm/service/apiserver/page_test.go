package apiserver

import (
	"bytes"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/service/proposal"
	"systole/crm/service/rpc"
)

func apiPage(t *testing.T) []byte {
	t.Helper()
	page, err := os.ReadFile("../../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// The request that docs/reference/api.md shows must turn on maintenance mode.
func TestRequestOfThePage(t *testing.T) {
	m := regexp.MustCompile(api.PathCIB + ` --data '([^']*)'`).FindSubmatch(apiPage(t))
	if m == nil {
		t.Fatal("the page shows no request")
	}
	p, err := rpc.Decode[api.Proposal](bytes.NewReader(m[1]))
	if err != nil {
		t.Fatal(err)
	}
	next, reply := command.Apply(cib.Empty(), command.Entry{Kind: command.KindCIB, Change: &command.Change{Ops: proposal.Ops(p)}})
	if err := reply.Err(); err != nil {
		t.Fatal(err)
	}
	if got := next.Section("crm_config").String(); !strings.Contains(got, `name="maintenance-mode" value="true"`) {
		t.Errorf("the request leads to %s", got)
	}
}

// docs/reference/api.md must give the HTTP status of every code.
func TestStatusesOfThePage(t *testing.T) {
	listed := map[int]string{}
	for _, row := range regexp.MustCompile(`(?m)^\| (\d{3}) \|(.*)`).FindAllStringSubmatch(string(apiPage(t)), -1) {
		for _, number := range regexp.MustCompile(`\d+`).FindAllString(row[2], -1) {
			code, _ := strconv.Atoi(number)
			listed[code] = row[1]
		}
	}
	for code := 1; code < 256; code++ {
		want, ok := listed[code]
		if !ok {
			want = "500"
		}
		if got := strconv.Itoa(httpStatus(code)); got != want {
			t.Errorf("code %d has the HTTP status %s, and the page says %s", code, got, want)
		}
	}
}
