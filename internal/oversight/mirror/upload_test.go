package mirror

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

func TestUploadToTheMirrorCheckpoint(t *testing.T) {
	mem, h := fsx.NewMem(), newHistory(origin, 20, 0, "")
	m := open(t, mem)
	check(t, errors.Join(m.bring(h, 10), m.pend(h, 20), m.Close()))
	m = open(t, mem) // no ticket survives this
	m.post("no entries", 200, h.body(10, 10, nil))
	m.post("some entries again", 200, h.body(5, 10, nil))
	if m.serves(h) != 10 { // which also refuses a second signature by one key
		t.Error("expected size 10")
	}
	m.post("below it", 409, h.body(9, 9, nil))
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A 202 only should repeat upload_end. A mirror may name its newer pending checkpoint instead.
func TestAcceptedWithANewerSize(t *testing.T) {
	m, h := open(t, fsx.NewMem()), newHistory(origin, 8300, 0, "")
	check(t, m.pend(h, 8300))
	p := m.peer()
	p.HTTP = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		a := must(m.RoundTrip(r))
		if a.StatusCode == http.StatusAccepted {
			info := must(tlog.ParseInfo(must(io.ReadAll(a.Body))))
			a.Body = io.NopCloser(bytes.NewReader(tlog.Info{Size: 9000, Next: info.Next}.Encode()))
		}
		return a, nil
	})}
	_, err := p.AddEntries(t.Context(), h.head(8300), h.file)
	check(t, err)
}

// The mirror's pending checkpoints are kept by a witness, so this covers package witness too.
func TestOriginUnlikeTheKeyName(t *testing.T) {
	const spaced = "go.sum database tree"
	skey, vkey, err := note.GenerateKey(rand.Reader, "sum.test")
	check(t, err)
	o := Options{Name: "mirror.example/m1", Logs: []proof.PolicyLog{{Key: must(proof.ParseVKey(vkey))}}, Origins: map[string]string{spaced: "sum.test"}}
	mem, h := fsx.NewMem(), newHistory(origin, 9, 0, "")
	for _, size := range []uint64{5, 9} { // with a restart between them
		m := tested{must(Open(hostOf(mem), o)), t}
		announce := func(origin string) (proof.Checkpoint, error) {
			head := h.head(size)
			head.Origin = origin
			return head, m.announce(head, must(note.Sign(&note.Note{Text: string(head.Text())}, must(note.NewSigner(skey)))), h.file)
		}
		if _, err := announce("another tree"); statusOf(err) != 404 {
			t.Errorf("an origin that is not listed: %v", err)
		}
		head, err := announce(spaced)
		check(t, err)
		_, err = m.peer().AddEntries(t.Context(), head, h.file)
		check(t, err)
		if status, text := m.ask("GET", "/"+tlog.OriginHash(spaced)+"/checkpoint", nil); status != 200 || !bytes.HasPrefix(text, head.Text()) {
			t.Errorf("%d: %.100s", status, text)
		}
		check(t, m.Close())
	}
	for origin, name := range map[string]string{"": "sum.test", "two\nlines": "sum.test", strings.Repeat("x", 256): "sum.test", spaced: "unknown.test"} {
		o.Origins = map[string]string{origin: name}
		if _, err := Open(hostOf(mem), o); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("origin %q of key %s: %v", origin, name, err)
		}
	}
}
