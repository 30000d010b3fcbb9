package inspect

import (
	"testing"

	"systole/agents/mysql/internal/optionfile"
)

func FuzzUpkeep(f *testing.F) {
	f.Add("!includedir /a\nssl_ca = 'b'\n[ERROR] unknown variable 'a=b' wp.[")
	f.Fuzz(func(t *testing.T, text string) {
		optionfile.ParseFile(text)
		refusedOption(1, text, func(string) bool { return false })
		a, _ := optionfile.ParseAccepted(text)
		a.Has(text)
	})
}
