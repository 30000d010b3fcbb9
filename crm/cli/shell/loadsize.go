package shell

import (
	"fmt"
	"strings"

	"systole/crm/config/cib"
)

// checkLoadSize refuses a text, in crm syntax or XML, that is certain to be too large for a running cluster whose CIB has the root
// current. It builds nothing: a draft needs many times the memory of its text.
func checkLoadSize(current *cib.Element, text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "<") {
		configuration, _, _ := strings.Cut(text, "<status") // the status is not loaded, so it may have any size
		return cib.CheckRequest(current, configuration)
	}
	defined := 0
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimSpace(line), "primitive ") {
			defined++
		}
	}
	if defined > cib.MaxResources && defined > cib.CountResources(current) {
		return fmt.Errorf("the input defines %d resources, but the limit is %d: move some resources to a second cluster", defined, cib.MaxResources)
	}
	return nil
}
