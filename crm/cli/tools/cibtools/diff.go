package cibtools

import (
	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// differ holds the options of crm_diff.
type differ struct {
	original, changed, patch document
	asCIB, noVersion         bool
}

// CrmDiff is the program crm_diff. It prints the difference of two documents as a patch (exit status 1), or applies a
// patch.
var CrmDiff = cmdline.Tool{
	Name:      "crm_diff",
	About:     "compare two configurations, or apply a patch",
	Notes:     "\nExample:\n  crm_diff --original old.xml --new new.xml > patch.xml\n  crm_diff --original old.xml --patch patch.xml\n",
	OnCIB:     true,
	TextOnly:  true,
	Exclusive: []string{"original-string original", "patch new-string new"},
	ReadOnly:  true,
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var d differ
		fs.StringVarP(&d.original.file, "original", "o", "", "file with the original XML, or - for standard input")
		fs.StringVarP(&d.original.text, "original-string", "O", "", "the original XML, as a string")
		fs.StringVarP(&d.changed.file, "new", "n", "", "file with the new XML, or - for standard input")
		fs.StringVarP(&d.changed.text, "new-string", "N", "", "the new XML, as a string")
		fs.StringVarP(&d.patch.file, "patch", "p", "", "file with a patch to apply, or - for standard input")
		fs.BoolVarP(&d.asCIB, "cib", "c", false, "include versions and the digest in the comparison")
		fs.BoolVarP(&d.noVersion, "no-version", "u", false, "leave versions out of the comparison and the patch")
		stdin := fs.BoolP("stdin", "s", false, "ignored; use - as a file name")
		cmdline.Hide(fs, "stdin")
		return func(r *cmdline.Call, _ []string) error {
			if *stdin {
				r.Ignore("--stdin; use - as a file name to read standard input")
			}
			d.original.hasText, d.changed.hasText = fs.Changed("original-string"), fs.Changed("new-string")
			return d.run(r)
		}
	},
}.Run

func (d *differ) run(r *cmdline.Call) error {
	if d.asCIB && d.noVersion {
		return cmdline.PlainError(exit.Usage, "error: -u/--no-version incompatible with -c/--cib")
	}
	original, err := d.read(r, d.original, "first")
	if err != nil {
		return err
	}
	if d.patch.given() {
		return d.apply(r, original)
	}
	changed, err := d.read(r, d.changed, "second")
	if err != nil {
		return err
	}
	p := cib.Diff(original, d.alignVersion(changed, original))
	if p.Empty() {
		return nil
	}
	if d.noVersion {
		p.Source, p.Target = nil, nil
	}
	out := p.XML()
	if d.asCIB {
		out = out.With("digest", Digest(changed, true))
	}
	printXML(r.Out, out)
	return cmdline.ExitSilently(exit.Error)
}

// alignVersion returns e unchanged or, with --no-version, with the version and writer attributes of original, so that they do not
// differ.
func (d *differ) alignVersion(e, original *cib.Element) *cib.Element {
	if !d.noVersion {
		return e
	}
	for _, name := range []string{"admin_epoch", "epoch", "num_updates", "cib-last-written", "update-origin", "update-client", "update-user"} {
		if value, had := original.Lookup(name); had {
			e = e.With(name, value)
		} else {
			e = e.Without(name)
		}
	}
	return e
}

func (d *differ) read(r *cmdline.Call, doc document, which string) (*cib.Element, error) {
	if !doc.given() {
		return nil, cmdline.PlainError(exit.DataErr, "the %s document is missing: specify the first document with --original, and the second with --new or --patch", which)
	}
	e, err := doc.parse(r)
	if err != nil {
		return nil, cmdline.PlainError(exit.DataErr, "the %s document, %s, cannot be read: %v", which, doc.name(), err)
	}
	return e, nil
}

func (d *differ) apply(r *cmdline.Call, original *cib.Element) error {
	diff, err := d.read(r, d.patch, "second")
	if err != nil {
		return err
	}
	p, err := cib.ParsePatch(diff)
	if err != nil {
		return err
	}
	patched, err := p.Apply(original)
	if err != nil {
		return err
	}
	if digest := diff.Get("digest"); d.asCIB && digest != "" && digest != Digest(patched, true) {
		return exit.Errorf(exit.Digest, "the patch did not produce the expected document: its digest is %s, not %s", Digest(patched, true), digest)
	}
	printXML(r.Out, d.alignVersion(patched, original))
	return nil
}
