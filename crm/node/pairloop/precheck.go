package pairloop

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file checks the network in advance, while both machines of a two-node cluster are in contact.
//
// After a failure, a machine pings the tie-breakers (configured third hosts, such as the router) to learn whether its
// own network works. One that never answers would make the survivor of every failure believe that it is cut off. The
// precheck finds that in time for a warning. It also checks the NICs of the virtual IPs (silence.go) and the cabling
// (cables.go).

const (
	precheckEvery = 5 * time.Second
	// linkCheckEvery is how often the cluster links are checked, and a silent NIC is probed again.
	linkCheckEvery = 500 * time.Millisecond
)

// precheckResult is what the precheck has found about the third hosts.
type precheckResult struct {
	silentTieBreakers []string    // all tie-breakers, if none has answered twice in a row; otherwise nil
	localTieBreaker   string      // one that is an address of this machine, and so proves nothing
	neighbour         pair.Answer // whether a tie-breaker or router on the network of the virtual IPs answers ARP
}

// lastPrecheck returns that result in the form of a Survey, the probe that is made after a failure, so that the two can
// be compared. The caller holds p.mu.
func (p *Loop) lastPrecheck() (survey pair.Survey) {
	survey.Neighbour = p.prechecked.neighbour
	// The lists differ if the option has changed since the check.
	if len(p.tieBreakers) > 0 && slices.Equal(p.prechecked.silentTieBreakers, p.tieBreakers) {
		survey.TieBreaker = pair.Unanswered
	}
	return survey
}

// keepPrechecking repeats the precheck until ctx ends. While a NIC is silent, it checks the NICs much more often than
// the rest.
func (p *Loop) keepPrechecking(ctx context.Context) {
	defer p.cfg.Wire.SetSilences(nil) // the verdicts on the NICs need the peer's help, so they end with the contact
	var (
		verdicts      nicVerdicts
		silentBefore  []string // the tie-breakers, if none answered at the last check
		lastFullCheck time.Time
	)
	for {
		peer, tieBreakers := p.peerAndTieBreakers()
		attached := p.findAttachments(p.addresses(peer), tieBreakers) // the virtual IPs and their NICs
		silentLinks := p.silentLinks(peer)
		var anySilentNIC bool
		verdicts, anySilentNIC = p.checkNICs(ctx, peer, attached, verdicts)
		if anySilentNIC && time.Since(lastFullCheck) < precheckEvery {
			if !wake.Sleep(ctx, linkCheckEvery) {
				return
			}
			continue
		}

		p.checkCables(ctx, peer, attached)
		silentBefore = p.checkThirdHosts(ctx, attached, tieBreakers, silentBefore)
		lastFullCheck = time.Now()
		if !anySilentNIC { // otherwise the next round makes the short pause, above
			p.awaitNextPrecheck(ctx, peer, silentLinks, verdicts)
		}
		if ctx.Err() != nil {
			return
		}
	}
}

func (p *Loop) peerAndTieBreakers() (peer string, tieBreakers []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.peer, p.tieBreakers
}

// checkThirdHosts pings the tie-breakers, asks the neighbours by ARP, and updates p.prechecked. It returns the
// tie-breakers if none has answered, and the caller passes that as silentBefore the next time. One silent check may be
// a hiccup, so it takes two in a row to cause a warning.
func (p *Loop) checkThirdHosts(
	ctx context.Context, attached attachments, tieBreakers, silentBefore []string,
) (silentNow []string) {
	awaitNeighbour := p.startResolving(ctx, attached.neighbours(), p.cfg.Timing.DetectWithin)
	answer := p.ping(ctx, tieBreakers, p.cfg.Timing.DetectWithin)
	local := ""
	if i := slices.IndexFunc(tieBreakers, p.cfg.Wire.Has); i >= 0 { // Has: the address is on this machine
		local = tieBreakers[i]
	}
	neighbour := awaitNeighbour()
	p.setUnlessCancelled(ctx, func() { p.prechecked.neighbour = neighbour })

	p.mu.Lock()
	defer p.mu.Unlock()
	p.prechecked.localTieBreaker = local
	if answer == pair.Answered {
		p.prechecked.silentTieBreakers = nil
		return nil
	}
	silentTwice := slices.Equal(silentBefore, tieBreakers)
	if silentTwice && ctx.Err() == nil { // a ping that was cancelled shows nothing
		p.prechecked.silentTieBreakers = tieBreakers
	}
	return tieBreakers
}

// awaitNextPrecheck waits until the next precheck is due. That is at once if one of the judged NICs goes down, or if
// one of several cluster links falls silent or returns.
func (p *Loop) awaitNextPrecheck(ctx context.Context, peer string, silentLinks []string, judged nicVerdicts) {
	ctx, cancel := context.WithTimeout(ctx, precheckEvery)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel() // runs first, and ends the watcher
	if len(p.cfg.Fabric.Peer(peer).Links) > 1 {
		watcher.Go(func() {
			defer cancel()
			wake.Sleep(ctx, linkCheckEvery)
			wake.Until(ctx, linkCheckEvery, func() bool { return !slices.Equal(p.silentLinks(peer), silentLinks) })
		})
	}
	p.cfg.Wire.AwaitLinkLoss(ctx, slices.Collect(maps.Keys(judged)))
}
