package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// outside is the part that runs outside the lab. It makes the scratch directory, starts this program again inside the
// lab, and then checks that nothing is left behind.
func outside(keep bool) error {
	if keep {
		if dir, err := keptDir(); err == nil {
			return fmt.Errorf("a demo is already running in %s; end it with: make demo-down", dir)
		}
	}
	before := inspectHost()
	dir, err := os.MkdirTemp("", "systole-") // the path must be short, because it has sockets, whose paths may have 107 characters
	if err != nil {
		return err
	}
	os.Setenv(nscluster.DirEnv, dir)
	var inherited []*os.File
	if keep {
		f, err := openControlSocket()
		if err != nil {
			return err
		}
		defer f.Close()
		inherited = append(inherited, f)
	}
	code, _ := netlab.Enter(keep, inherited...)
	if keep && code == 0 {
		return os.WriteFile(keptFile(), []byte(dir), 0o600)
	}
	if code != 0 {
		saveLogs(dir)
	}
	os.Unsetenv(nscluster.DirEnv)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if left := before.missing(inspectHost(), dir); len(left) > 0 {
		return fmt.Errorf("left behind: %s", strings.Join(left, "; "))
	}
	if code != 0 {
		return errSilent
	}
	return nil
}

// saveLogs keeps the daemons' logs of a run that failed.
func saveLogs(dir string) {
	logs, _ := filepath.Glob(filepath.Join(dir, "*", "*.log"))
	deeper, _ := filepath.Glob(filepath.Join(dir, "*", "*", "*.log")) // of several clusters in one run
	logs = append(logs, deeper...)
	if len(logs) == 0 {
		return
	}
	kept := filepath.Join(filepath.Dir(keptFile()), "demo-logs")
	os.RemoveAll(kept)
	for _, log := range logs {
		text, err := os.ReadFile(log)
		if err != nil {
			continue
		}
		name, _ := filepath.Rel(dir, log)
		to := filepath.Join(kept, strings.ReplaceAll(name, "/", "-"))
		if os.MkdirAll(kept, 0o755) == nil {
			os.WriteFile(to, text, 0o644)
		}
	}
	fmt.Fprintln(os.Stderr, "the daemons' logs are in", kept)
}

// surroundings are the parts of this machine that a run must not change.
type surroundings struct {
	links  []string
	mounts []string
}

func inspectHost() surroundings {
	var s surroundings
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		s.links = append(s.links, i.Name)
	}
	mounts, _ := os.ReadFile("/proc/self/mounts")
	s.mounts = strings.Split(strings.TrimSpace(string(mounts)), "\n")
	return s
}

// missing lists everything that a run has left behind, also processes of the lab.
func (s surroundings) missing(after surroundings, dir string) []string {
	var left []string
	for _, l := range after.links {
		if !slices.Contains(s.links, l) {
			left = append(left, "link "+l)
		}
	}
	for _, m := range after.mounts {
		if !slices.Contains(s.mounts, m) && strings.Contains(m, dir) {
			left = append(left, "mount "+m)
		}
	}
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		processes := carrying(nscluster.DirEnv + "=" + dir)
		if len(processes) == 0 {
			return left
		}
		if time.Now().After(end) {
			return append(left, "processes "+strings.Join(processes, " "))
		}
	}
}

// carrying returns the process ids of all processes with an environment variable.
func carrying(variable string) []string {
	var pids []string
	all, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, path := range all {
		env, err := os.ReadFile(path)
		if err == nil && slices.Contains(strings.Split(string(env), "\x00"), variable) {
			pids = append(pids, filepath.Base(filepath.Dir(path)))
		}
	}
	return pids
}

// keptFile returns the file with the directory of a kept demo.
func keptFile() string {
	self, err := os.Executable()
	if err != nil {
		self = os.Args[0]
	}
	build := filepath.Join(filepath.Dir(self), "..", "build")
	os.MkdirAll(build, 0o755)
	return filepath.Join(build, "demo.dir")
}

var errNoDemo = errors.New("no demo is running; start one with: make demo KEEP=1")

func keptDir() (string, error) {
	dir, err := os.ReadFile(keptFile())
	if err != nil || len(carrying(nscluster.DirEnv+"="+string(dir))) == 0 {
		return "", errNoDemo
	}
	return string(dir), nil
}

// down ends a kept demo by a command on its control socket.
func down() error {
	dir, err := keptDir()
	if err != nil {
		return err
	}
	if err := sendCommand(dir, "down"); err != nil {
		return err
	}
	if left := inspectHost().missing(surroundings{}, dir); len(left) > 0 {
		return fmt.Errorf("left behind: %s", strings.Join(left, "; "))
	}
	return errors.Join(os.RemoveAll(dir), os.Remove(keptFile()))
}

// sendCommand sends a command to a kept demo and returns its error.
func sendCommand(dir, what string) error {
	c, err := net.Dial("unix", filepath.Join(dir, controlName))
	if err != nil {
		return fmt.Errorf("the demo in %s: %w", dir, err)
	}
	defer c.Close()
	if _, err := fmt.Fprintln(c, what); err != nil {
		return err
	}
	answer, err := io.ReadAll(c)
	if err == nil && len(answer) > 0 {
		err = errors.New(strings.TrimSpace(string(answer)))
	}
	return err
}

// power cuts the power of a node in a kept demo, or switches it on again.
func power(verb, node string) error {
	dir, err := keptDir()
	if err != nil {
		return err
	}
	return sendCommand(dir, verb+" "+node)
}

// execOn runs a command on a node of a kept demo, on this terminal.
func execOn(node string, argv []string) error {
	dir, err := keptDir()
	if err != nil {
		return err
	}
	bin, err := binDir()
	if err != nil {
		return err
	}
	nodeDir := filepath.Join(dir, node)
	code, err := netlab.Attach(context.Background(), nodeDir, nscluster.Env(bin, nodeDir), [3]*os.File{os.Stdin, os.Stdout, os.Stderr}, argv...)
	if err != nil {
		return fmt.Errorf("%s: %w", node, err)
	}
	if code != 0 {
		os.Exit(code)
	}
	return nil
}

// controlName is the socket on which a kept demo waits for commands.
const controlName = "control.sock"

// serveUntilDown carries out the commands of [tell] until the command down or a signal comes.
func serveUntilDown(ctx context.Context, dir string, do func(verb, node string) error) error {
	l, err := net.Listen("unix", filepath.Join(dir, controlName))
	if err != nil {
		return err
	}
	defer l.Close()
	if err := netlab.Detach(); err != nil {
		return err
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	for fd := range 3 { // from now on this process must not use the terminal
		syscall.Dup3(int(null.Fd()), fd, 0)
	}
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	for {
		c, err := l.Accept()
		if err != nil {
			return nil
		}
		line, _ := bufio.NewReader(c).ReadString('\n') // an empty command also means down
		verb, node, more := strings.Cut(strings.TrimSpace(line), " ")
		if more {
			if err := do(verb, node); err != nil {
				fmt.Fprintln(c, err)
			}
		}
		c.Close()
		if !more {
			return nil
		}
	}
}
