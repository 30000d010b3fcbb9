package alerts

import (
	"cmp"
	"errors"
	"fmt"
	"net/smtp"
	"slices"
	"strings"
)

// login authenticates by the first of our mechanisms that the server offers (RFC 4954). Each of them gives the password away
// to a listener, CRAM-MD5 by a dictionary attack, so all need TLS unless the server is on this machine.
func login(s *smtp.Client, local bool, user, password string) error {
	if _, encrypted := s.TLSConnectionState(); !encrypted && !local {
		return errors.New("the password is not sent over an unencrypted connection: use a port with TLS (587 or 465), without tls=no")
	}
	_, list := s.Extension("AUTH")
	switch offered := strings.Fields(strings.ToUpper(list)); {
	case slices.Contains(offered, "PLAIN"):
		return s.Auth(&answers{"PLAIN", []byte("\x00" + user + "\x00" + password), nil})
	case slices.Contains(offered, "LOGIN"):
		return s.Auth(&answers{"LOGIN", nil, []string{user, password}})
	case slices.Contains(offered, "CRAM-MD5"):
		return s.Auth(smtp.CRAMMD5Auth(user, password))
	}
	return fmt.Errorf("it offers %s, and PLAIN, LOGIN or CRAM-MD5 is needed; for a server that needs no login, leave out user", cmp.Or(OneLine(list), "no authentication"))
}

// answers is a mechanism that does not depend on what the server asks: servers word the prompts of LOGIN as they like.
type answers struct {
	mechanism string
	first     []byte
	later     []string
}

func (a *answers) Start(*smtp.ServerInfo) (string, []byte, error) { return a.mechanism, a.first, nil }

func (a *answers) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	if len(a.later) == 0 {
		return nil, errors.New("it asks for more than a user and a password")
	}
	answer := a.later[0]
	a.later = a.later[1:]
	return append([]byte{}, answer...), nil // nil would end the exchange
}
