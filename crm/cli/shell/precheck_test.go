package shell

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"systole/crm/cli"
	"systole/crm/exit"
	"systole/crm/readiness"
)

func TestBlockersAskWarnOrRefuse(t *testing.T) {
	const script = ""
	for _, want := range []struct {
		weight  readiness.Weight
		answer  string
		refused bool
	}{
		{readiness.Unknown, "n", false},
		{readiness.Harmful, "n", true},
		{readiness.Harmful, script, false},
		{readiness.Fatal, "y", false},
		{readiness.Fatal, script, true},
	} {
		var output strings.Builder
		c := Call{Shell: &Shell{}, Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
		c.IO = &cli.IO{Err: &output}
		if want.answer != script {
			c.prompter = func(string) (string, error) { return want.answer, nil }
		}
		err := c.confirmOrRefuse(t.Context(), []readiness.Blocker{{Weight: want.weight, Text: "the reason"}})
		if err != nil {
			output.WriteString(err.Error())
		}
		if (exit.Of(err) == exit.Unsafe) != want.refused || strings.Count(output.String(), "the reason") != 1 {
			t.Errorf("%+v: %v; it said %q", want, err, &output)
		}
	}
}
