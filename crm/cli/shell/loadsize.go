package shell

import (
	"fmt"
	"strings"

	"systole/crm/config/cib"
)

// checkLoadSize refuses a text, in crm syntax or XML, that is certain to be too large to load into a running cluster.
// current is the root of that cluster's CIB. It only scans the text, because parsing it would need many times its size
// in memory.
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
	// A cluster that is already over the limit may still load as many resources as it has.
	if defined > cib.MaxResources && defined > cib.CountResources(current) {
		return fmt.Errorf("the input defines %d resources, but the limit is %d: move some resources to a second cluster", defined, cib.MaxResources)
	}
	return nil
}
