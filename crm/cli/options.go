package cli

import "github.com/spf13/pflag"

// OptionUsages returns the help for the options of fs, with a switch shown as it is typed: --force.
func OptionUsages(fs *pflag.FlagSet) string {
	shown := pflag.NewFlagSet(fs.Name(), pflag.ContinueOnError)
	shown.SortFlags = fs.SortFlags
	fs.VisitAll(func(option *pflag.Flag) {
		copied := *option
		if option.Value.Type() == "bool" {
			// pflag appends "[=true|false]" to the name if the value has the method IsBoolFlag, which this hides.
			copied.Value = struct{ pflag.Value }{option.Value}
		}
		shown.AddFlag(&copied)
	})
	return shown.FlagUsages()
}
