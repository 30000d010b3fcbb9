package cmdline

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"systole/crm/cli"
)

// toy prints the options and words that reach it.
var toy = Tool{
	Name: "toy",
	Commands: []Command{
		{Name: "count", ReadOnly: true},
		{Name: "list", ReadOnly: true},
		{Name: "show", Takes: "node tag forget", ReadOnly: true, WritesWith: "forget"},
		{Name: "ban", Takes: "node tag timeout"},
		{Name: "erase", Refuses: "node"},
	},
	Precedence: "count",
	Exclusive:  []string{"node tag"},
	Narrowing:  "node",
	Flags: func(fs *pflag.FlagSet) Work {
		fs.String("node", "", "")
		fs.String("tag", "", "")
		fs.String("timeout", "", "")
		fs.Bool("forget", false, "")
		Alias(fs, "host", "", "node")
		return func(c *Call, words []string) error {
			fs.Visit(func(f *pflag.Flag) {
				words = append(words, strings.TrimSuffix("--"+f.Name+"="+f.Value.String(), "=true"))
			})
			c.Printf("%s", strings.Join(words, " "))
			return nil
		}
	},
}

func runToy(t *testing.T, line string) (status int, out, errs string) {
	var stdout, stderr bytes.Buffer
	status = toy.Run(t.Context(), &cli.IO{Out: &stdout, Err: &stderr}, strings.Fields(line))
	return status, stdout.String(), stderr.String()
}

func TestHarmlessPartsAreIgnored(t *testing.T) {
	for line, want := range map[string]string{
		"--erase --timeout=1":           "--erase",
		"--list --host=a --timeout=1 b": "--list",
		"--list --show":                 "--show",
		"--show --list":                 "--list",
		"--count --list":                "--count",
		"--list --ban":                  "--ban",
		"--show --node=a --host=b":      "--show --node=b",
		"--show --tag=t --node=a":       "--show --node=a",
		"--show --node=":                "--show",
		"--ban --timeout=1 --timeout=2": "--ban --timeout=2",
	} {
		status, out, errs := runToy(t, line)
		oneWarning := strings.HasPrefix(errs, "toy: warning: ignoring ") && strings.Count(errs, "\n") == 1
		if status != 0 || out != want || !oneWarning {
			t.Errorf("%s: status %d, ran as %q, said %q", line, status, out, errs)
		}
		_, _, errs = runToy(t, want)
		if errs != "" {
			t.Errorf("%s: said %q", want, errs)
		}
	}
}

func TestAnotherChangeIsRefused(t *testing.T) {
	for _, line := range []string{
		"--erase --node=a", "--erase --host=a", "--ban b", "--ban --node=", "--ban --node=a --host=b", "--ban --node=a --tag=t",
		"--ban --list", "--count --ban", "--ban --erase", "--show --forget b", "--erase --timeout=1 b",
	} {
		status, out, errs := runToy(t, line)
		if status != 64 || out != "" || strings.Contains(errs, "ignoring") {
			t.Errorf("%s: status %d, ran as %q, said %q", line, status, out, errs)
		}
	}
}

// Only one command ever reaches the tool, and a change that was asked for is never dropped.
func FuzzChoose(f *testing.F) {
	f.Add([]byte{1, 3, 5})
	f.Add([]byte{4, 2, 9})
	words := strings.Fields("--count --list --show --ban --erase --node=a --host= --tag=t --timeout=1 --forget b")
	f.Fuzz(func(t *testing.T, picks []byte) {
		line := ""
		for _, p := range picks {
			line += " " + words[int(p)%len(words)]
		}
		status, out, _ := runToy(t, line)
		commands := 0
		for _, c := range toy.Commands {
			commands += strings.Count(out, c.Name)
			dropped := strings.Contains(line, c.Name) && !strings.Contains(out, c.Name)
			if commands > 1 || status == 0 && dropped && !c.ReadOnly {
				t.Fatalf("%s ran as %s", line, out)
			}
		}
	})
}
