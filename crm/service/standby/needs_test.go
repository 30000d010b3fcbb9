package standby

import "testing"

func TestPersonWithoutAccount(t *testing.T) {
	for _, needed := range []bool{false, true} {
		lacks := mismatchedOwners(needs{Owners: map[string]string{"no-such-person": "1234"}, Persons: needed}, "a")
		if (lacks != nil) != needed {
			t.Errorf("the account is needed: %v; got %q", needed, lacks)
		}
	}
}
