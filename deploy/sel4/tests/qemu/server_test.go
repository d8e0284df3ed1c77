//go:build sel4

package qemu

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"graven/internal/testkit/proctest"
)

const manyClients = 128

// server is graven-envelope serve and its client, which notes every receipt and checkpoint in promises.
type server struct {
	*proctest.Process
	url, token string
	client     *http.Client
	promises   *promises
}

func (m *machine) serve(t *testing.T, flags ...string) *server {
	t.Helper()
	args := []string{"serve", "--appliance", m.path("channel.sock"), "--listen", "127.0.0.1:0", "--timeout", proctest.Limit.String()}
	process := proctest.Start(t, exec.Command(envelopeCmd, append(args, flags...)...))
	fields := process.Fields(t, "url", "token")
	client := &http.Client{Timeout: proctest.Limit, Transport: &http.Transport{MaxIdleConnsPerHost: manyClients}}
	return &server{process, fields["url"], fields["token"], client, &m.promises}
}

// stop closes the vault, and frees the channel.
func (s *server) stop(t *testing.T) {
	t.Helper()
	s.client.CloseIdleConnections()
	must(t, s.Stop())
}

// refusal is a response with another status than 200.
type refusal struct {
	status int
	body   string
}

func (r refusal) Error() string { return fmt.Sprintf("status %d: %s", r.status, r.body) }

func hasStatus(err error, statuses ...int) bool {
	r, ok := errors.AsType[refusal](err)
	return ok && slices.Contains(statuses, r.status)
}

func refused(t *testing.T, err error, status int, parts ...string) {
	t.Helper()
	if !hasStatus(err, status) {
		t.Fatalf("the error is %v, expected status %d", err, status)
	}
	mentions(t, err.Error(), parts...)
}

func (s *server) do(method, path, body string) (string, error) {
	request, err := http.NewRequest(method, s.url+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	if method == http.MethodPost {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := s.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s %s: %w", method, path, refusal{response.StatusCode, string(answer)})
	}
	return string(answer), err
}

func (s *server) get(path string) (string, error) { return s.do(http.MethodGet, path, "") }

// commit sends a request that writes these values. No test writes a key twice.
func (s *server) commit(method, path, body string, values map[string]string) error {
	answer, err := s.do(method, path, body)
	if err != nil {
		return err
	}
	var r receipt
	if err := json.Unmarshal([]byte(answer), &r); err != nil {
		return err
	}
	s.promises.addReceipt(r, values)
	return nil
}

func (s *server) put(key, value string) error {
	return s.commit(http.MethodPut, "/values/main/"+key, value, map[string]string{key: value})
}

// putMany makes n separate commits.
func (s *server) putMany(t *testing.T, prefix string, n, writers int) {
	t.Helper()
	concurrently(t, n, writers, func(i int) error {
		key := fmt.Sprint(prefix, i)
		return s.put(key, fmt.Sprintf("%-100s", key))
	})
}

func (s *server) fetchCheckpoint() error {
	checkpoint, err := s.get("/log/main/checkpoint")
	if err == nil {
		s.promises.addCheckpoint(checkpoint)
	}
	return err
}

func (s *server) checkAbsent(t *testing.T, key string) {
	t.Helper()
	_, err := s.get("/values/main/" + key)
	refused(t, err, http.StatusNotFound)
}

// checkValues reads back every value that was ever acknowledged.
func (s *server) checkValues(t *testing.T) {
	t.Helper()
	writes := s.promises.acknowledged()
	const readers = 3 // a request waits for those before it, and a large value takes many seconds
	concurrently(t, len(writes), readers, func(i int) error {
		value, err := s.get("/values/main/" + writes[i].key)
		if err == nil && digest(value) != writes[i].digest {
			return fmt.Errorf("%s has another value than was written: %d bytes, %.100q", writes[i].key, len(value), value)
		}
		return err
	})
}

func concurrently(t *testing.T, n, limit int, do func(i int) error) {
	t.Helper()
	group, ctx := errgroup.WithContext(t.Context())
	group.SetLimit(limit)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		group.Go(func() error { return do(i) })
	}
	must(t, group.Wait())
}
