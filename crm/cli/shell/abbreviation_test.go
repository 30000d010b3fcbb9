package shell

import (
	"strings"
	"testing"
)

func TestAbbreviations(t *testing.T) {
	file := fileOf(t, sparse)
	for short, full := range map[string]string{
		"cluster dis": "cluster disable", "cluster dif": "cluster diff", "cluster stat": "cluster status", "cluster sto": "cluster stop",
		"res": "resource", "con": "configure", "cfg": "configure", "m": "maintenance", "al": "alert", "he": "health", "resource rel": "resource reload",
	} {
		_, output, _ := onFile(t, file, "help "+short)
		if !strings.Contains(output, "Usage: crm "+full) {
			t.Errorf("crm %s is not crm %s: %s", short, full, output)
		}
	}
	code, output, _ := onFile(t, file, "resource st p")
	if code != 64 || !strings.Contains(output, "ambiguous") {
		t.Errorf("crm resource st: status %d: %s", code, output)
	}
}

func TestHarmlessOptionsAreIgnored(t *testing.T) {
	for _, options := range []string{"--display=uppercase", "--socket=none"} {
		file := fileOf(t, sparse)
		code, output, doc := onFile(t, file, options+" --cib-file "+file+" resource stop p")
		if code != 0 || strings.Count(output, "WARNING: ignoring") != 1 || !strings.Contains(doc, "Stopped") {
			t.Errorf("crm %s: status %d: %s", options, code, output)
		}
	}
}
