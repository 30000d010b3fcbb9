// Package chromium controls a Chromium without a window, for tests of the web console. It uses the DevTools
// protocol over two pipes, so it opens no port.
package chromium

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"systole/integration/waittest"
)

// Path returns the path of the browser; an error if it is not installed.
func Path() (string, error) { return exec.LookPath("chromium") }

// Page is a page in a browser of its own. Only one goroutine may use it.
type Page struct {
	cmd     *exec.Cmd
	to      io.WriteCloser
	from    *bufio.Reader
	last    int
	session string
	ended   func() error
}

// Open starts a browser with a profile in an empty directory. It trusts every certificate.
func Open(ctx context.Context, dir string) (*Page, error) {
	path, err := Path()
	if err != nil {
		return nil, err
	}
	theirIn, ourOut, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirIn.Close()
	ourIn, theirOut, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirOut.Close()
	args := []string{"--headless", "--remote-debugging-pipe", "--user-data-dir=" + dir, "--ignore-certificate-errors", "--hide-scrollbars", "--disable-gpu",
		"--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage"}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // it does not start as root without
	}
	p := &Page{cmd: exec.CommandContext(ctx, path, args...), to: ourOut, from: bufio.NewReader(ourIn)}
	p.cmd.ExtraFiles = []*os.File{theirIn, theirOut}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.cmd.Cancel = func() error { return syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) }
	p.cmd.WaitDelay = 5 * time.Second
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	p.ended = sync.OnceValue(p.cmd.Wait)
	var target struct{ TargetID string }
	var attached struct{ SessionID string }
	if err := p.do("Target.createTarget", map[string]any{"url": "about:blank"}, &target); err != nil {
		p.Close()
		return nil, err
	}
	if err := p.do("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached); err != nil {
		p.Close()
		return nil, err
	}
	p.session = attached.SessionID
	return p, nil
}

// Close ends the browser with all its processes.
func (p *Page) Close() {
	p.to.Close()
	_ = p.cmd.Cancel()
	_ = p.ended() // it was killed
}

// do calls a method of the protocol and waits for its answer. It ignores events.
func (p *Page) do(method string, params, out any) error {
	p.last++
	request, err := json.Marshal(map[string]any{"id": p.last, "method": method, "params": params, "sessionId": p.session})
	if p.session == "" {
		request, err = json.Marshal(map[string]any{"id": p.last, "method": method, "params": params})
	}
	if err != nil {
		return err
	}
	if _, err := p.to.Write(append(request, 0)); err != nil {
		return fmt.Errorf("browser, %s: %w", method, err)
	}
	for {
		message, err := p.from.ReadBytes(0)
		if err != nil {
			return fmt.Errorf("browser, %s: %w", method, err)
		}
		var answer struct {
			ID     int
			Result json.RawMessage
			Error  *struct{ Message string }
		}
		if err := json.Unmarshal(message[:len(message)-1], &answer); err != nil {
			return fmt.Errorf("browser, %s: %w", method, err)
		}
		switch {
		case answer.ID != p.last:
			continue
		case answer.Error != nil:
			return fmt.Errorf("browser, %s: %s", method, answer.Error.Message)
		case out == nil:
			return nil
		}
		return json.Unmarshal(answer.Result, out)
	}
}

// View describes the screen.
type View struct {
	Width, Height int
	Dark, Phone   bool
}

// Show sets the size and the colours.
func (p *Page) Show(v View) error {
	scheme := map[bool]string{false: "light", true: "dark"}[v.Dark]
	if err := p.do("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}, {"name": "prefers-reduced-motion", "value": "reduce"}}}, nil); err != nil {
		return err
	}
	return p.do("Emulation.setDeviceMetricsOverride", map[string]any{"width": v.Width, "height": v.Height, "deviceScaleFactor": 1, "mobile": v.Phone}, nil)
}

// Shot saves what is on the screen as a PNG file.
func (p *Page) Shot(path string) error {
	var shot struct{ Data []byte }
	if err := p.do("Page.captureScreenshot", map[string]any{}, &shot); err != nil {
		return err
	}
	return os.WriteFile(path, shot.Data, 0o644)
}

// Go loads an address.
func (p *Page) Go(url string) error { return p.do("Page.navigate", map[string]any{"url": url}, nil) }

// ClearCache makes the browser ask the server again. It keeps its cookies.
func (p *Page) ClearCache() error { return p.do("Network.clearBrowserCache", struct{}{}, nil) }

// Eval runs JavaScript in the page, waits for a promise, and decodes the value into out, which may be nil.
func (p *Page) Eval(script string, out any) error {
	var answer struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails *struct {
			Text      string
			Exception struct{ Description string }
		}
	}
	if err := p.do("Runtime.evaluate", map[string]any{"expression": script, "awaitPromise": true, "returnByValue": true, "userGesture": true}, &answer); err != nil {
		return err
	}
	if e := answer.ExceptionDetails; e != nil {
		return fmt.Errorf("%s: %s %s", script, e.Text, e.Exception.Description)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(answer.Result.Value, out)
}

// Await waits until a condition in JavaScript holds; the error has what the page says.
func (p *Page) Await(ctx context.Context, condition string) error {
	var err error
	isTrue := func() bool {
		var holds bool
		err = p.Eval("!!("+condition+")", &holds)
		return err == nil && holds
	}
	if !waittest.Until(ctx, 50*time.Millisecond, isTrue) {
		var text string
		_ = p.Eval("`${document.body?.innerText}\n(${location.pathname}, ${document.readyState})`", &text)
		return fmt.Errorf("%s did not become true (%v); the page says:\n%s", condition, err, text)
	}
	return nil
}

// Type types a text into the element that has the focus.
func (p *Page) Type(text string) error {
	return p.do("Input.insertText", map[string]any{"text": text}, nil)
}

// Press presses a key such as Enter, Tab or ArrowDown.
func (p *Page) Press(key string) error {
	codes := map[string]int{"Enter": 13, "Tab": 9, "Escape": 27, "ArrowDown": 40, "ArrowRight": 39}
	down := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": codes[key]}
	if key == "Enter" {
		down["text"] = "\r"
	}
	if err := p.do("Input.dispatchKeyEvent", down, nil); err != nil {
		return err
	}
	return p.do("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key, "code": key}, nil)
}
