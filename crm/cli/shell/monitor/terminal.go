package monitor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gdamore/tcell/v3"
	"github.com/gdamore/tcell/v3/color"
	"github.com/gdamore/tcell/v3/tty"
	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// open takes over the terminal; kind is $TERM. A terminal without cursor movement gets line-by-line output.
func open(kind string) (terminal, error) {
	if kind == "" || kind == "dumb" {
		return openDumb()
	}
	std, err := tty.NewStdIoTty() // /dev/tty is not there without a controlling terminal
	if err != nil {
		return nil, err
	}
	s, err := tcell.NewTerminfoScreenFromTty(std, tcell.OptNegotiation(false)) // an old terminal would print the queries as text
	if err != nil {
		return nil, err
	}
	if err := s.Init(); err != nil {
		return nil, err
	}
	t := &fullScreen{screen: s, pressed: make(chan Key), ended: make(chan struct{})}
	go t.read()
	return t, nil
}

// fullScreen is a terminal with cursor movement, driven by tcell.
type fullScreen struct {
	screen  tcell.Screen
	pressed chan Key
	ended   chan struct{}
}

// styles maps the styles to tcell's. Without colour support it sets no colours, which would be drawn as reverse video.
func styles(colours bool) map[Style]tcell.Style {
	d := tcell.StyleDefault
	s := map[Style]tcell.Style{Plain: d, Quiet: d.Dim(true), Good: d, Warning: d.Bold(true), Alert: d.Bold(true), Selected: d.Reverse(true)}
	if colours {
		s[Good], s[Warning], s[Alert] = d.Foreground(color.Green), d.Foreground(color.Olive), s[Alert].Foreground(color.Red)
	}
	return s
}

func (t *fullScreen) show(m Model) {
	t.screen.Clear()
	width, height := t.screen.Size()
	styles := styles(t.screen.Colors() > 0)
	for y, l := range m.View(width, height) {
		x := 0
		for _, s := range l {
			for rest := s.Text; rest != "" && x < width; {
				var w int
				rest, w = t.screen.Put(x, y, rest, styles[s.Style])
				x += max(w, 1)
			}
		}
	}
	t.screen.Show()
}

var keyNames = map[tcell.Key]Key{
	tcell.KeyUp: "up", tcell.KeyDown: "down", tcell.KeyLeft: "left", tcell.KeyRight: "right", tcell.KeyPgUp: "pgup", tcell.KeyPgDn: "pgdn",
	tcell.KeyHome: "home", tcell.KeyEnd: "end", tcell.KeyEnter: "enter", tcell.KeyEscape: "esc", tcell.KeyTab: "tab", tcell.KeyCtrlC: "ctrl-c",
	tcell.KeyBackspace: "backspace",
}

// read forwards key presses. After a resize it sends the empty key, which only causes a redraw.
func (t *fullScreen) read() {
	defer close(t.pressed)
	for e := range t.screen.EventQ() {
		var k Key
		switch e := e.(type) {
		case *tcell.EventKey:
			k = keyNames[e.Key()]
			if e.Key() == tcell.KeyRune {
				k = Key(e.Str())
			}
		case *tcell.EventResize:
			t.screen.Sync()
		default:
			continue
		}
		select {
		case t.pressed <- k:
		case <-t.ended:
			return
		}
	}
}

func (t *fullScreen) keys() <-chan Key { return t.pressed }

func (t *fullScreen) close() {
	close(t.ended)
	t.screen.Fini()
}

// dumb is a terminal without cursor movement. The whole screen is printed again whenever it has changed.
type dumb struct {
	before  *term.State
	last    []string
	pressed chan Key
	ended   chan struct{}
}

func openDumb() (terminal, error) {
	before, err := term.MakeRaw(int(os.Stdin.Fd()))
	if err != nil {
		return nil, err
	}
	t := &dumb{before: before, pressed: make(chan Key), ended: make(chan struct{})}
	go t.read()
	return t, nil
}

// keyPollInterval is how soon the reader notices that the terminal is closed. It uses poll(2), because a blocking read
// could not be interrupted, and would steal the next key from the shell.
const keyPollInterval = 50 * time.Millisecond

func (t *dumb) read() {
	defer close(t.pressed)
	typed := make([]byte, 64)
	for in := []unix.PollFd{{Fd: int32(os.Stdin.Fd()), Events: unix.POLLIN}}; ; {
		select {
		case <-t.ended:
			return
		default:
		}
		if n, err := unix.Poll(in, int(keyPollInterval.Milliseconds())); n == 0 || errors.Is(err, unix.EINTR) {
			continue
		}
		n, err := os.Stdin.Read(typed)
		if err != nil {
			return
		}
		for _, r := range string(typed[:n]) {
			k := Key(r)
			switch r {
			case '\x03':
				k = "ctrl-c"
			case '\r', '\n':
				k = "enter"
			case '\t':
				k = "tab"
			case '\b', 127:
				k = "backspace"
			case 27:
				k = "esc"
			}
			select {
			case t.pressed <- k:
			case <-t.ended:
				return
			}
		}
	}
}

func (t *dumb) show(m Model) {
	width, height, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil || width == 0 || height == 0 {
		width, height = 80, 24
	}
	lines := plain(m.frozen().View(width-1, height-1)) // the last line is for the cursor
	if slices.Equal(lines, t.last) {
		return
	}
	t.last = lines
	fmt.Print(strings.Join(lines, "\r\n") + "\r\n")
}

func (t *dumb) keys() <-chan Key { return t.pressed }

func (t *dumb) close() {
	close(t.ended)
	for range t.pressed { // wait until the goroutine that reads the keyboard has ended
	}
	term.Restore(int(os.Stdin.Fd()), t.before)
}
