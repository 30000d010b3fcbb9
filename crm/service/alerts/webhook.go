package alerts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"systole/crm/config/redact"
)

func validWebhook(t Target) error {
	u, err := url.Parse(t.Recipient)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return errors.New("the recipient is not a URL that begins with http:// or https://")
	}
	_, err = fillTemplate(t.Params["template"], nil)
	return err
}

// maxAnswer is how many bytes of a failed response are quoted in the error.
const maxAnswer = 500

// postWebhook delivers a "webhook" alert as a JSON POST. No error contains the URL, which may itself be a secret.
func postWebhook(ctx context.Context, c Call) error {
	return c.logins.try(ctx.Done(), c, func() error { return post(ctx, c) })
}

func post(ctx context.Context, c Call) error {
	body, err := webhookBody(c)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Recipient, bytes.NewReader(body))
	if err != nil {
		return errors.New("the recipient is not a URL")
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "systole")
	if a := c.Params["authorization"]; a != "" {
		r.Header.Set("Authorization", a)
	}
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := c.checkConnection(); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
	client := http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, DialContext: dial, ForceAttemptHTTP2: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	answer, err := client.Do(r)
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 == 2 {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	err = fmt.Errorf("the server returned %s: %s", answer.Status, OneLine(strings.ToValidUTF8(redact.Blotter(c.Recipient).Replace(string(text)), "?")))
	busy := answer.StatusCode == http.StatusTooManyRequests || answer.StatusCode == http.StatusServiceUnavailable
	if wait, hasDelay := retryAfter(answer.Header, time.Now()); hasDelay && busy {
		return busyError{err, wait}
	}
	switch status := answer.StatusCode; {
	case status == http.StatusUnauthorized && accountOf(c) != "":
		return passwordError{err}
	case status/100 == 4 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests:
		return permanentError{err}
	}
	return err
}

// retryAfter reads the header of that name (RFC 9110, 10.2.3): seconds, or a date on the server's clock.
func retryAfter(h http.Header, now time.Time) (wait time.Duration, present bool) {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(seconds) * time.Second, true
	}
	at, err := http.ParseTime(value)
	if serverTime, err := http.ParseTime(h.Get("Date")); err == nil {
		now = serverTime
	}
	return max(at.Sub(now), 0), err == nil
}

// webhookBody returns the filled-in template or, without a template, all eventValues as a JSON object.
func webhookBody(c Call) ([]byte, error) {
	if template := c.Params["template"]; template != "" {
		return fillTemplate(template, eventValues(c))
	}
	return json.Marshal(eventValues(c))
}

// eventValues returns the values of an event under the names of the CRM_alert_* variables, plus text and cluster.
func eventValues(c Call) map[string]string {
	facts := map[string]string{"text": c.Text(), "cluster": c.Cluster}
	for _, f := range c.fields() {
		facts[f.name] = f.value
	}
	return facts
}

// fillTemplate replaces each {name} in the strings of a JSON document by its value. The result is always valid JSON.
func fillTemplate(template string, facts map[string]string) ([]byte, error) {
	if template == "" {
		return nil, nil
	}
	var doc any
	if err := json.Unmarshal([]byte(template), &doc); err != nil {
		return nil, fmt.Errorf(`the template is not valid JSON (%w); a valid example is {"text": "{text}"}`, err)
	}
	var pairs []string
	for name, value := range facts {
		pairs = append(pairs, "{"+name+"}", value)
	}
	return json.Marshal(replaced(doc, strings.NewReplacer(pairs...)))
}

// maxChatText is the longest text that all chat services in the manual accept, in UTF-16 code units. The limit is Discord's.
const maxChatText = 2000

// fitChat cuts the middle out of a text that is too long for a chat. A problem begins with its summary and ends with its remedy.
func fitChat(text string) string {
	const gap, tail = " … ", maxChatText / 4
	units := utf16.Encode([]rune(text))
	if len(units) <= maxChatText {
		return text
	}
	head := maxChatText - tail - len([]rune(gap))
	return string(utf16.Decode(units[:head])) + gap + string(utf16.Decode(units[len(units)-tail:]))
}

// replaced applies r to every string value in a decoded JSON document, in place.
func replaced(v any, r *strings.Replacer) any {
	switch v := v.(type) {
	case string:
		if filled := r.Replace(v); filled != v {
			return fitChat(filled)
		}
	case []any:
		for i := range v {
			v[i] = replaced(v[i], r)
		}
	case map[string]any:
		for name := range v {
			v[name] = replaced(v[name], r)
		}
	}
	return v
}
