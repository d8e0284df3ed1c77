package main

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"graven/internal/server/s3/sigv4"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// s3Key is an access key that graven grant --s3 has printed.
type s3Key struct{ id, secret string }

func parseS3Key(t testing.TB, printed string) s3Key {
	t.Helper()
	m := regexp.MustCompile(`^AWS_ACCESS_KEY_ID=([A-Z0-9]{24})\nAWS_SECRET_ACCESS_KEY=([\w-]{40})\n$`).FindStringSubmatch(printed)
	if m == nil {
		t.Fatalf("graven grant --s3 printed %q", printed)
	}
	return s3Key{m[1], m[2]}
}

func (k s3Key) sign(method, url, body string, headers ...string) *http.Request {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	sigv4.Sign(r, k.id, k.secret, time.Now())
	return r
}

// sendS3 returns the status and the body of the answer, or 0 and the error. It can send a request again.
func sendS3(r *http.Request) (int, string) {
	r = r.Clone(r.Context())
	r.Body, _ = r.GetBody()
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	if err != nil {
		return 0, err.Error()
	}
	return a.StatusCode, string(body)
}

// expectS3 sends a request whose answer must have a status and contain a text.
func expectS3(t testing.TB, r *http.Request, status int, text string) {
	t.Helper()
	if got, body := sendS3(r); got != status || !strings.Contains(body, text) {
		t.Errorf("%s %s: %d %.300s; expected %d %.50s", r.Method, r.URL, got, body, status, text)
	}
}

// serveS3 starts a server with a new token of its own.
func serveS3(t *testing.T, store string) (*proctest.Process, serving) {
	t.Helper()
	return startServer(t, store, "serve", "--listen", "127.0.0.1:0", "--s3-listen", "127.0.0.1:0", "--drain", "0s")
}

// TestS3Killed kills a server while clients put objects. Every acknowledged object is there afterwards,
// and any other is whole or absent. The access key outlasts the server and its token.
func TestS3Killed(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	const writers = 4
	rounds := tally.Cases(1, 4, 50)
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	key := parseS3Key(t, mustRun(t, store, "grant", "ann", "--role", "append,read", "--s3"))
	content := func(name string) string {
		if strings.HasSuffix(name, "/0/0") { // too large for the write-ahead log
			return strings.Repeat(name, 9<<20/len(name))
		}
		return strings.Repeat(name, 500)
	}
	var acknowledged, unknown []string
	var mu sync.Mutex
	for round := range rounds {
		cmd, s := serveS3(t, store)
		var started, writing sync.WaitGroup
		started.Add(writers)
		for w := range writers {
			writing.Go(func() {
				ready := sync.OnceFunc(started.Done)
				defer ready()
				for i := 0; ; i++ {
					name := fmt.Sprintf("%d/%d/%d", round, w, i)
					status, body := sendS3(key.sign("PUT", s.S3+"/main/"+name, content(name)))
					mu.Lock()
					if status != http.StatusOK {
						unknown = append(unknown, name)
						mu.Unlock()
						if status != 0 {
							t.Errorf("%s: %d %s", name, status, body)
						}
						return
					}
					acknowledged = append(acknowledged, name)
					mu.Unlock()
					if i == round {
						ready()
					}
				}
			})
		}
		started.Wait()
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // killed
		writing.Wait()
	}
	tally.Add(t, tally.Kills, rounds)
	if len(acknowledged) < rounds*writers {
		t.Fatalf("only %d objects were acknowledged", len(acknowledged))
	}
	cmd, s := serveS3(t, store)
	for _, name := range acknowledged {
		expectS3(t, key.sign("GET", s.S3+"/main/"+name, ""), http.StatusOK, content(name))
	}
	for _, name := range unknown {
		if status, body := sendS3(key.sign("GET", s.S3+"/main/"+name, "")); status != http.StatusNotFound && body != content(name) {
			t.Errorf("%s was not acknowledged, and is now: %d %.200s", name, status, body)
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("the server's end: %v", err)
	}
	if got := mustRun(t, store, "get", "0/1/0"); got != content("0/1/0") {
		t.Errorf("graven get: %.100q", got)
	}
	mustRun(t, store, "check")
}

func TestS3InCluster(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := newMachines(t, "a", "b", "c")
	at := func(node string) string { return m.nodes[node].s3 + "/main/" }
	for _, n := range m.nodes { // each must have heard of the new vault
		proctest.Eventually(t, func() error {
			if status, body := sendS3(s3Key{"admin", clusterToken}.sign("GET", n.s3+"/", "")); status != http.StatusOK || !strings.Contains(body, ">main<") {
				return fmt.Errorf("node %s: %d %s", n.name, status, body)
			}
			return nil
		})
	}
	key := parseS3Key(t, m.ask("a", "--vkey", m.vkey, "grant", "ann", "--role", "append,read", "--s3"))
	first := key.sign("PUT", at("b")+"k", "first")
	expectS3(t, first, http.StatusOK, "")
	for _, pair := range [][2]string{{"a", "c"}, {"b", "a"}, {"c", "b"}} {
		expectS3(t, key.sign("PUT", at(pair[0])+"k", "from "+pair[0]), http.StatusOK, "")
		expectS3(t, key.sign("GET", at(pair[1])+"k", ""), http.StatusOK, "from "+pair[0])
	}
	// As through a load balancer: the same Host, but another node.
	first.URL.Host = strings.TrimPrefix(m.nodes["c"].s3, "http://")
	expectS3(t, key.sign("GET", at("a")+"k", ""), http.StatusOK, "from c")
	expectS3(t, first, http.StatusOK, "") // a repeat within the signature's lifetime is a new version, as in S3
	expectS3(t, key.sign("GET", at("a")+"k", ""), http.StatusOK, "first")
	m.ask("b", "--vkey", m.vkey, "grant", "revoke", "s3:"+key.id)
	expectS3(t, key.sign("PUT", at("c")+"k", "late"), http.StatusForbidden, "")
}

func TestS3UsageErrors(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	for args, want := range map[string]string{
		"serve --s3-listen 9000":                     "an address and a port",
		"serve --s3-listen 127.0.0.1:0 --cluster t":  "requires --token-file",
		"grant ann --s3":                             "--role",
		"grant ann --role read --s3 --cert ann":      "cannot be combined",
		"grant ann --role read --s3 --access-key K":  "only one",
		"grant ann --role read --access-key AKIAXYZ": "AWS_ACCESS_KEY_ID",
	} {
		if out, code := tryRun(t, store, strings.Fields(args)...); code != 2 || !strings.Contains(out, want) {
			t.Errorf("graven %s: exit code %d: %s", args, code, out)
		}
	}
}
