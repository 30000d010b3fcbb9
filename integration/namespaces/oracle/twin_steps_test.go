package oracle

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api/exit"
	"systole/integration/namespaces/netlab"
)

// This file takes the steps of a year, on each side as its manual says.

// commandError is a command that has failed on the pair.
type commandError struct {
	command, output string
	status          int
}

func (e *commandError) Error() string {
	return fmt.Sprintf("%s exits with status %d:\n%s", e.command, e.status, e.output)
}

// isRefusal reports whether Systole has refused a command before it changed anything, and has said why.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*commandError](err)
	return ok && e.status == int(exit.Unsafe) && e.output != ""
}

// do runs an owner's commands on a machine of the pair.
func (m *machine) do(commands string) error {
	out, err := m.try(asOwner(commands))
	if err == nil {
		return nil
	}
	failure := &commandError{command: m.Name + "# " + commands, output: describe(out, err), status: -1}
	if exited, ok := errors.AsType[*netlab.ExitError](err); ok {
		failure.status, failure.output = exited.Code, strings.TrimSpace(out)
	}
	return failure
}

// roles returns first the machine that has the address. While neither has it, that is one that runs.
func (s *sides) roles() (active, standby *machine) {
	active, standby = s.cluster.roles()
	if !active.Running() {
		return standby, active
	}
	return active, standby
}

// take takes a step. The owner runs finish after the sides have been compared.
func (s *sides) take(st step) (finish func() error, err error) {
	finish = func() error { return nil }
	switch st.work {
	case nil:
		return s.cause(st.event)
	case passNight:
		s.passNight()
		return finish, nil
	case largeUpload:
		return finish, s.put("/upload", strings.Repeat("x", 8<<20+st.number))
	}
	active, standby := s.roles()
	if err = s.workOnPair(st, active, standby); isRefusal(err) {
		return finish, err
	}
	twin := s.twin.machines[0]
	twin.run(asOwner(st.command()))
	s.remember(st)
	if st.work.undo != "" {
		finish = func() error {
			twin.run(asOwner(st.work.undo))
			return active.do(st.work.undo)
		}
	}
	return finish, err
}

func (s *sides) workOnPair(st step, active, standby *machine) error {
	switch place := st.work.place; {
	case place == inSettings:
		s.edited = active
	case place == withData && s.year.layout.hasData():
	case !standby.Running() || s.postponed != nil:
		s.postponed = append(s.postponed, st.command())
	default:
		if err := standby.do(st.command()); err != nil {
			return err
		}
	}
	return active.do(st.command() + "\n" + st.work.inCluster[s.year.layout])
}

// remember notes a new site or account, which the clients try from now on.
func (s *sides) remember(st step) {
	switch st.work {
	case addSite:
		s.sites = append(s.sites, st.subject)
	case addAccount:
		s.accounts = append(s.accounts, st.subject)
	}
}

// put sends data to both shops, unless the twin's does not take it, as under its rate limit.
func (s *sides) put(path, data string) error {
	if s.twin.put(path, data) && !s.pair.put(path, data) {
		return fmt.Errorf("only the twin has acknowledged PUT %s", path)
	}
	return nil
}

func (s *sides) passNight() {
	s.twin.ageBackups()
	s.pair.ageBackups()
	machines := slices.Concat(s.twin.machines, s.pair.machines)
	failures := make([]error, len(machines))
	var nights sync.WaitGroup
	for i, m := range machines {
		if m.Running() {
			nights.Go(func() { failures[i] = m.do("pass_night") })
		}
	}
	nights.Wait()
	must(s.t, errors.Join(failures...))
}

// pause lets the time between a step and the comparison pass.
func (s *sides) pause(st step) error {
	if st.work != limitRate {
		time.Sleep(st.pause)
		return nil
	}
	err := s.copySettings(st.state) // the limit is older than the rush
	var rushes sync.WaitGroup
	rushes.Go(func() { s.twin.rush(st.subject, st.pause) })
	rushes.Go(func() { s.pair.rush(st.subject, st.pause) })
	rushes.Wait()
	return err
}

// copySettings gives the standby the owner's edits, if it is there.
func (s *sides) copySettings(state pairState) error {
	if s.edited == nil || state != together {
		return nil
	}
	source := s.edited
	s.edited = nil
	var err error
	// A standby that has just returned may not answer yet, and the command can be repeated.
	within(outageTime, func() bool { err = source.do("crm cluster copy --yes"); return err == nil || isRefusal(err) })
	return err
}

// catchUp gives a standby that has returned what it has missed.
func (s *sides) catchUp(returned *machine) error {
	s.cluster.awaitPair()
	commands := strings.Join(s.postponed, "\n")
	s.postponed = nil
	return errors.Join(returned.do(commands), s.copySettings(together))
}

// cause makes an event happen to the pair.
func (s *sides) cause(e event) (finish func() error, err error) {
	active, standby := s.roles()
	const online = "crm -w node online"
	switch e {
	case patchDay:
		return s.move("crm -w node standby", online)
	case scriptedStandby:
		return s.move("crm node standby", online)
	case resourceMove:
		group := map[string]string{"vip": "vip", "service": "web", "lamp-pair": "site"}[s.year.layout.template]
		return s.move("crm -w resource move "+group+" "+standby.Name, "crm -w resource clear "+group)
	case standbyAfterAppDeath:
		standby.run("systemctl kill --signal KILL shop")
		backOnline, err := s.move("crm node standby", online)
		return func() error { standby.run("systemctl restart shop"); return backOnline() }, err
	case standbyDies:
		standby.PowerCut()
		active.until("crm cluster status | grep -v together | grep -i pair:")
	case activeDies:
		active.PowerCut()
		if s.year.layout.hasData() { // without fencing, data waits for an administrator
			standby.until("stonith_admin --confirm " + active.Name)
		}
	case standbyReturns:
		standby.boot()
		s.returned = standby
	}
	return func() error { return nil }, nil
}

// move runs a command that moves the service off the active machine, and returns the one that lets it come back.
func (s *sides) move(command, release string) (finish func() error, err error) {
	source, _ := s.roles()
	s.t.Log(source.health(check).headline())
	if err = source.do(command); err == nil {
		within(time.Minute, func() bool { now, _ := s.roles(); return now != source })
	}
	return func() error { return source.do(release) }, err
}

// reconcile makes the pair like its twin again, as far as the differences call for it, so that one fault does not hide the next.
func (s *sides) reconcile(differences []difference) {
	twin := s.twin.machines[0]
	for _, d := range differences {
		if d.kind == copyMissing || d.kind == backendInput {
			s.known[d.subject] = d.kind
		}
	}
	has := func(wanted ...kind) bool {
		return slices.ContainsFunc(differences, func(d difference) bool { return slices.Contains(wanted, d.kind) })
	}
	if has(pageFails, pageDiffers, pageExposed, stepFails) {
		s.copyToPair(twin, "/etc/letsencrypt/live/shop/fullchain.pem", "/etc/letsencrypt/live/shop/privkey.pem")
		active, _ := s.roles()
		s.t.Log(describe(active.try(asOwner("crm -w resource cleanup; reload"))))
	}
}

func (s *sides) copyToPair(source *machine, paths ...string) {
	for _, path := range paths {
		for _, m := range s.pair.machines {
			if m != source {
				must(s.t, exec.Command("install", "-D", "--mode", "600", source.root+path, m.root+path).Run())
				must(s.t, exec.Command("chmod", "--reference", source.root+path, m.root+path).Run())
			}
		}
	}
}
