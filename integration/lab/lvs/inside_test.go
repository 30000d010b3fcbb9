package lvs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"systole/agents/ipvs/control"
	"systole/integration/lab"
	"systole/integration/namespaces/netlab"
)

// insideEnv is set when this test program is started in a machine: then it calls inside and runs no tests.
const insideEnv = "SYSTOLE_LAB_INSIDE"

// program returns the shell command that runs inside in a machine.
func program(words string) string {
	return insideEnv + "=1 /lab/bin/" + filepath.Base(os.Args[0]) + " " + words
}

// inside is the main function in a machine: small servers, and helpers that talk to the director's process.
func inside(args []string) error {
	switch args[0] {
	case "http": // PORT TEXT
		return http.ListenAndServe(":"+args[1], http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, args[2]) }))
	case "udp": // PORT TEXT
		return netlab.EchoUDP(args[1], args[2])
	case "watch": // FILE
		return watch(args[1])
	case "reloads": // FILE TIMES
		times, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		return reloads(args[1], times)
	}
	return fmt.Errorf("unknown command %q", args[0])
}

// watch writes the status of the director's process into a file, again and again. The test reads the file, because
// starting a program for each question would be slow in these machines.
func watch(file string) error {
	for ; ; time.Sleep(200 * time.Millisecond) {
		var output []byte
		if st, err := control.Ask(context.Background(), control.Socket("", "lvs"), control.Request{Do: control.Show}); err == nil {
			if output, err = json.Marshal(st); err != nil {
				return err
			}
		}
		err := os.WriteFile(file+".new", output, 0o644)
		if err == nil {
			err = os.Rename(file+".new", file)
		}
		if err != nil { // the shared directory fails on rare occasions; to end here would leave an old status for ever
			fmt.Fprintln(os.Stderr, err)
		}
	}
}

// statusFile is the file that watch writes, in the machine's directory.
const statusFile = "director.json"

// watched starts watch on a director.
func (s site) watched(n *lab.Node) {
	s.Helper()
	file, err := n.Write(statusFile, "", 0o644)
	s.must(err)
	_, err = n.Spawn(s.Context(), "watch.log", "/bin/sh", "-c", program("watch "+file))
	s.must(err)
}

// status returns the status of the director's process on a machine.
func (s site) status(n *lab.Node) (st control.Status, err error) {
	err = json.Unmarshal([]byte(n.Log(statusFile)), &st)
	return st, err
}

// reloads makes the director reload its file again and again, with and without the text
// of FILE.more.
func reloads(file string, times int) error {
	base, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	more, err := os.ReadFile(file + ".more")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute) // long enough for a slow machine
	defer cancel()
	for i := range times {
		text := base
		if i%2 == 0 {
			text = append(base[:len(base):len(base)], more...)
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			return err
		}
		if _, err := control.Ask(ctx, control.Socket("", "lvs"), control.Request{Do: control.Reload}); err != nil {
			return fmt.Errorf("reload %d: %w", i, err)
		}
	}
	return os.WriteFile(file, base, 0o600)
}
