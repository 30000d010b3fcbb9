package cibtools

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// CrmVerify is the program crm_verify, which checks a configuration, and exits with status 78 on errors. -V prints the
// errors, and -VV adds the warnings.
var CrmVerify = cmdline.Tool{
	Name:      "crm_verify",
	About:     "check a configuration",
	Notes:     "\nExamples:\n  crm_verify --live-check -VV\n  crm_verify --xml-file cib.xml -V\n",
	OnCIB:     true,
	Exclusive: []string{xmlInputOptions + " live-check"},
	ReadOnly:  true,
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var d document
		live := fs.BoolP("live-check", "L", false, "check the running cluster, or the file named by CIB_file")
		fs.StringVarP(&d.file, "xml-file", "x", "", "file to check")
		fs.BoolVarP(&d.pipe, "xml-pipe", "p", false, "check the XML on standard input")
		fs.StringVarP(&d.text, "xml-text", "X", "", "the XML to check")
		save := fs.StringP("save-xml", "S", "", "save the checked XML to this file")
		return func(r *cmdline.Call, _ []string) error {
			// Agent metadata is needed only for the warnings of -VV. r.Agents may re-execute this program, so call it before reading stdin.
			var agents cli.Agents
			if r.Verbose > 1 && r.Agents != nil {
				agents = r.Agents(false)
			}
			d.hasText = fs.Changed("xml-text")
			root, name, err := toVerify(r, *live, d)
			if err != nil {
				return err
			}
			if *save != "" {
				if err := source.WriteFile(*save, root.AppendXML(nil)); err != nil {
					return err
				}
			}
			return check(r, root, name, agents, d.file != "" || d.hasText)
		}
	},
}.Run

func toVerify(r *cmdline.Call, live bool, d document) (root *cib.Element, name string, err error) {
	switch {
	case d.given():
		root, err = d.parse(r)
		if err != nil {
			return nil, "", exit.Errorf(exit.Of(err), "%s cannot be read as XML: %w", d.name(), err)
		}
		name = d.name()
	case live:
		c, err := source.Open(r.Getenv).Read(r.Ctx)
		if err != nil {
			return nil, "", err
		}
		root, name = c.Root(), "cib"
	default:
		return nil, "", exit.Errorf(exit.Error, "specify what to check: -L, -x FILE, -X XML or -p")
	}
	if root.Name() != "cib" {
		return nil, "", exit.Errorf(exit.Protocol, "only a complete document, starting with <cib>, can be checked")
	}
	if d.given() && cib.Outdated(root) {
		if _, notes, err := cib.Upgrade(root); err == nil {
			printUpgradeNotes(r, cib.Notes{Lost: notes.Lost}) // an old schema is not worth a message
		}
	}
	if root, _, err = cib.ConvertLegacy(root); err != nil {
		return nil, "", err
	}
	if root.Child("status") == nil { // crmsh and pcs verify a new configuration without a status section
		root = root.Append(cib.New("status"))
	}
	return root, name, nil
}

// check prints the findings. Schema errors are always printed, and the rest according to -V. If imported is true, the
// document may come from Pacemaker, so unsupported features are always printed too.
func check(r *cmdline.Call, root *cib.Element, name string, agents cli.Agents, imported bool) error {
	invalid := false
	printed := make(map[string]bool)
	for _, p := range cib.Validate(root) {
		printed[p.Msg] = true
		if p.Severity == cib.Error {
			invalid = true
			fmt.Fprintf(r.Err, "%s:%d: element %s: validity error : %s (%s)\n", name, p.Line, tagOf(p.Path), p.Msg, p.Path)
		} else if r.Verbose > 1 {
			fmt.Fprintf(r.Err, "(verify) \twarning: %s: %s\n", p.Path, p.Msg)
		}
	}
	if upgraded, _, err := cib.Upgrade(root); err == nil {
		root = upgraded
	}
	found := verify.Check(r.Ctx, root, nil)
	if imported {
		found = append(found, verify.MigrationFindings(root)...)
	}
	if agents != nil {
		found = append(found, verify.Timeouts(r.Ctx, root, agents.Metadata)...)
	}
	for _, f := range found {
		text := f.Msg
		if f.Object != "" {
			text = f.Object + ": " + text
		}
		severe := f.Severity == cib.Error || f.Fails // Fails: a warning that the cluster will not do what is configured
		invalid = invalid || severe
		switch {
		case printed[f.Msg]: // already printed as a schema problem
		case severe && r.Verbose > 0:
			fmt.Fprintf(r.Err, "(verify) \terror: %s\n", text)
		case f.Foreign && imported: // a Pacemaker feature that Systole does not support
			fmt.Fprintf(r.Err, "(verify) \twarning: not kept: %s\n", text)
		case !severe && r.Verbose > 1, (f.Foreign || f.Rank > verify.Ordinary) && r.Verbose > 0:
			fmt.Fprintf(r.Err, "(verify) \twarning: %s\n", text)
		}
	}
	if !invalid {
		return nil
	}
	hint := ""
	if r.Verbose == 0 {
		hint = textMore
	}
	if r.XML != nil {
		return cmdline.ExitSilently(exit.Config)
	}
	return exit.Errorf(exit.Config, "the configuration is not valid%s", hint)
}

// tagOf returns the tag of the last element in a path: "op" for /cib/…/op[@id='x'].
func tagOf(path string) string {
	for strings.HasSuffix(path, "']") {
		i := strings.LastIndex(path, "[@id='")
		if i < 0 {
			break
		}
		path = path[:i]
	}
	path = path[strings.LastIndexByte(path, '/')+1:]
	tag, _, _ := strings.Cut(path, "[")
	return tag
}
