//go:build unix

package eventtruth

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/client"
	"graven/internal/format/record/events"
	"graven/internal/testkit/inputs"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/tests/conformance"
)

const (
	token      = "a-token-for-the-tests-0123456789"
	repository = "../../.."
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// site is a real server, and the programs that use it.
type site struct {
	owner                   *testing.T
	program, dir, url, vkey string
	compiled                string // the variable that names the TypeScript client, once it is needed
}

func newSite(t *testing.T) *site {
	s := &site{owner: t, program: proctest.Program(t), dir: t.TempDir()}
	must(t, os.WriteFile(filepath.Join(s.dir, "token"), []byte(token), 0o600))
	out, err := s.local("init").Output()
	must(t, err)
	s.vkey = strings.Fields(string(out))[0]
	s.url = proctest.Start(t, s.local("serve", "--listen", "127.0.0.1:0", "--token-file", "token")).Fields(t, "url")["url"]
	return s
}

func (s *site) local(args ...string) *exec.Cmd {
	cmd := exec.Command(s.program, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "GRAVEN_TOKEN=" + token}
	return cmd
}

// command returns one that uses the server at an address, which may be that of a proxy.
func (s *site) command(url string, args ...string) *exec.Cmd {
	return s.local(append(args, "--server", url, "--vkey", s.vkey)...)
}

func output(t testing.TB, cmd *exec.Cmd) []byte {
	t.Helper()
	out, err := cmd.Output()
	must(t, explained(cmd, err))
	return out
}

// explained adds the standard error that [exec.Cmd.Output] has kept.
func explained(cmd *exec.Cmd, err error) error {
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		return fmt.Errorf("%q: %w: %s", cmd.Args[1:], err, exit.Stderr)
	}
	return err
}

func (s *site) run(t testing.TB, args ...string) {
	t.Helper()
	output(t, s.command(s.url, args...))
}

func (s *site) dial(t testing.TB, url string) *client.Client {
	c, err := client.New(client.Options{URL: url, Vault: "main", State: client.NoState, VKey: s.vkey, Token: token})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// post sends a body to a path under the vault's streams, and returns the answer.
func (s *site) post(t testing.TB, path, mediaType string, body []byte) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.url+"/events/main/"+path, bytes.NewReader(body))
	must(t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", mediaType)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("posting %s gave %s, %s, %v", body, response.Status, answer, err)
	}
	return answer
}

// stream is one with or without pointers. If it has a zone, that is the one of all its machines.
type stream struct {
	name, zone string
	pointers   bool
	subjects   bool // it has a subject field and an encrypted class, so its events can share batches
}

// create declares a stream, with further flags of events set.
func (s *site) create(t testing.TB, st *stream, flags ...string) {
	if !st.pointers {
		s.post(t, st.name, "", nil) // as the clients of release 0.5.0 do
	}
	if st.subjects {
		s.run(t, "retention", "set", st.name, "--encrypt")
		flags = append(flags, "--class", st.name, "--subject-field", "attributes.user")
	}
	s.run(t, append([]string{"events", "set", st.name, "--zone", st.zone}, flags...)...)
	var answer struct{ Stream events.Stream }
	must(t, json.Unmarshal(s.post(t, st.name, "", nil), &answer))
	if answer.Stream.Pointers != st.pointers {
		t.Fatalf("the stream %+v became %+v", st, answer.Stream)
	}
}

// sharedBatches counts those of a stream.
func (s *site) sharedBatches(t testing.TB, st *stream) int {
	return bytes.Count(output(t, s.command(s.url, "list", events.KeyPrefix(st.name), "-o", "json")), []byte("; shared=1"))
}

// language returns the command of a script in testdata that calls its client. It skips a test that cannot run it.
type language func(t *testing.T, s *site) *exec.Cmd

func python(t *testing.T, _ *site) *exec.Cmd {
	inputs.Tree(t, repository+"/clients/python")
	cmd := exec.CommandContext(t.Context(), conformance.Python(t), "-B", "testdata/client.py")
	cmd.Env = append(os.Environ(), "PYTHONPATH="+repository+"/clients/python/src")
	return cmd
}

// lasting keeps a subtest's folders for as long as its site.
type lasting struct {
	testing.TB
	owner testing.TB
}

func (l lasting) TempDir() string { return l.owner.TempDir() }

func typeScript(t *testing.T, s *site) *exec.Cmd {
	tally.FromCI(t) // compiling the client takes several seconds
	inputs.Tree(t, repository+"/clients/typescript")
	inputs.Tree(t, repository+"/internal/console/verifier")
	if s.compiled == "" {
		s.compiled = conformance.Unpack(lasting{t, s.owner}, conformance.Pack(t, repository))
	}
	cmd := exec.CommandContext(t.Context(), conformance.Node(t), "testdata/client.mjs")
	cmd.Env = append(os.Environ(), s.compiled)
	return cmd
}

// call gives a script its requests, and decodes its answers.
func (l language) call(t *testing.T, s *site, url string, requests, answers any) {
	t.Helper()
	inputs.Tree(t, "testdata")
	in, err := json.Marshal(map[string]any{"url": url, "token": token, "key": s.vkey, "requests": requests})
	must(t, err)
	cmd := l(t, s)
	cmd.Stdin = bytes.NewReader(in)
	must(t, json.Unmarshal(output(t, cmd), answers))
}
