package shell

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/api/exit"
	"systole/crm/config/redact"
)

// Output is how a command prints its result: as text, or as JSON with -o json. A command makes one with [Shows] or
// [ShowsSeparately], for [Command.Shows].
type Output struct {
	resultType reflect.Type                              // the JSON reference in the manual is generated from it
	text       func(context.Context, *Call) error        // prints the text form
	query      func(context.Context, *Call) (any, error) // returns the result for JSON
}

// Shows makes an Output from a query and a function that prints its result as text. If the query returns
// [ErrStatusOnly], the result is still printed, and the command exits with the error's status.
func Shows[T any](query func(context.Context, *Call) (T, error), print func(*Call, T) error) *Output {
	return ShowsSeparately(func(ctx context.Context, c *Call) error {
		answer, err := query(ctx, c)
		if err != nil && !errors.Is(err, ErrStatusOnly) {
			return err
		}
		return errors.Join(print(c, answer), err)
	}, query)
}

// ErrStatusOnly accompanies a valid result that calls for a non-zero exit status. No error message is printed.
var ErrStatusOnly = fmt.Errorf("%w", ErrReported)

// ShowsSeparately makes an Output whose text is not derived from the query's result, as when a tool prints it.
func ShowsSeparately[T any](text func(context.Context, *Call) error, query func(context.Context, *Call) (T, error)) *Output {
	return &Output{resultType: reflect.TypeFor[T](), text: text, query: func(ctx context.Context, c *Call) (any, error) { return query(ctx, c) }}
}

// ShowsJSONWith returns an Output that behaves as usual does, unless the boolean option flag is given. Then it runs query
// instead, and always prints the result as JSON.
func ShowsJSONWith[T any](flag string, query func(context.Context, *Call) (T, error), usual *Output) *Output {
	flagged := func(c *Call) bool {
		yes, _ := c.Flags.GetBool(flag)
		return yes
	}
	return &Output{
		resultType: usual.resultType,
		text: func(ctx context.Context, c *Call) error {
			if !flagged(c) {
				return usual.text(ctx, c)
			}
			answer, err := query(ctx, c)
			if err != nil {
				return err
			}
			return c.PrintJSON(answer)
		},
		query: func(ctx context.Context, c *Call) (any, error) {
			if !flagged(c) {
				return usual.query(ctx, c)
			}
			return query(ctx, c)
		},
	}
}

func printValue[T any](c *Call, answer T) error {
	c.IO.Printf("%v", answer)
	return nil
}

func printLines(c *Call, lines []string) error {
	for _, l := range lines {
		c.IO.Println(l)
	}
	return nil
}

// leaves returns the runnable commands below a level, by their paths, without the duplicates below "configure".
func leaves(level *Command) map[string]*Command {
	all := map[string]*Command{}
	for _, c := range level.Sub {
		switch {
		case !c.isLevel():
			all[strings.Join(c.path(), " ")] = c
		case level.Name != "configure": // "configure cib" and "configure ra" repeat top-level commands
			maps.Copy(all, leaves(c))
		}
	}
	return all
}

// Answers returns the type of each command's JSON result, by the command's path. The manual is generated from them.
func Answers(root *Command) map[string]reflect.Type {
	all := map[string]reflect.Type{}
	for path, c := range leaves(root) {
		if c.Shows != nil {
			all[path] = c.Shows.resultType
		}
	}
	return all
}

func (s *Output) run(ctx context.Context, c *Call) error {
	switch o, _ := c.Flags.GetString("output"); o {
	case "text":
		return s.text(ctx, c)
	case "json":
	default:
		return exit.Errorf(exit.Usage, "--output must be text or json, not %q", o)
	}
	answer, err := s.query(ctx, c)
	if err != nil && !errors.Is(err, ErrStatusOnly) {
		return err
	}
	return errors.Join(c.PrintJSON(answer), err)
}

func outputFlag(fs *pflag.FlagSet) {
	fs.StringP("output", "o", "text", "output `FORMAT`, text or json")
}

// takeOutput removes a final "-o json" or "-o text" from raw arguments. Elsewhere, -o may belong to the command.
func takeOutput(args []string) (rest []string, format string) {
	if n := len(args); n >= 2 && (args[n-2] == "-o" || args[n-2] == "--output") && (args[n-1] == "json" || args[n-1] == "text") {
		return args[:n-2], args[n-1]
	}
	if n := len(args); n >= 1 {
		if format, ok := strings.CutPrefix(args[n-1], "--output="); ok {
			return args[:n-1], format
		}
	}
	return args, "text"
}

// PrintJSON prints a result as -o json does.
func (c *Call) PrintJSON(answer any) error {
	enc := json.NewEncoder(c.IO.Out)
	enc.SetIndent("", "  ")
	return enc.Encode(normalizeForJSON(reflect.ValueOf(answer)).Interface())
}

// normalizeForJSON returns a deep copy of a result in which slices and maps are not nil, times are in UTC, and values
// with secret-looking names are masked.
func normalizeForJSON(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			out = reflect.New(v.Type().Elem())
			out.Elem().Set(normalizeForJSON(v.Elem()))
		}
	case reflect.Interface:
		if !v.IsNil() {
			out.Set(normalizeForJSON(v.Elem()))
		}
	case reflect.Slice:
		out.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i := range v.Len() {
			out.Index(i).Set(normalizeForJSON(v.Index(i)))
		}
	case reflect.Map:
		out.Set(reflect.MakeMapWithSize(v.Type(), v.Len()))
		for _, key := range v.MapKeys() {
			value := normalizeForJSON(v.MapIndex(key))
			if key.Kind() == reflect.String && value.Kind() == reflect.String {
				value = masked(key.String(), value)
			}
			out.SetMapIndex(key, value)
		}
	case reflect.Struct:
		if t, ok := v.Interface().(time.Time); ok {
			return reflect.ValueOf(t.UTC())
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				out.Field(i).Set(normalizeForJSON(v.Field(i)))
			}
		}
		name, value := out.FieldByName("Name"), out.FieldByName("Value")
		if name.Kind() == reflect.String && value.Kind() == reflect.String {
			value.Set(masked(name.String(), value))
		}
	}
	return out
}

func masked(name string, value reflect.Value) reflect.Value {
	return reflect.ValueOf(redact.Value(name, value.String())).Convert(value.Type())
}
