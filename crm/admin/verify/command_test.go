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
		if !refused && hasShellSyntax(command) {
			t.Errorf("%s gets a warning", command)
		}
		if (err != nil) != refused || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want refused: %v", command, err, refused)
		}
	}
}

// Releases accepted these, and a program may work with them.
func TestHarmlessShellSyntaxIsOnlyAWarning(t *testing.T) {
	for _, command := range []string{
		"/opt/one >/dev/null", "/opt/one 2>&1", "/opt/one &", "/opt/one --host=$HOSTNAME", "/opt/one `hostname`",
		"/usr/bin/find /run -exec /bin/true {} ;",
	} {
		if err := Command(command); err != nil || !hasShellSyntax(command) {
			t.Errorf("%s: got %v, want only a warning", command, err)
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
