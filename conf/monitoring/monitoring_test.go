// Package monitoring holds what is given to Prometheus and Grafana: alert rules and a dashboard.
// They may ask for nothing that a node does not show.
package monitoring

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"systole/crm/service/metrics"
)

func TestMetricsExist(t *testing.T) {
	known := map[string]bool{}
	for _, f := range metrics.Families() {
		known[f.Name] = true
	}
	name := regexp.MustCompile(`\b(ha_cluster|systole)_[a-z_]+`)
	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		asked := name.FindAllString(string(text), -1)
		if len(asked) == 0 {
			t.Errorf("%s asks for nothing", file)
		}
		for _, m := range asked {
			if !known[m] {
				t.Errorf("%s asks for %s, which no node shows", file, m)
			}
		}
		if file == "dashboard.json" && !json.Valid(text) {
			t.Errorf("%s is no JSON", file)
		}
	}
}

// Prometheus itself evaluates the rules.
func TestRulesFireAndStay(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("needs promtool (apt-get install prometheus): make long runs it")
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", "testdata/rules.yml").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
