package alerts

import (
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/smtp"
	"net/textproto"
	"slices"
	"strings"
)

// extension reports whether the server has an SMTP extension, and with which parameters. Package smtp misses keywords in lower
// case and the old form AUTH=LOGIN. So if it finds nothing, EHLO is sent again (RFC 5321, 4.1.4), and the reply is parsed here.
func extension(s *smtp.Client, ehlo, keyword string) (has bool, params string) {
	if has, params = s.Extension(keyword); has {
		return has, strings.ToUpper(params)
	}
	if code, list, err := smtpCommand(s, "EHLO "+ehlo); err == nil && code == 250 {
		for _, line := range strings.Split(strings.ToUpper(list), "\n")[1:] {
			if word, rest, _ := strings.Cut(strings.Replace(line, "=", " ", 1), " "); word == keyword {
				has, params = true, strings.TrimSpace(params+" "+rest)
			}
		}
	}
	return has, params
}

// startTLS switches to TLS if the server offers that.
func startTLS(s *smtp.Client, ehlo string, secure *tls.Config) error {
	if offered, _ := extension(s, ehlo, "STARTTLS"); !offered {
		return nil
	}
	return s.StartTLS(secure)
}

func smtpCommand(s *smtp.Client, line string) (code int, text string, err error) {
	if err := s.Text.PrintfLine("%s", line); err != nil {
		return 0, "", err
	}
	return s.Text.ReadResponse(0)
}

// Replies to AUTH (RFC 4954).
const (
	authAccepted    = 235
	authChallenge   = 334
	authUnsupported = 504
)

// login authenticates with the first mechanism that the server offers and supports. After a refusal it tries no other. An
// eavesdropper can recover the password from all of them, even CRAM-MD5, so TLS is required unless the server is local.
func login(s *smtp.Client, ehlo string, local bool, user, password string) error {
	if _, encrypted := s.TLSConnectionState(); !encrypted && !local {
		return errors.New("refusing to send the password over an unencrypted connection: use a port with TLS (587 or 465), and do not set tls=no")
	}
	_, list := extension(s, ehlo, "AUTH")
	err := fmt.Errorf("the server offers %s, but Systole needs the login method PLAIN, LOGIN or CRAM-MD5; if the server needs no login, omit the user attribute", cmp.Or(OneLine(list), "no authentication"))
	for _, a := range []smtp.Auth{
		&scriptedAuth{"PLAIN", []byte("\x00" + user + "\x00" + password), nil},
		&scriptedAuth{"LOGIN", nil, []string{user, password}},
		smtp.CRAMMD5Auth(user, password),
	} {
		mechanism, first, _ := a.Start(nil) // none of these can fail
		if !slices.Contains(strings.Fields(list), mechanism) {
			continue
		}
		err = exchange(s, a, strings.TrimSpace("AUTH "+mechanism+" "+base64.StdEncoding.EncodeToString(first)))
		if reply, ok := errors.AsType[*textproto.Error](err); !ok || reply.Code != authUnsupported {
			break
		}
	}
	return err
}

// exchange sends an AUTH command and answers the challenges. Unlike [smtp.Client.Auth], it keeps the connection after a refusal.
func exchange(s *smtp.Client, a smtp.Auth, line string) error {
	for {
		code, text, err := smtpCommand(s, line)
		if err != nil || code == authAccepted {
			return err
		}
		if code != authChallenge {
			return &textproto.Error{Code: code, Msg: text}
		}
		challenge, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return fmt.Errorf("cannot read the server's challenge: %w", err)
		}
		answer, err := a.Next(challenge, true)
		if err != nil {
			return err
		}
		line = base64.StdEncoding.EncodeToString(answer)
	}
}

// scriptedAuth is an smtp.Auth that sends fixed answers and ignores the prompts, whose wording differs among servers.
type scriptedAuth struct {
	mechanism string
	first     []byte
	later     []string
}

func (a *scriptedAuth) Start(*smtp.ServerInfo) (string, []byte, error) {
	return a.mechanism, a.first, nil
}

func (a *scriptedAuth) Next(_ []byte, _ bool) ([]byte, error) {
	if len(a.later) == 0 {
		return nil, errors.New("the server asked for more than a user name and a password")
	}
	answer := a.later[0]
	a.later = a.later[1:]
	return []byte(answer), nil
}
