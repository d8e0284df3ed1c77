package interop

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	tlogs "github.com/transparency-dev/tessera"
	"github.com/transparency-dev/tessera/storage/posix"
	"golang.org/x/mod/sumdb/note"
)

// TestAnchorInTessera anchors a vault in a witnessed log of Tessera, and takes the time from the witness.
func TestAnchorInTessera(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, began := t.TempDir(), time.Now().Truncate(time.Second)
	skey, vkey, err := note.GenerateKey(rand.Reader, "tessera.example/anchors")
	check(err)
	signer, err := note.NewSigner(skey)
	check(err)
	w := startWitness(t, vkey)
	policy := fmt.Appendf(nil, "log %s\nwitness w1 %s %s\nquorum w1\n", vkey, w.vkeys[0], w.url)
	check(os.WriteFile(filepath.Join(dir, "policy"), policy, 0o644))
	group, err := tlogs.NewWitnessGroupFromPolicy(policy)
	check(err)
	driver, err := posix.New(t.Context(), posix.Config{Path: filepath.Join(dir, "log")})
	check(err)
	appender, shutdown, _, err := tlogs.NewAppender(t.Context(), driver,
		tlogs.NewAppendOptions().WithCheckpointSigner(signer).WithCheckpointInterval(time.Second).WithBatching(300, 50*time.Millisecond).WithWitnesses(group, nil))
	check(err)
	defer func() { check(shutdown(t.Context())) }()
	for i := range 300 { // so that the proof needs tiles of two levels
		appender.Add(t.Context(), tlogs.NewEntry(fmt.Append(nil, i)))
	}
	routes := http.NewServeMux()
	routes.Handle("GET /", http.FileServer(http.Dir(filepath.Join(dir, "log"))))
	routes.HandleFunc("POST /add", func(w http.ResponseWriter, r *http.Request) {
		entry, _ := io.ReadAll(r.Body)
		if index, err := appender.Add(r.Context(), tlogs.NewEntry(entry))(); err == nil {
			fmt.Fprint(w, index.Index)
		}
	})
	web := httptest.NewServer(routes)
	defer web.Close()

	graven := func(words ...string) []byte {
		t.Helper()
		var stderr strings.Builder
		cmd := exec.Command(program, words...)
		cmd.Dir, cmd.Stderr, cmd.Env = dir, &stderr, append(os.Environ(), "GRAVEN_STORE="+filepath.Join(dir, "store"))
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("graven %q: %v: %s", words, err, &stderr)
		}
		return out
	}
	check(os.WriteFile(filepath.Join(dir, "log.vkey"), graven("init"), 0o644))
	graven("put", "a", "policy")
	graven("anchor", "set", "--log", web.URL, "--anchor-key", vkey)
	graven("anchor", "now")
	graven("prove", "a", "--anchored", "--out", "a.proof")
	var answer struct {
		Anchor struct {
			Index     uint64
			Witnessed time.Time
		}
	}
	check(json.Unmarshal(graven("verify", "a.proof", "--vkey", "@log.vkey", "--anchor-policy", "policy", "-o", "json"), &answer))
	if a := answer.Anchor; a.Index != 300 || a.Witnessed.Before(began) || a.Witnessed.After(time.Now()) {
		t.Errorf("the anchor is %+v, and the test began at %v", a, began)
	}
}
