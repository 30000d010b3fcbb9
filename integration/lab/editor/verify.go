package editor

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file reads the site back and compares it with the diary. The package story calls it after each fault and at the end.
// It must never report lost data only because the site is slow: patiently repeats requests without an answer.

// broken begins the errors that a slow machine cannot cause: the cluster has broken a rule (see lab.Broken).
const broken = "SAFETY: "

// Verify reads everything back. Each acknowledged post, picture and comment must be there exactly once,
// and each one that was not acknowledged at most once. It returns all differences.
func (d *Diary) Verify(ctx context.Context) error { return d.verify(ctx, 0) }

// VerifyNew is like Verify but faster. It only counts the comments that an earlier VerifyNew has
// found. It also reads the newest posts on their own pages, as visitors do.
func (d *Diary) VerifyNew(ctx context.Context) error {
	d.mu.Lock()
	from, to := d.checked, len(d.entries)
	d.mu.Unlock()
	err := d.verify(ctx, from)
	if err == nil {
		d.mu.Lock()
		d.checked = to
		d.mu.Unlock()
	}
	return err
}

// disorder is how many entries may be out of order: when many write at once, the site does not number
// comments in the order of its answers.
const disorder = 50

// seenPages is how many of the newest posts are read on their own pages. Each page takes the site
// half a second.
const seenPages = 3

func (d *Diary) verify(ctx context.Context, from int) error {
	d.mu.Lock()
	entries, maybes := slices.Clone(d.entries), slices.Clone(d.maybes)
	d.mu.Unlock()
	old := 0 // comments found before
	for _, e := range entries[:from] {
		if e.post == 0 {
			old++
		}
	}
	posts, _, err := d.texts(ctx, "posts", 0)
	if err != nil {
		return err
	}
	comments, total, err := d.texts(ctx, "comments", max(0, old-disorder))
	if err != nil {
		return err
	}
	count := map[string]int{}
	for _, text := range slices.Concat(posts, comments) {
		for token := range tokens(text) {
			count[token]++
		}
	}
	var wrong []error
	if total < old {
		wrong = append(wrong, fmt.Errorf(broken+"the site has %d comments, but acknowledged %d", total, old))
	}
	for i, e := range entries {
		if n := count[e.token]; n != 1 && (e.post != 0 || i >= from) {
			wrong = append(wrong, fmt.Errorf(broken+"%s was acknowledged, but the site has it %d times, not once", e.token, n))
		}
	}
	for _, token := range maybes {
		if n := count[token]; n > 1 {
			wrong = append(wrong, fmt.Errorf(broken+"%s was sent once, but the site has it %d times", token, n))
		}
	}
	return errors.Join(append(wrong, d.fetchPages(ctx, entries))...)
}

// fetchPages fetches the pictures, and the pages of the newest posts, a few at a time.
func (d *Diary) fetchPages(ctx context.Context, entries []entry) error {
	var errs [4]error
	var all sync.WaitGroup
	work := make(chan func() error)
	for i := range errs {
		all.Go(func() {
			for read := range work {
				errs[i] = errors.Join(errs[i], d.retry(read))
			}
		})
	}
	pages := 0
	for _, e := range slices.Backward(entries) {
		if e.shown != "" {
			work <- func() error { return d.picture(ctx, e) }
		}
		if e.post != 0 && pages < seenPages {
			pages++
			work <- func() error { return d.page(ctx, e) }
		}
	}
	close(work)
	all.Wait()
	return errors.Join(errs[:]...)
}

// page checks that a post's own page has its text.
func (d *Diary) page(ctx context.Context, e entry) error {
	page, err := d.Read(ctx, fmt.Sprintf("/?p=%d", e.post))
	if err == nil && !bytes.Contains(page, []byte("This is "+e.token+".")) {
		err = errors.New(broken + "the page of this post does not have its text")
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", e.token, err)
	}
	return err
}

// picture checks that a post's picture has not changed.
func (d *Diary) picture(ctx context.Context, e entry) error {
	data, err := d.Read(ctx, e.shown)
	if err == nil && sha256.Sum256(data) != e.sha256 {
		err = fmt.Errorf(broken+"the picture %s has changed; it has %d bytes now", e.shown, len(data))
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", e.token, err)
	}
	return err
}

// retry repeats a request for some time if there was no answer or a temporary error: a web server
// may be about to come back. It does not repeat a request with a wrong answer.
func (e *Editor) retry(read func() error) error {
	const times, pause = 6, 500 * time.Millisecond
	for end := time.Now().Add(times * e.timeout); ; time.Sleep(pause) {
		err := read()
		_, none := errors.AsType[*url.Error](err)
		refused, answered := errors.AsType[*Refused](err)
		if !none && !(answered && refused.Status >= http.StatusInternalServerError) || time.Now().After(end) {
			return err
		}
	}
}

// tokens returns the tokens in a text, without repetitions.
func tokens(text string) map[string]bool {
	found := map[string]bool{}
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }) {
		if strings.HasPrefix(word, "post0") || strings.HasPrefix(word, "comment0") {
			found[word] = true
		}
	}
	return found
}
