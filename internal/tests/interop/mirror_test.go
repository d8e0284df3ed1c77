package interop

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	ours "graven/internal/wire/tlog"
)

// TestMirrorTorchwood uploads a log whose hashes, proofs and signatures are those of x/mod and torchwood.
// Then torchwood and formats accept the mirror's checkpoint, and torchwood's client reads all entries from
// it. What our own log would send is the same, byte by byte.
func TestMirrorTorchwood(t *testing.T) {
	const origin = "torchwood.example/log"
	good := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	skey, vkey, err := note.GenerateKey(rand.Reader, origin)
	good(err)
	signer, err := note.NewSigner(skey)
	good(err)
	m := startWatcher(t, "mirror", vkey)
	prefix := fmt.Sprintf("%s/%x/", m.url, sha256.Sum256([]byte(origin)))
	answer := func(a *http.Response, err error) []byte {
		t.Helper()
		good(err)
		defer a.Body.Close()
		b, err := io.ReadAll(a.Body)
		if err != nil || a.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s: %s, %v", a.Request.URL, a.Status, b, err)
		}
		return b
	}
	tree := torchwood.NewHashReaderOverlay(0, nil)
	entry := func(i int64) []byte { return bytes.Repeat(fmt.Append(nil, i), int(i%5)) }
	sized := func(dst, b []byte) []byte { return append(binary.BigEndian.AppendUint16(dst, uint16(len(b))), b...) }
	old := int64(0)
	for _, size := range []int64{1, 100, 256, 257, 700, 1024, 5000} {
		for i := old; i < size; i++ {
			good(tree.AppendRecordHash(tlog.RecordHash(entry(i))))
		}
		root, err := tlog.TreeHash(size, tree)
		good(err)
		signed, err := note.Sign(&note.Note{Text: torchwood.Checkpoint{Origin: origin, Tree: tlog.Tree{N: size, Hash: root}}.String()}, signer)
		good(err)
		body := fmt.Appendf(nil, "old %d\n", old)
		grown, _ := tlog.ProveTree(size, old, tree) // none from 0
		for _, h := range grown {
			body = fmt.Appendln(body, h)
		}
		if lines := answer(http.Post(m.url+"/add-checkpoint", "", bytes.NewReader(fmt.Appendf(body, "\n%s", signed)))); len(lines) > 0 {
			t.Errorf("without the entries it signs %s", lines)
		}
		body = sized(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(sized(nil, []byte(origin)), uint64(old)), uint64(size)), nil)
		for first := old / 256 * 256; first < size; first += 256 {
			for i := max(first, old); i < min(first+256, size); i++ {
				body = sized(body, entry(i))
			}
			path, err := torchwood.ProveSubtree(size, first, min(first+256, size), tree)
			good(err)
			body = append(body, byte(len(path)))
			for _, h := range path {
				body = append(body, h[:]...)
			}
		}
		m.accepted(t, vkey, append(signed, answer(http.Post(m.url+"/add-entries", "application/octet-stream", bytes.NewReader(body)))...), 2)
		own, err := ours.Log(func(path string) ([]byte, error) { return answer(http.Get(prefix + path)), nil }).Body(ours.Upload{Origin: origin, Start: uint64(old), End: uint64(size)})
		if good(err); !bytes.Equal(own, body) {
			t.Errorf("from %d to %d we would send another body", old, size)
		}
		old = size
	}
	fetcher, err := torchwood.NewTileFetcher(prefix)
	good(err)
	client, err := torchwood.NewClient(fetcher)
	good(err)
	same := int64(0)
	for i, got := range client.AllEntries(t.Context(), m.accepted(t, vkey, m.monitored(t, origin), 2).Tree, 0) {
		if bytes.Equal(got, entry(i)) {
			same++
		}
	}
	if good(client.Err()); same != old {
		t.Errorf("%d of %d entries", same, old)
	}
}
