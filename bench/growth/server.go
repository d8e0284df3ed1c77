package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"time"

	"graven/internal/server/s3/sigv4"
	"graven/internal/testkit/proctest"
)

// safeguards are the flags of a server in production.
const safeguards = "--archive archive --key-backup archived-keys --recovery-key recovery.pub --shred-every 1h --dispose-every 7d --renew-every 1d"

// addresses stay the same for all servers of a site, because clients remember a log by its server.
type addresses struct{ api, s3, debug string }

func reserveAddresses() (a addresses, err error) {
	for _, address := range []*string{&a.api, &a.s3, &a.debug} {
		if *address, err = proctest.Reserve(); err != nil {
			break
		}
	}
	return a, err
}

type server struct {
	*proctest.Process
	guarded bool
}

func (s *server) pid() int { return s.Cmd.Process.Pid }

// startServer returns when the server listens.
func (s *site) startServer(ctx context.Context, guarded bool) error {
	line := fmt.Sprintf("serve --token-file token --drain 1ms --listen %s --s3-listen %s --debug-listen %s", s.addresses.api, s.addresses.s3, s.addresses.debug)
	if guarded {
		line += " " + safeguards
	}
	cmd := s.newCommand(ctx, wordsOf(line)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p, err := proctest.Launch(cmd)
	if err != nil {
		return err
	}
	s.server = &server{p, guarded}
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	for !strings.Contains(p.Printed(), s.addresses.api) { // requests would add to the cost of a slow start
		if err := sleep(ctx, 10*time.Millisecond); err != nil || p.Ended() {
			p.Kill()
			s.server = nil
			return errors.Join(fmt.Errorf("the server did not start: %s", p.Report()), err)
		}
	}
	return nil
}

func (s *site) stopServer() error {
	if s.server == nil {
		return nil
	}
	defer func() { s.server = nil }()
	return s.server.Stop()
}

// settle waits until the server has used less than a fiftieth of a core for a second, in which it also publishes.
func (s *site) settle(ctx context.Context) error {
	if s.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	interval := min(s.minute, 1100*time.Millisecond)
	for {
		before, errBefore := costSoFar(s.server.pid())
		ended := sleep(ctx, interval)
		after, errAfter := costSoFar(s.server.pid())
		if err := errors.Join(errBefore, ended, errAfter); err != nil {
			return fmt.Errorf("wait for the server to become idle: %w", err)
		}
		if after.since(before).cpu < interval/50 {
			return nil
		}
	}
}

// request sends a line such as "PUT /values/main/key body" to one of the listeners, and returns the answer.
func (s *site) request(ctx context.Context, w way, line string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	method, rest, _ := strings.Cut(s.fill(line), " ")
	path, body, _ := strings.Cut(rest, " ")
	address := map[way]string{api: s.addresses.api, s3: s.addresses.s3, debug: s.addresses.debug}[w]
	r, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if w == s3 {
		sigv4.Sign(r, "admin", token, time.Now())
	} else {
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
	}
	answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, lastPart(string(text)))
	}
	return string(text), err
}
