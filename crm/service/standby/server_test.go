package standby

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadlineIsReadInBothForms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got time.Duration
		handler := obeyingDeadline(func(ctx context.Context, none struct{}) (struct{}, error) {
			deadline, _ := ctx.Deadline()
			got = time.Until(deadline)
			return none, nil
		})
		for _, c := range []struct {
			path, body string
			want       time.Duration
		}{
			{"/?within=2000ms", `{}`, 2 * time.Second},
			{"/", `{"Within": 3000000000}`, 3 * time.Second},
			{"/", `{}`, roundTimeout - replyMargin},
		} {
			answer := httptest.NewRecorder()
			handler.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, c.path, strings.NewReader(c.body)))
			if answer.Code != http.StatusOK || got != c.want {
				t.Errorf("%s with %s: status %d, and %v instead of %v", c.path, c.body, answer.Code, got, c.want)
			}
		}
	})
}
