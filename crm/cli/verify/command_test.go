package verify

import (
	"strings"
	"testing"
)

func TestShellSyntaxInCommands(t *testing.T) {
	for command, refused := range map[string]bool{
		"/opt/one && /opt/two":                        true,
		"/opt/one&&/opt/two":                          true,
		"/opt/one hunter2; /opt/two":                  true,
		"/opt/one | /opt/two":                         true,
		"/opt/one >/dev/null":                         true,
		"/opt/one 2>&1":                               true,
		"/opt/one &":                                  true,
		"/opt/one --host=$HOSTNAME":                   true,
		"/opt/one `hostname`":                         true,
		`/usr/bin/curl -H "Bearer ${SYSTOLE_SECRET}"`: true,
		`/opt/refresh '$SYSTOLE_NODE'`:                true,
		"":                                            false,
		"/opt/one https://api.example.org/?a=1&b=2":   false,
		`/usr/bin/pgrep ^nginx$`:                      false,
		`/usr/bin/find /run -exec /bin/true {} ';'`:   false,
		`/usr/bin/awk '$1 > 2' /proc/loadavg`:         false,
		`/bin/sh -c "/opt/one $SYSTOLE_NODE && true"`: false,
	} {
		err := Command(command)
		if (err != nil) != refused || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want refused: %v", command, err, refused)
		}
	}
}

// The remedy that the error names is always accepted.
func FuzzCommand(f *testing.F) {
	f.Add(`/opt/one "$SYSTOLE_NODE" && /opt/two`)
	f.Fuzz(func(t *testing.T, script string) {
		command := "/bin/sh -c '" + strings.ReplaceAll(script, "'", "") + "'"
		if err := Command(command); err != nil {
			t.Errorf("%s: %v", command, err)
		}
	})
}
