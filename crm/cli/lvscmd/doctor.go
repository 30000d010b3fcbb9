package lvscmd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/lvs/doctor"
)

func lvsDoctorFlags(fs *pflag.FlagSet) {
	fs.Bool("local", false, "print this node's network setup as JSON, without diagnosing it")
	fs.String("questions", "", "with --local, also run the checks requested in the JSON file `FILE` (- for standard input)")
}

// doctorShows prints the findings of crm lvs doctor or, with --local, this node's facts as JSON.
func doctorShows() *shell.Output {
	return shell.ShowsJSONWith("local", lvsLocal, shell.Shows(lvsFindings, printFindings))
}

// lvsFindings diagnoses all nodes. It returns [exit.Unsatisfied] with the findings if there are any.
func lvsFindings(ctx context.Context, c *shell.Call) ([]doctor.Finding, error) {
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	findings, err := doctor.Examine(ctx, doctor.Cluster(client), doctor.Directors(base.Root(), c.Now()))
	if err == nil && len(findings) > 0 {
		return findings, exit.With(exit.Unsatisfied, shell.ErrStatusOnly)
	}
	return findings, source.WithExitCode(err)
}

func printFindings(c *shell.Call, findings []doctor.Finding) error {
	if len(findings) == 0 {
		c.IO.Println("nothing is wrong")
	}
	c.IO.Printf("%s", doctor.Text(findings))
	return nil
}

// lvsLocal collects this node's facts, for --local.
func lvsLocal(ctx context.Context, c *shell.Call) (f doctor.Facts, err error) {
	var q doctor.Questions
	if file, _ := c.Flags.GetString("questions"); file != "" {
		text, err := c.ReadInput(file)
		if err != nil {
			return f, err
		}
		if err := json.Unmarshal(text, &q); err != nil {
			return f, exit.With(exit.DataErr, fmt.Errorf("cannot parse the JSON request in %s: %w", file, err))
		}
	}
	name, err := os.Hostname()
	if err != nil {
		return f, err
	}
	return doctor.Collect(ctx, name, q), nil
}
