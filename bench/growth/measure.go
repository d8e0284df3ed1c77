package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
)

// measure returns the least CPU time of a job's runs. Its bytes and memory are those of the first, which finds no cache.
func (s *site) measure(ctx context.Context, j job) (cost, error) {
	first, err := s.runOnce(ctx, j)
	if j.way == guarded {
		return first, err
	}
	for run := 1; err == nil && run < s.runs && first.cpu < time.Second; run++ {
		var again cost
		again, err = s.runOnce(ctx, j)
		first.cpu = min(first.cpu, again.cpu)
	}
	return first, err
}

func (s *site) runOnce(ctx context.Context, j job) (c cost, err error) {
	s.n++
	if err := s.arrange(ctx, j); err != nil {
		return c, err
	}
	var said string
	switch j.way {
	case local:
		c, said, err = s.command(ctx, local, j.line)
	case startup:
		c, said, err = s.startAndAsk(ctx, j.line)
	case remote:
		w := remote
		if j.socket {
			w = local
		}
		c, said, err = s.withServerCost(func() (cost, string, error) { return s.command(ctx, w, j.line) })
	case guarded:
		c, said, err = s.withServerCost(func() (cost, string, error) { return s.minuteWith(ctx, j.line) })
	default:
		c, said, err = s.withServerCost(func() (cost, string, error) {
			said, err := s.request(ctx, j.way, j.line)
			return cost{}, said, err
		})
	}
	if j.refused && err == nil {
		return c, fmt.Errorf("expected a refusal: %s", lastPart(said))
	} else if _, exited := errors.AsType[*exec.ExitError](err); j.refused && exited {
		err = nil
	}
	if err == nil && !regexp.MustCompile(j.says).MatchString(said) {
		err = fmt.Errorf("expected %q in the output: %s", j.says, lastPart(said))
	}
	if err == nil && j.manifest != "" {
		err = s.deductManifest(&c, j.manifest)
	}
	return c, err
}

// arrange starts or stops the server, as the job needs it, and performs the job's steps.
func (s *site) arrange(ctx context.Context, j job) error {
	if j.way == local || j.way == startup {
		return errors.Join(s.stopServer(), s.perform(ctx, local, j.steps...))
	}
	isNew := s.server == nil || s.server.guarded != (j.way == guarded)
	if isNew {
		if err := errors.Join(s.stopServer(), s.startServer(ctx, j.way == guarded)); err != nil {
			return err
		}
	}
	if err := s.perform(ctx, remote, j.steps...); err != nil {
		return err
	}
	if isNew && j.way == guarded { // the second round of the archive copies what the first has recorded
		if err := errors.Join(s.settle(ctx), sleep(ctx, s.minute+s.minute/10)); err != nil {
			return err
		}
	}
	if isNew || len(j.steps) > 0 {
		return s.settle(ctx)
	}
	return nil
}

func (s *site) startAndAsk(ctx context.Context, request string) (cost, string, error) {
	if err := s.startServer(ctx, false); err != nil {
		return cost{}, "", err
	}
	said, err := s.request(ctx, api, request)
	c, unmeasured := costSoFar(s.server.pid())
	return c, said, errors.Join(err, unmeasured)
}

// minuteWith runs a command, unless the line is empty, and then waits for a minute.
func (s *site) minuteWith(ctx context.Context, line string) (c cost, said string, err error) {
	if line != "" {
		c, said, err = s.command(ctx, remote, line)
	}
	return c, said, errors.Join(err, sleep(ctx, s.minute))
}

// withServerCost adds what the server does meanwhile to the cost of a client.
func (s *site) withServerCost(client func() (cost, string, error)) (cost, string, error) {
	pid := s.server.pid()
	before, err := costSoFar(pid)
	if err := errors.Join(err, resetPeak(pid)); err != nil {
		return cost{}, "", errors.Join(err, s.stopServer()) // the next job gets a new one
	}
	c, said, err := client()
	after, unmeasured := costSoFar(pid)
	return c.plus(after.since(before)), said, errors.Join(err, unmeasured)
}

// deductManifest allows a backup to read its manifest twice: the old one, and the new one after it has written that.
func (s *site) deductManifest(c *cost, name string) error {
	info, err := os.Stat(filepath.Join(s.folder, name))
	if err == nil {
		c.read = max(0, c.read-2*info.Size())
	}
	return err
}
