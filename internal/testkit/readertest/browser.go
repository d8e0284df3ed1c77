package readertest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/testkit/proctest"
)

// browser is the process internal/console/browser/reader.js, which has the protocol.
type browser struct {
	emptyServer string // the URL of a server that knows none of the samples
	// The console is always at consoleURL, so that the browser keeps its scripts. Behind it is the host of a request.
	consoleURL string
	host       atomic.Value

	mu       sync.Mutex
	requests *json.Encoder
	answers  *json.Decoder
}

type browserRequest struct {
	Op       string   `json:"op"`
	URL      string   `json:"url,omitempty"`
	Token    string   `json:"token,omitempty"`
	Pages    []string `json:"pages,omitempty"`
	Path     string   `json:"path,omitempty"`
	VKey     string   `json:"vkey"`
	TSARoot  string   `json:"tsaRoot,omitempty"`
	Unsigned bool     `json:"unsigned"`
}

// startBrowser installs Playwright in a folder of its own, because other tests replace that of internal/console/browser.
func startBrowser(t *testing.T, b *Bench) *browser {
	chromium, err := exec.LookPath(cmp.Or(os.Getenv("GRAVEN_CHROMIUM"), "chromium"))
	if _, noNode := exec.LookPath("npm"); err != nil || noNode != nil {
		t.Skip("it needs Node.js with npm, and chromium, or GRAVEN_CHROMIUM to name one")
	}
	dir := t.TempDir()
	for _, name := range []string{"package.json", "package-lock.json", "flags.js", "launch.js", "reader.js"} {
		write(t, filepath.Join(dir, name), read(t, filepath.Join(b.root, "internal", "console", "browser", name)))
	}
	install := exec.Command("npm", "ci", "--silent", "--no-audit", "--ignore-scripts")
	install.Dir = dir
	if text, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, text)
	}

	cmd := exec.Command("node", "reader.js")
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "CHROMIUM="+chromium, fmt.Sprint("LIMIT_MS=", proctest.Limit.Milliseconds())), os.Stderr
	requests, err := cmd.StdinPipe()
	must(t, err)
	answers, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, requests.Close()) // it then closes the browser
		_, _ = io.Copy(io.Discard, answers)
		must(t, cmd.Wait())
	})

	empty := Sample{Store: filepath.Join(dir, "store")}
	if a := run(t, empty, "a new store", b.program, "init", "--store", empty.Store); a.Verdict != Genuine {
		t.Fatal(a)
	}
	started := &browser{emptyServer: b.Serve(t, empty), requests: json.NewEncoder(requests), answers: json.NewDecoder(answers)}
	started.consoleURL = startProxy(t, started.emptyServer, func(r *http.Request) { r.URL.Host = started.host.Load().(string) }, nil)
	return started
}

func (b *browser) ask(t *testing.T, input string, request browserRequest) Answer {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.host.Store(strings.TrimPrefix(cmp.Or(request.URL, b.emptyServer), "http://"))
	request.URL = b.consoleURL
	must(t, b.requests.Encode(request))
	a := Answer{Input: input}
	must(t, b.answers.Decode(&a))
	if a.Verdict == "" {
		t.Fatalf("the browser gave no verdict on %s: %s", input, a.Text)
	}
	return a
}

// Page is the index.html of an audit package. It is the one of the first package that the bench sees, because an
// auditor cannot trust the page of a package that may be forged.
func (b *Bench) Page(t *testing.T, s Sample) (answers []Answer) {
	for _, f := range s.Files {
		if f.IsPackage() {
			answers = append(answers, b.browser.ask(t, filepath.Base(f.Path), browserRequest{Op: "page", Path: f.Path, VKey: cmp.Or(f.VKey, s.VKey), Unsigned: f.Unsigned}))
		}
	}
	return answers
}

// console gives the files to the Verify page, and opens the pages of the record and the keys.
func (b *Bench) console(t *testing.T, s Sample) (answers []Answer) {
	for _, f := range s.Files {
		request := browserRequest{Op: "verify", Path: f.Path, VKey: cmp.Or(f.VKey, s.VKey), Unsigned: f.Unsigned, TSARoot: f.TSARoot}
		answers = append(answers, b.browser.ask(t, filepath.Base(f.Path), request))
	}
	if s.API == "" {
		return answers
	}
	pages := []string{fmt.Sprintf("record?vault=%s&seq=%d", s.Vault, s.Record)}
	for _, key := range s.Keys {
		pages = append(pages, fmt.Sprintf("key?vault=%s&key=%s", s.Vault, url.QueryEscape(key)))
	}
	return append(answers, b.browser.ask(t, "the server", browserRequest{Op: "visit", URL: s.API, Token: Token, Pages: pages, VKey: s.VKey}))
}
