package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// holdEnv makes this program the other process of a test: it locks as many bytes of the file as stand behind the path, until its
// standard input ends.
const holdEnv = "SYSTOLE_TEST_HOLD"

func TestMain(m *testing.M) {
	if path, bytes, held := strings.Cut(os.Getenv(holdEnv), "|"); held {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err == nil {
			err = unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Len: int64(len(bytes))})
		}
		if err != nil {
			panic(err)
		}
		os.Stdout.WriteString("locked\n")
		os.Stdin.Read(make([]byte, 1))
		return
	}
	os.Exit(m.Run())
}

// A second daemon must not end the first one, whose resources it would take over. A deputy gives way.
func TestOneDaemon(t *testing.T) {
	for _, c := range []struct {
		holder string
		length int
		want   string
	}{{"a daemon", daemonLock, "another daemon is already running"}, {"a deputy", deputyLock, ""}} {
		t.Run(c.holder, func(t *testing.T) {
			file, err := os.Create(filepath.Join(t.TempDir(), deputyName))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			other := exec.Command(os.Args[0])
			other.Env = append(os.Environ(), holdEnv+"="+file.Name()+"|"+strings.Repeat("x", c.length))
			in, _ := other.StdinPipe()
			out, _ := other.StdoutPipe()
			if err := other.Start(); err != nil {
				t.Fatal(err)
			}
			defer other.Wait()
			defer in.Close()
			if line, err := bufio.NewReader(out).ReadString('\n'); err != nil {
				t.Fatal(line, err)
			}
			switch err := (&deputy{file: file}).acquireLock(); {
			case c.want == "" && err != nil:
				t.Errorf("the lock of %s is not taken over: %v", c.holder, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
