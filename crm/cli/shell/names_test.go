package shell

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
)

func TestUnitIsTakenForItsResource(t *testing.T) {
	unit := cib.New("primitive", "id", "mail-unit", "class", "systemd", "type", "postfix@-")
	root := cib.New("cib").Append(cib.New("configuration").Append(cib.New("resources").Append(unit)))
	for word, suggested := range map[string]bool{"postfix": true, "postfix@-.service": true, "dovecot": false} {
		if err := noResource(root, word); strings.Contains(err.Error(), "did you mean mail-unit?") != suggested {
			t.Errorf("%s: %v", word, err)
		}
	}
}
