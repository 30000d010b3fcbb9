// Package alerttest has an SMTP server and an SNMP receiver for tests. They record what they receive, and forward nothing.
package alerttest

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// Mail is the transcript of what a client has sent in one SMTP connection.
type Mail struct {
	Transcript string
	Taken      time.Time // when the server accepted the message
}

// maxWaiting is how many mails or notifications are buffered until the test reads them.
const maxWaiting = 100

// Mails runs an SMTP server at addr until the test ends. It accepts every recipient but nobody@, and returns its address.
func Mails(t *testing.T, addr string) (at string, mails <-chan Mail) {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	all := make(chan Mail, maxWaiting)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				serveSMTP(c, all)
			}()
		}
	}()
	return l.Addr().String(), all
}

func serveSMTP(c net.Conn, all chan<- Mail) {
	var m Mail
	lines := bufio.NewScanner(c)
	answer := func(s string) { io.WriteString(c, s+"\r\n") }
	inMessage := false
	for answer("220 here"); lines.Scan(); {
		line := lines.Text()
		m.Transcript += line + "\n"
		switch verb, _, _ := strings.Cut(line, " "); {
		case inMessage && line != ".":
		case inMessage:
			inMessage, m.Taken = false, time.Now()
			answer("250 taken")
		case verb == "EHLO":
			answer("250-here\r\n250 AUTH PLAIN")
		case verb == "DATA":
			inMessage = true
			answer("354 go on")
		case verb == "RCPT" && strings.Contains(line, "<nobody@"):
			answer("550 no such user")
		case verb == "QUIT":
			answer("221 bye")
			all <- m
			return
		default:
			answer("250 ok")
		}
	}
}
