package shell

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/precheck"
	"systole/crm/api/exit"
	"systole/crm/cli"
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
		err := c.confirmOrRefuse(t.Context(), func() []readiness.Blocker { return []readiness.Blocker{{Weight: want.weight, Text: "the reason"}} })
		if err != nil {
			output.WriteString(err.Error())
		}
		if (exit.Of(err) == exit.Unsafe) != want.refused || strings.Count(output.String(), "the reason") != 1 {
			t.Errorf("%+v: %v; it said %q", want, err, &output)
		}
	}
}

func TestTargetWithoutAResultIsAwaited(t *testing.T) {
	for asksNeeded, refused := range map[int]bool{3: false, 1000: true} {
		synctest.Test(t, func(t *testing.T) {
			var output strings.Builder
			c := Call{Shell: &Shell{IO: &cli.IO{Err: &output}}, Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
			asks, announcements, began := 0, 0, time.Now()
			check := func() []readiness.Blocker {
				if asks++; asks == asksNeeded {
					return nil
				}
				return []readiness.Blocker{{Weight: readiness.Unknown, Text: "b was not checked", AwaitsResult: true}}
			}
			err := c.confirmOrRefuse(t.Context(), func() []readiness.Blocker {
				return precheck.AwaitResults(t.Context(), check, func(string) { announcements++ })
			})
			if took := time.Since(began); (exit.Of(err) == exit.Unsafe) != refused || announcements != 1 || took > 130*time.Second {
				t.Errorf("%v after %v and %d announcements", err, took, announcements)
			}
		})
	}
}

func TestAYesHoldsOnlyForWhatWasShown(t *testing.T) {
	var output strings.Builder
	c := Call{Shell: &Shell{IO: &cli.IO{Err: &output}}, Flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
	fault, answer := "a file differs", "y"
	c.prompter = func(string) (given string, _ error) {
		given, answer, fault = answer, "n", "all services would stop"
		return given, nil
	}
	err := c.confirmOrRefuse(t.Context(), func() []readiness.Blocker { return []readiness.Blocker{{Weight: readiness.Harmful, Text: fault}} })
	if exit.Of(err) != exit.Unsafe || !strings.Contains(output.String(), fault) {
		t.Errorf("%v; it said %q", err, &output)
	}
}
