package alerts

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
)

func TestRetryAfterIsRead(t *testing.T) {
	const none = -1
	for _, c := range []struct {
		status int
		header string
		want   time.Duration
	}{
		{429, "3", 3 * time.Second}, {503, "Mon, 09 Mar 2020 04:06:00 GMT", time.Minute}, {429, "Mon, 09 Mar 2020 04:00:00 GMT", 0},
		{429, "", none}, {429, "-1", none}, {503, "soon", none}, {500, "3", none},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", "Mon, 09 Mar 2020 04:05:00 GMT")
			w.Header().Set("Retry-After", c.header)
			w.WriteHeader(c.status)
		}))
		err := Deliverer{}.Deliver(t.Context(), Call{Target: Target{Path: "webhook", ID: "w", Recipient: server.URL}, Event: lost})
		server.Close()
		if b, busy := errors.AsType[busyError](err); err == nil || busy != (c.want != none) || busy && b.wait != c.want {
			t.Errorf("%+v: got %#v", c, err)
		}
	}
}

func TestRetryAfterIsKept(t *testing.T) {
	for asked, want := range map[time.Duration][]int{
		0:               {0, 1, 2},
		time.Minute:     {0, 60, 120},
		240 * time.Hour: {0, 300, 310},
	} {
		synctest.Test(t, func(t *testing.T) {
			var tries []int
			began := time.Now()
			known := state0(t, `<alerts><alert id="w" path="webhook"/></alerts>`, "")
			dispatcher := Dispatcher{Known: func() *cib.CIB { return known }, Deliver: func(context.Context, Call) error {
				tries = append(tries, int(time.Since(began).Seconds()))
				return busyError{errors.New("busy"), asked}
			}}
			err := dispatcher.deliver(t.Context(), Call{Target: Target{ID: "w", Path: "webhook"}})
			if took := time.Since(began); err == nil || took != maxRetryAfter+DefaultTimeout || !slices.Equal(tries[:3], want) {
				t.Errorf("asked for %v: %v after %v, tried at %v", asked, err, took, tries)
			}
		})
	}
}

func FuzzRetryAfter(f *testing.F) {
	f.Add("99999999999999999999999", "")
	f.Add("Mon, 09 Mar 2020 04:06:00 GMT", "Mon, 09 Mar 9999 04:06:00 GMT")
	f.Fuzz(func(t *testing.T, value, date string) {
		if wait, _ := retryAfter(http.Header{"Retry-After": {value}, "Date": {date}}, now); wait < 0 {
			t.Error(wait)
		}
	})
}
