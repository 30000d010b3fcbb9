// Package hangcheck distinguishes a busy server from a hung one, for the monitors of all agents. A monitor sends one
// request (a [Question]), and waits for one "round". Meanwhile, the server's threads and sockets are sampled. Without
// an answer, the samples decide between a warning and a failure. DESIGN.md has the rules.
//
// It only observes: it never signals a process. No goroutine outlives a call.
package hangcheck

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// Server is a resource's server during one operation. A monitor sends its requests through [Server.Ping] or
// [Server.Page]. A stop asks [Server.Hung] whether to shorten its grace period, and ends with [Server.ClearHung].
type Server struct {
	// Dir is for state until the next boot. With "", nothing is saved, and an uncertain case fails after one round.
	Dir  string
	Op   resources.Op
	Kind Kind
	// Processes lists the server's PIDs, and may be nil. If none of them listens, those that listen at Address count.
	Processes func() []int
	// Address is a local HOST:PORT or the path of a socket; it may be "".
	Address string
	// Firm is true if the administrator has set the round's length, so that even an uncertain case fails after one round.
	Firm bool
	// Spare reports whether another instance of the clone could take over. Nil means that there is none.
	Spare func(context.Context) bool
	// Announce publishes to the other instances whether this one is silent. It may be nil.
	Announce func(ctx context.Context, silent bool) error
	// AnnounceInert publishes that this instance does nothing at all, so that an address can leave it. Announce takes that back.
	// It may be nil.
	AnnounceInert func(context.Context) error
}

// Kind is the type of a server, which decides the findings that make it count as busy.
type Kind int

const (
	// General is a server of which nothing more is known.
	General Kind = iota
	// Pool is a server such as php-fpm, which gives each request a worker that may run an application for a long time.
	Pool
	// Database is a server that should answer a login promptly, however busy its other clients keep it.
	Database
	// Watched is a server that belongs to another resource. Its silence fails only that resource's monitor, never this one.
	Watched
)

// Question sends a server one request. It must return when its context ends.
type Question func(context.Context) error

// ErrHung is in the error of a server that has failed by its silence.
var ErrHung = errors.New("the server is hung")

// TurnedAway marks an error as the server's own reply that it is busy.
func TurnedAway(why error) error { return turnedAway{error: why} }

func TooManyClients(why error) error { return turnedAway{error: why, noRoom: true} }

type turnedAway struct {
	error
	noRoom bool
}

const (
	// Brief is the silence after which a server is reported as busy, and the round length for a systemd unit.
	Brief = 4 * time.Second
	// Grace is how long a hung server has to stop by itself.
	Grace = time.Second

	sampleEvery = 500 * time.Millisecond
	// clusterTimeout bounds a request to the cluster, which may have no DC.
	clusterTimeout = 2 * time.Second
)

// Ping sends a request that is cheap for the server, and waits for round, or for the monitor's check_timeout if that is set. It
// returns the request's own result if there is an answer, and otherwise a warning that the server is busy, or [ErrHung].
func (s Server) Ping(ctx context.Context, round time.Duration, ask Question) error {
	round, _ = Round(s.Op.Params, round) // the agent warns of an invalid one
	return s.check(ctx, ping, round, ask)
}

// Page is like Ping for a request that may legitimately be slow. Its round does not end early just because the server is busy.
func (s Server) Page(ctx context.Context, round time.Duration, ask Question) error {
	return s.check(ctx, page, round, ask)
}

// topic is the kind of request. Its text is part of a file name, and so must not change between releases.
type topic string

const (
	ping topic = "pulse"
	page topic = "page"
)

// check runs one round. It returns the answer if there is one, and otherwise the verdict: busy or hung.
func (s Server) check(ctx context.Context, about topic, length time.Duration, ask Question) error {
	began := time.Now()
	past := s.loadEpisode(about, began)
	r := round{Server: s, about: about, length: min(length, remaining(ctx)*11/12), episode: past}
	r.seen = past.nextRound()
	r.sampler.Server = s
	answer := r.await(ctx, ask)
	defer func() { s.saveEpisode(about, past, r.episode) }()
	refusal, refused := errors.AsType[turnedAway](answer)
	switch {
	case refused:
		r.sampleBriefly(ctx)
	case !errors.Is(answer, errSilent):
		s.ClearHung()
		r.announce(ctx, false)
		r.episode = r.episode.ended()
		return answer
	}
	c := circumstances{
		kind: s.Kind, about: about, firm: s.Firm || s.Dir == "", refusal: refusal.error, noRoom: refusal.noRoom,
		spare: s.hasSpare(ctx), began: began, now: time.Now(),
	}
	var v verdict
	v, r.episode = decide(r.seen, r.episode, c)
	if v.hung() {
		s.markHung()
	} else {
		s.ClearHung()
	}
	return v.err()
}

