package shell

import (
	"context"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/options"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// Completer returns the tab completions for a command's next argument, given the arguments before it. A command uses
// [Nodes] or [Resources], or builds a Completer with [Words] and [ByPosition].
type Completer func(ctx context.Context, sh *Shell, before []string) []string

// ByPosition completes the nth argument with the nth completer; the last completer repeats.
func ByPosition(each ...Completer) Completer {
	return func(ctx context.Context, sh *Shell, before []string) []string {
		return each[min(len(before), len(each)-1)](ctx, sh, before)
	}
}

// Words completes from a fixed list.
func Words(list ...string) Completer {
	return func(context.Context, *Shell, []string) []string { return list }
}

// completionCIB returns the CIB being edited, or else this node's copy. It returns an empty CIB on an error.
func (sh *Shell) completionCIB(ctx context.Context) *cib.Element {
	if sh.edit != nil {
		return sh.edit.root()
	}
	base, err := sh.Source.ReadLocal(ctx)
	if err != nil {
		return cib.New("cib")
	}
	return base.Root()
}

// Resources completes the id of a resource.
func Resources(ctx context.Context, sh *Shell, _ []string) []string {
	return resourceIDs(sh.completionCIB(ctx))
}

// Services completes the name of a service.
func Services(ctx context.Context, sh *Shell, _ []string) []string {
	doc, err := sh.Source.ReadLocal(ctx)
	if err != nil {
		return nil
	}
	return catalog.NewIndex(status.Unpack(doc.Root(), sh.Now())).Names()
}

// Nodes completes the name of a node.
func Nodes(ctx context.Context, sh *Shell, _ []string) []string {
	return nodeNames(sh.completionCIB(ctx))
}

func completeObjectIDs(ctx context.Context, sh *Shell, _ []string) []string {
	conf := sh.completionCIB(ctx).Child("configuration")
	if conf == nil {
		return nil
	}
	ids, err := clitext.NewDraft(conf).Select(nil, nil)
	if err != nil {
		return nil
	}
	return ids
}

func completeAgents(ctx context.Context, sh *Shell, before []string) []string {
	var out []string
	for _, p := range sh.Agents.Providers(ctx, "") {
		types, err := sh.Agents.List(ctx, "ocf", p)
		if err != nil {
			continue
		}
		for _, t := range types {
			out = append(out, "ocf:"+p+":"+t)
		}
	}
	if devices, err := sh.Agents.List(ctx, "stonith", ""); err == nil {
		for _, d := range devices {
			out = append(out, "stonith:"+d)
		}
	}
	return append(out, "systemd:", "lsb:", "service:")
}

func completeObject(keyword string) Completer {
	switch keyword {
	case "primitive", "rsc_template":
		return completePrimitive
	case "property":
		return func(context.Context, *Shell, []string) []string { return withEqualsSign(options.Properties()) }
	case "rsc_defaults":
		return func(context.Context, *Shell, []string) []string { return withEqualsSign(options.MetaAttributes()) }
	case "op_defaults":
		return func(context.Context, *Shell, []string) []string { return withEqualsSign(options.OperationAttributes()) }
	case "group", "clone", "ms", "tag", "monitor", "rsc_ticket":
		return ByPosition(Words(), Resources)
	case "location":
		return ByPosition(Words(), Resources, Words("inf:", "-inf:", "rule", "role=", "resource-discovery="), Nodes)
	case "colocation":
		return ByPosition(Words(), Words("inf:", "-inf:"), Resources)
	case "order":
		return ByPosition(Words(), Words("Mandatory:", "Optional:", "Serialize:"), Resources)
	case "node":
		return ByPosition(Nodes, Words("attributes", "utilization"))
	}
	return Words()
}

// completePrimitive completes "primitive ID AGENT …" according to the section (params, meta, op) that is being typed.
func completePrimitive(ctx context.Context, sh *Shell, before []string) []string {
	switch len(before) {
	case 0:
		return nil
	case 1:
		return completeAgents(ctx, sh, before)
	}
	section := "params"
	for _, w := range before[2:] {
		switch w {
		case "params", "meta", "utilization", "op", "operations", "op_params", "op_meta":
			section = w
		}
	}
	keywords := []string{"params", "meta", "op", "utilization", "operations"}
	switch section {
	case "meta":
		return append(keywords, withEqualsSign(options.MetaAttributes())...)
	case "op":
		if before[len(before)-1] == "op" {
			return []string{"monitor", "start", "stop", "promote", "demote", "notify"}
		}
		return append(keywords, withEqualsSign(options.OperationAttributes())...)
	case "params":
		id, err := sh.Agents.ParseID(ctx, before[1])
		if err != nil {
			return keywords
		}
		m, err := sh.Agents.Metadata(ctx, id)
		if err != nil {
			return keywords
		}
		for _, p := range m.Parameters {
			keywords = append(keywords, p.Name+"=")
		}
	}
	return keywords
}

func withEqualsSign(names []string) (out []string) {
	for _, n := range names {
		out = append(out, strings.TrimSpace(n)+"=")
	}
	return out
}
