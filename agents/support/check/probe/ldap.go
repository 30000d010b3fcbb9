package probe

import (
	"context"
	"fmt"

	"github.com/go-ldap/ldap/v3"
)

// ldap binds, and searches for one entry if the check names it.
func (q *request) ldap(ctx context.Context) (success, error) {
	conn, err := q.dialStream(ctx)
	if err != nil {
		return success{}, err
	}
	const sequence = "\x30" // the BER tag of every message
	l := ldap.NewConn(&prefixed{conn, "LDAP", sequence}, q.tls != nil)
	l.Start()
	defer l.Close()
	defer l.Unbind()
	if err := q.bindTo(l); err != nil {
		return success{}, fmt.Errorf("LDAP bind failed: %w", err)
	}
	if q.Base == "" {
		return passed("bind accepted")
	}
	found, err := l.Search(ldap.NewSearchRequest(q.Base, ldap.ScopeBaseObject, ldap.NeverDerefAliases,
		1, 0, true, "(objectClass=*)", []string{"1.1"}, nil))
	if err != nil {
		return success{}, fmt.Errorf("LDAP search for %s failed: %w", q.Base, err)
	}
	if len(found.Entries) == 0 {
		return success{}, fmt.Errorf("LDAP entry %s was not found", q.Base)
	}
	return passed("entry found")
}

func (q *request) bindTo(l *ldap.Conn) error {
	if q.User == "" {
		return l.UnauthenticatedBind("")
	}
	secret, err := q.password()
	if err != nil {
		return err
	}
	return l.Bind(q.User, secret)
}