func (s Server) hasSpare(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	return s.Spare != nil && s.Spare(ctx)
}

type round struct {
	Server
	about   topic
	length  time.Duration
	episode episode  // the preceding rounds without an answer
	seen    evidence // what the samples of this round show
	sampler sampler
}

var errSilent = errors.New("the server does not answer")

// await returns the answer or errSilent, and gathers evidence meanwhile.
func (r *round) await(ctx context.Context, ask Question) error {
	// A Question derives its timeouts from the context's deadline. Give it a distant one, so that the round ends first.
	asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*r.length+time.Minute)
	answer := make(chan error, 1)
	go func() {
		defer close(answer)
		answer <- askUntilAnswered(asking, ask)
	}()
	defer func() {
		cancel()
		<-answer
	}()
	for waited := time.Duration(0); !r.isOver(waited); {
		began, pause := time.Now(), sampleEvery
		if r.AnnounceInert != nil && r.seen.samples < inertSamples {
			pause = inertPause
		}
		select {
		case err := <-answer:
			return err
		case <-ctx.Done(): // a round that is cut short proves nothing
			return fmt.Errorf("the server has not answered: %w", context.Cause(ctx))
		case <-time.After(min(pause, r.length-waited)):
		}
		if waited+time.Since(began) >= r.length {
			r.sampler.refreshNext()
		}
		samplingTime := processorTime()
		r.seen.add(r.sampler.sample(), r.Kind)
		samplingTime = processorTime() - samplingTime
		// Cap the step: if more time has passed, the whole machine was paused, and the server had no chance to answer.
		waited += min(time.Since(began), 2*sampleEvery+samplingTime)
		if r.seen.samples == inertSamples && r.seen.isInert() && len(answer) == 0 {
			r.announceInert(ctx)
		}
		if waited >= r.length/2 {
			r.announce(ctx, true)
		}
	}
	if len(answer) > 0 {
		return <-answer
	}
	cancel()
	if err := <-answer; IsWrong(err) {
		return err
	}
	return errSilent
}

func (r *round) isOver(waited time.Duration) bool {
	switch {
	case waited >= r.length:
		return true
	case r.Kind == Watched: // do not delay the restart of a server that its own monitor has found hung
		return waited > 0 && r.recoveryWaits()
	}
	return r.about == ping && waited >= Brief && r.seen.clearlyBusy()
}

// askUntilAnswered asks again while the server's queue is full, or the question gives up by itself.
func askUntilAnswered(ctx context.Context, ask Question) error {
	for {
		err := ask(ctx)
		if !Unanswered(err) || !retry.Sleep(ctx, sampleEvery/5) {
			return err
		}
	}
}

// Unanswered reports whether an error means only that the server did not answer.
func Unanswered(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.ETIMEDOUT)
}

type wrongAnswer struct{ error }

func (w wrongAnswer) Unwrap() error { return w.error }

// Wrong marks err as a wrong answer, so that it is not taken for silence even if the Question returns it only when cancelled.
func Wrong(err error) error { return wrongAnswer{err} }

func IsWrong(err error) bool {
	_, wrong := errors.AsType[wrongAnswer](err)
	return wrong
}

// sampleBriefly takes two samples, to detect progress in a server that has refused the request.
func (r *round) sampleBriefly(ctx context.Context) {
	r.seen.add(r.sampler.sample(), r.Kind)
	retry.Sleep(ctx, sampleEvery)
	r.sampler.refreshNext()
	r.seen.add(r.sampler.sample(), r.Kind)
}

func (r *round) announce(ctx context.Context, silent bool) {
	if r.Announce == nil || r.episode.Announced == silent {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	err := r.Announce(ctx, silent)
	r.episode.Announced = silent || err != nil // a request that has timed out may still take effect
}
