package systemd

import (
	"context"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

func TestServerIsAskedAgainAfterAStall(t *testing.T) {
	for name, want := range map[string]resources.Code{"recovers": resources.OK, "stays hung": resources.ErrGeneric} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewUnstartedServer(http.NotFoundHandler())
			defer server.Close()
			f, cfg := rig(t)
			f.set("active")
			writes := 0
			cfg.WriteDisk = func() error {
				writes++
				if want == resources.OK {
					server.Start()
				}
				<-time.After(stalledAfter)
				return nil
			}
			res := recurring(t, cfg, map[string]string{"check": "alive", "check_address": server.Listener.Addr().String(), "check_timeout": "2s"})
			if res.Code != want || writes != 1 {
				t.Errorf("%+v after %d writes, want code %d after one", res, writes, want)
			}
		})
	}
}

func TestOnlyAStallThatEndsIsAnExcuse(t *testing.T) {
	for name, c := range map[string]struct {
		takes time.Duration
		err   error
		want  bool
	}{
		"working disk":  {time.Millisecond, nil, false},
		"stall":         {20 * time.Second, nil, true},
		"endless stall": {time.Hour, nil, false},
		"failed disk":   {20 * time.Second, syscall.EIO, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cfg := Config{WriteDisk: func() error {
				time.Sleep(c.takes)
				return c.err
			}}
			if cfg.outlastStall(ctx) != c.want {
				t.Errorf("%s: want %v", name, c.want)
			}
			time.Sleep(c.takes)
		})
	}
}
