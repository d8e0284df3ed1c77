package interop

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/torchwood"
	fnote "github.com/transparency-dev/formats/note"
	tlogs "github.com/transparency-dev/tessera"
	"github.com/transparency-dev/tessera/storage/posix"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"graven/internal/testkit/proctest"
)

// witness is a graven witness, in a process of its own.
type witness struct {
	url   string
	vkeys []string // of Ed25519 and of ML-DSA-44
}

// startWitness starts one for some logs until the test ends.
func startWitness(t *testing.T, logs ...string) *witness {
	t.Helper()
	return startWatcher(t, "witness", logs...)
}

// startWatcher is startWitness, also of a mirror.
func startWatcher(t *testing.T, verb string, logs ...string) *witness {
	t.Helper()
	dir := t.TempDir()
	policy := filepath.Join(dir, "logs")
	if err := os.WriteFile(policy, []byte("log "+strings.Join(logs, "\nlog ")+"\nquorum none\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, verb, "--dir", filepath.Join(dir, "w"), "--logs", policy, "--name", "witness.example/w1", "--listen", "127.0.0.1:0")
	p, w := proctest.Start(t, cmd), &witness{}
	for len(w.vkeys) < 2 {
		word, text, _ := strings.Cut(p.Line(t), " ")
		if text = strings.TrimSpace(text); word == "url" {
			w.url = text
		} else {
			w.vkeys = append(w.vkeys, text)
		}
	}
	return w
}

// monitored is what the witness shows of a log.
func (w *witness) monitored(t *testing.T, origin string) []byte {
	t.Helper()
	a, err := http.Get(fmt.Sprintf("%s/%x/checkpoint", w.url, sha256.Sum256([]byte(origin))))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s: %v", a.Status, b, err)
	}
	return b
}

// accepted has torchwood, by a policy that wants so many cosignatures, and formats accept a checkpoint.
func (w *witness) accepted(t *testing.T, log string, signed []byte, want int) torchwood.Checkpoint {
	t.Helper()
	policy, err := torchwood.ParsePolicy(fmt.Appendf(nil, "log %s\nwitness a %s\nwitness b %s\ngroup some %d a b\nquorum some\n", log, w.vkeys[0], w.vkeys[1], want))
	if err != nil {
		t.Fatal(err)
	}
	head, _, err := torchwood.VerifyCheckpoint(signed, policy)
	if err != nil {
		t.Fatalf("torchwood: %v\n%s", err, signed)
	}
	first, err := fnote.NewVerifierForCosignatureV1(w.vkeys[0])
	if err != nil {
		t.Fatal(err)
	}
	second, err := fnote.NewMLDSAVerifier(w.vkeys[1])
	if err != nil {
		t.Fatal(err)
	}
	if n, err := note.Open(signed, note.VerifierList(first, second)); err != nil || len(n.Sigs) != want {
		t.Fatalf("formats: %v\n%s", err, signed)
	}
	return head
}

// TestWitnessTessera: a log of Tessera publishes what our witness has cosigned, and nothing else.
func TestWitnessTessera(t *testing.T) {
	const origin, entries = "tessera.example/log", 300
	skey, vkey, err := note.GenerateKey(rand.Reader, origin)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := note.NewSigner(skey)
	if err != nil {
		t.Fatal(err)
	}
	w := startWitness(t, vkey)
	group, err := tlogs.NewWitnessGroupFromPolicy(fmt.Appendf(nil, "log %s\nwitness w1 %s %s\nquorum w1\n", vkey, w.vkeys[0], w.url))
	if err != nil {
		t.Fatal(err)
	}
	driver, err := posix.New(t.Context(), posix.Config{Path: filepath.Join(t.TempDir(), "log")})
	if err != nil {
		t.Fatal(err)
	}
	o := tlogs.NewAppendOptions().WithCheckpointSigner(signer).WithCheckpointInterval(time.Second).WithBatching(50, 100*time.Millisecond).WithWitnesses(group, nil)
	appender, shutdown, reader, err := tlogs.NewAppender(t.Context(), driver, o)
	if err != nil {
		t.Fatal(err)
	}
	await := tlogs.NewPublicationAwaiter(t.Context(), reader.ReadCheckpoint, 100*time.Millisecond)
	for round := range 3 { // it grows between checkpoints
		var last tlogs.IndexFuture
		for i := range entries {
			last = appender.Add(t.Context(), tlogs.NewEntry(fmt.Appendf(nil, "%d/%d", round, i)))
		}
		_, published, err := await.Await(t.Context(), last)
		if err != nil {
			t.Fatal(err)
		}
		if !group.Satisfied(published) {
			t.Errorf("published is %s", published)
		}
	}
	if err := shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if head := w.accepted(t, vkey, w.monitored(t, origin), 2); head.N < 3*entries {
		t.Errorf("the witness has size %d", head.N)
	}
}

// TestWitnessTorchwood: checkpoints and proofs that x/mod and torchwood have made are accepted, with an
// extension line and signatures of others too.
func TestWitnessTorchwood(t *testing.T) {
	const origin = "torchwood.example/log"
	skey, vkey, err := note.GenerateKey(rand.Reader, origin)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := note.NewSigner(skey)
	if err != nil {
		t.Fatal(err)
	}
	otherKey, _, err := fnote.GenerateMLDSAKey("other.example/w")
	if err != nil {
		t.Fatal(err)
	}
	other, err := fnote.NewMLDSASigner(otherKey)
	if err != nil {
		t.Fatal(err)
	}
	w := startWitness(t, vkey)
	var hashes []tlog.Hash
	reader := tlog.HashReaderFunc(func(indexes []int64) (found []tlog.Hash, err error) {
		for _, i := range indexes {
			found = append(found, hashes[i])
		}
		return found, nil
	})
	old := int64(0)
	for n := range int64(300) {
		more, err := tlog.StoredHashes(n, fmt.Append(nil, n), reader)
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, more...)
		size := n + 1
		if size%37 != 0 && size != 1 && size != 256 {
			continue
		}
		root, err := tlog.TreeHash(size, reader)
		if err != nil {
			t.Fatal(err)
		}
		text, want := torchwood.Checkpoint{Origin: origin, Tree: tlog.Tree{N: size, Hash: root}}.String(), 2
		if size%2 == 0 && size < 256 { // torchwood takes such a checkpoint for forged if it finds a signature of ML-DSA-44 that it knows
			text, want = text+"an extension\n", 1
		}
		signed, err := note.Sign(&note.Note{Text: text}, signer, other)
		if err != nil {
			t.Fatal(err)
		}
		var body bytes.Buffer
		fmt.Fprintf(&body, "old %d\n", old)
		if old > 0 {
			p, err := tlog.ProveTree(size, old, reader)
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range p {
				fmt.Fprintln(&body, h)
			}
		}
		fmt.Fprintf(&body, "\n%s", signed)
		a, err := http.Post(w.url+"/add-checkpoint", "", &body)
		if err != nil {
			t.Fatal(err)
		}
		lines, err := io.ReadAll(a.Body)
		a.Body.Close()
		if err != nil || a.StatusCode != http.StatusOK {
			t.Fatalf("size %d: %s: %s, %v", size, a.Status, lines, err)
		}
		if head := w.accepted(t, vkey, append(signed, lines...), want); head.N != size {
			t.Errorf("size %d is %d", size, head.N)
		}
		old = size
	}
	if head := w.accepted(t, vkey, w.monitored(t, origin), 2); head.N != old {
		t.Errorf("the witness has size %d, wanted %d", head.N, old)
	}
}
