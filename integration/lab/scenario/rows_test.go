package scenario

import "testing"

func TestOnlyLastingDifferencesCount(t *testing.T) {
	var odd oddRows
	odd = odd.still(unshared(map[string]string{"a": "1 same\n2 new\n3 late\n4 lost\n", "b": "1 same\n2 old\n"}))
	odd = odd.still(unshared(map[string]string{"a": "1 same\n2 new\n3 late\n4 lost\n5 late\n", "b": "1 same\n2 old\n3 late\n"}))
	want := "3 rows are on one machine only\na: 2 new\nb: 2 old\na: 4 lost\n"
	if got := odd.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
