package editor

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Pace says how much is written. The zero value stands for the defaults.
type Pace struct {
	Post    time.Duration // between posts; default 2.2 s, 27 a minute
	Picture int           // every so many posts one has a picture; default 4
	Comment time.Duration // between comments, of all writers together; default 150 ms
	Writers int           // how many write a comment at the same time; default 20
	Visit   time.Duration // between visits of the front page; default 200 ms
	// Visitors is how many visit at the same time; default any number. A site without a cache never catches up once they pile up.
	Visitors int
}

// Slower returns the pace for a machine that is slower by this factor.
func (p Pace) Slower(times float64) Pace {
	p = p.withDefaults()
	for _, d := range []*time.Duration{&p.Post, &p.Comment, &p.Visit} {
		*d = time.Duration(float64(*d) * times)
	}
	return p
}

func (p Pace) withDefaults() Pace {
	if p.Post == 0 {
		p.Post = 2200 * time.Millisecond
	}
	if p.Picture == 0 {
		p.Picture = 4
	}
	if p.Comment == 0 {
		p.Comment = 150 * time.Millisecond
	}
	if p.Writers == 0 {
		p.Writers = 20
	}
	if p.Visit == 0 {
		p.Visit = 200 * time.Millisecond
	}
	return p
}

// Diary writes posts and comments, and records which ones the site acknowledged.
type Diary struct {
	*Editor
	Posts, Comments, Visits Gauge // when each succeeded

	mu      sync.Mutex
	entries []entry
	checked int      // how many entries VerifyNew has found
	maybes  []string // tokens of posts and comments that were sent and not acknowledged
	last    []error  // the newest errors, to print when a test fails
	serial  int
	waits   []wait
}

// wait is the duration of a visit, whether it has failed or not.
type wait struct{ began, ended time.Time }

// entry is an acknowledged post or comment.
type entry struct {
	token  string
	post   int // its number; 0 for a comment
	shown  string
	sha256 [32]byte // of the picture
}

// NewDiary returns an empty diary of an editor.
func NewDiary(e *Editor) *Diary { return &Diary{Editor: e} }

// Counts returns how many posts, pictures and comments were acknowledged, and how many posts and
// comments were sent and not acknowledged (maybes).
func (d *Diary) Counts() (posts, pictures, comments, maybes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.entries {
		if e.post == 0 {
			comments++
			continue
		}
		posts++
		if e.shown != "" {
			pictures++
		}
	}
	return posts, pictures, comments, len(d.maybes)
}

// Refusals returns the newest errors of requests.
func (d *Diary) Refusals() []error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.last)
}

// Write writes posts and comments, and visits the front page, until ctx is done. Then it waits for
// the requests that have begun.
func (d *Diary) Write(ctx context.Context, p Pace) {
	p = p.withDefaults()
	under := context.WithoutCancel(ctx)
	var all sync.WaitGroup
	const posters = 4
	for i := range posters {
		all.Go(func() {
			d.keepWriting(ctx, p.Post*posters, func(n int) error { return d.post(under, (n*posters+i)%p.Picture == 0) })
		})
	}
	for range p.Writers {
		all.Go(func() {
			d.keepWriting(ctx, p.Comment*time.Duration(p.Writers), func(int) error { return d.comment(under) })
		})
	}
	all.Go(func() { // visits run at the same time: one that hangs does not delay the next
		var visitors atomic.Int32
		every(ctx, p.Visit, func(int) {
			if p.Visitors == 0 || int(visitors.Load()) < p.Visitors {
				visitors.Add(1)
				all.Go(func() { d.visit(under); visitors.Add(-1) })
			}
		})
	})
	all.Wait()
}

// every calls do once in each interval, never twice at the same time. The first call comes after a
// random part of the interval.
func every(ctx context.Context, interval time.Duration, do func(n int)) {
	next := time.Now().Add(rand.N(interval))
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(next)):
		}
		next = time.Now().Add(interval)
		do(n)
	}
}

// token returns a unique word for a post or comment, by which it is found again.
func (d *Diary) token(kind string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.serial++
	return fmt.Sprintf("%s%06dx%08x", kind, d.serial, rand.Uint32())
}

func (d *Diary) post(ctx context.Context, withPicture bool) error {
	e := entry{token: d.token("post")}
	picture := 0
	if withPicture {
		data := noise()
		e.sha256 = sha256.Sum256(data)
		var err error
		if picture, e.shown, err = d.Upload(ctx, e.token+".png", data); err != nil {
			d.refused("", err)
			return err
		}
	}
	var err error
	if e.post, err = d.Post(ctx, e.token, "This is "+e.token+".", picture); err != nil {
		d.refused(e.token, err)
		return err
	}
	d.Posts.Mark()
	d.acknowledged(e)
	return nil
}

func (d *Diary) comment(ctx context.Context) error {
	post := d.somePost()
	if post == 0 {
		return nil
	}
	token := d.token("comment")
	if err := d.Comment(ctx, post, "I have read it. "+token); err != nil {
		d.refused(token, err)
		return err
	}
	d.Comments.Mark()
	d.acknowledged(entry{token: token})
	return nil
}

func (d *Diary) visit(ctx context.Context) {
	began := time.Now()
	page, err := d.Read(ctx, "/")
	d.mu.Lock()
	d.waits = append(d.waits, wait{began, time.Now()})
	d.mu.Unlock()
	switch {
	case err != nil:
		d.refused("", err)
	case bytes.Contains(page, []byte("</html>")):
		d.Visits.Mark()
	}
}

// LongestWait returns how long the slowest visit took, of those that have ended after since.
func (d *Diary) LongestWait(since time.Time) (longest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.waits {
		if w.ended.After(since) {
			longest = max(longest, w.ended.Sub(w.began))
		}
	}
	return longest
}

// somePost returns the number of one of the newest posts, or 0 if there are none.
func (d *Diary) somePost() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range slices.Backward(d.entries) {
		if e.post != 0 {
			return e.post
		}
	}
	return 0
}

func (d *Diary) acknowledged(e entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.entries = append(d.entries, e)
}

// refused records a request that failed. token names the post or comment, which the site may have stored or
// not. It is "" for a visit.
func (d *Diary) refused(token string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if token != "" {
		d.maybes = append(d.maybes, token)
	}
	d.last = append(d.last, fmt.Errorf("%s %w", time.Now().UTC().Format("15:04:05.000"), err))
	if len(d.last) > 10 {
		d.last = d.last[1:]
	}
}

// noise returns a random picture of about 12 KB.
func noise() []byte {
	img := image.NewRGBA(image.Rect(0, 0, 64, 64))
	for i := range img.Pix {
		img.Pix[i] = byte(rand.Uint32())
	}
	var b bytes.Buffer
	_ = png.Encode(&b, img) // cannot fail: it writes to a buffer
	return b.Bytes()
}
