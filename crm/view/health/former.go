package health

import (
	"fmt"
	"strings"

	"systole/crm/command"
	"systole/resources"
)

// This file reads the results of releases up to 1.2, whose agents gave advice only in words. Their records outlast an
// upgrade. The text here is theirs, so it never changes, and no further advice is found in this way.

func formerAdvice(op command.Operation, resource, node string) resources.Advice {
	if strings.Contains(op.Reason(), fmt.Sprintf(`"crm database rebuild %s %s"`, resource, node)) {
		return resources.AdviceRebuild
	}
	return ""
}
