package probe

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"systole/agents/internal/hangcheck"
)

// dialogue is a connection for a line-based protocol: SMTP, FTP, IMAP or POP3. It reads at most maxAnswer bytes.
type dialogue struct {
	net.Conn
	in *bufio.Reader
}

func (d dialogue) send(line string) error {
	_, err := io.WriteString(d, line+"\r\n")
	return err
}

// readLine reads a line, which must begin with one of words, if any are given. If the line is cut off, it returns the read
// error, unless the part that has arrived already matches none of words.
func (d dialogue) readLine(words ...string) (string, error) {
	text, err := d.in.ReadString('\n')
	text = strings.TrimRight(text, "\r\n")
	begins := func(word string) bool {
		return strings.HasPrefix(text, word) || err != nil && strings.HasPrefix(word, text)
	}
	if len(words) > 0 && !slices.ContainsFunc(words, begins) {
		err = hangcheck.Wrong(fmt.Errorf("the server replied %q; expected %s", clip(text), strings.Join(words, " or ")))
	}
	return text, err
}

// readReply reads a reply of SMTP or FTP (RFC 5321 §4.2.1, RFC 959 §4.2), whose code must be among the wanted. A reply
// may have several lines, such as "250-first" and "250 last".
func (d dialogue) readReply(wanted ...string) (code, text string, err error) {
	text, err = d.readLine(wanted...)
	code = text[:min(3, len(text))]
	for more := strings.HasPrefix(text, code+"-"); more; { // even after a wrong code: smtp goes on with HELO
		line, readErr := d.readLine()
		if readErr != nil {
			return "", "", cmp.Or(err, readErr)
		}
		more = line != code && !strings.HasPrefix(line, code+" ")
	}
	if err != nil {
		return "", "", err
	}
	return code, text, nil
}

// command sends a line and reads the reply to it.
func (d dialogue) command(line string, wanted ...string) (code, text string, err error) {
	if err := d.send(line); err != nil {
		return "", "", err
	}
	return d.readReply(wanted...)
}

// smtp checks the greeting and EHLO, or HELO if the server rejects EHLO (RFC 5321).
func (q *request) smtp(ctx context.Context) (success, error) {
	return q.runDialogue(ctx, "QUIT", func(d dialogue) (string, error) {
		_, greeting, err := d.readReply("220")
		if err != nil {
			return "", err
		}
		if _, _, err := d.command("EHLO "+q.Helo, "250"); err != nil {
			if _, _, err := d.command("HELO "+q.Helo, "250"); err != nil {
				return "", err
			}
		}
		return greeting, nil
	})
}

// ftp checks the greeting, and the login if a user is set (RFC 959).
func (q *request) ftp(ctx context.Context) (success, error) {
	return q.runDialogue(ctx, "QUIT", func(d dialogue) (string, error) {
		_, text, err := d.readReply("220")
		if err != nil || q.User == "" {
			return text, err
		}
		secret, err := q.password()
		if err != nil {
			return "", err
		}
		code, text, err := d.command("USER "+q.User, "230", "331")
		if code == "331" {
			_, text, err = d.command("PASS "+secret, "230")
		}
		return text, err
	})
}

// imap checks the greeting, and the login if a user is set (RFC 9051).
func (q *request) imap(ctx context.Context) (success, error) {
	return q.runDialogue(ctx, "z LOGOUT", func(d dialogue) (string, error) {
		text, err := d.readLine("* OK", "* PREAUTH")
		if err != nil || q.User == "" {
			return text, err
		}
		secret, err := q.password()
		if err != nil {
			return "", err
		}
		if err := d.send("a LOGIN " + imapQuoted(q.User) + " " + imapQuoted(secret)); err != nil {
			return "", err
		}
		for strings.HasPrefix(text, "*") && err == nil {
			text, err = d.readLine("*", "a OK")
		}
		return text, err
	})
}

func imapQuoted(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// pop3 checks the greeting, and the login if a user is set (RFC 1939).
func (q *request) pop3(ctx context.Context) (success, error) {
	return q.runDialogue(ctx, "QUIT", func(d dialogue) (string, error) {
		text, err := d.readLine("+OK")
		if err != nil || q.User == "" {
			return text, err
		}
		secret, err := q.password()
		if err != nil {
			return "", err
		}
		for _, command := range []string{"USER " + q.User, "PASS " + secret} {
			if err := d.send(command); err != nil {
				return "", err
			}
			if text, err = d.readLine("+OK"); err != nil {
				return "", err
			}
		}
		return text, nil
	})
}

// runDialogue connects, runs talk, and then sends quitCommand.
func (q *request) runDialogue(ctx context.Context, quitCommand string, talk func(dialogue) (string, error)) (success, error) {
	conn, err := q.dialStream(ctx)
	if err != nil {
		return success{}, err
	}
	defer conn.Close()
	d := dialogue{conn, bufio.NewReader(io.LimitReader(conn, maxAnswer))}
	text, err := talk(d)
	if err != nil {
		return success{}, err
	}
	d.send(quitCommand) // an error here does not change the result
	awaitClose(conn)
	return success{text: clip(text)}, nil
}
