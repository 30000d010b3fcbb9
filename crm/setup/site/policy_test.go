package site

import (
	"testing"

	"systole/crm/service/secret"
)

func TestAccountPassesPasswordPolicies(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.must(w.db.exec(ctx, "INSTALL SONAME 'password_reuse_check'"))
	w.must(w.db.exec(ctx, "INSTALL SONAME 'simple_password_check'"))
	first := secret.NewPassword()
	for _, password := range []string{first, first, secret.NewPassword()} {
		a := Account{Database: "blog", User: "blog", Password: password}
		w.must(w.create(ctx, w.db, a))
		if !w.canLogIn(ctx, a) {
			t.Fatal("the account cannot log in")
		}
	}
}
