package tlog_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// logOf is a log of so many records, and its signed checkpoints.
type logOf struct {
	t      *testing.T
	signer *proof.Signer
	trees  []merkle.Tree
	hashes hashes
}

type hashes map[merkle.NodeID]merkle.Hash

func (h hashes) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	out := make([]merkle.Hash, len(ids))
	for i, id := range ids {
		var ok bool
		if out[i], ok = h[id]; !ok {
			return nil, fmt.Errorf("no hash %+v", id)
		}
	}
	return out, nil
}

func newLog(t *testing.T, size uint64) *logOf {
	t.Helper()
	keys, err := proof.GenerateKeys("log.example", rand.NewChaCha8([32]byte{1}))
	if err != nil {
		t.Fatal(err)
	}
	l := &logOf{t: t, trees: make([]merkle.Tree, 1), hashes: hashes{}}
	if l.signer, err = proof.NewSigner(keys.Log.SKey); err != nil {
		t.Fatal(err)
	}
	var tree merkle.Tree
	for i := range size {
		leaf := merkle.LeafHash(fmt.Append(nil, i))
		tree.Append(leaf)
		l.trees = append(l.trees, tree)
		l.hashes[merkle.NodeID{Index: i}] = leaf
		for id := (merkle.NodeID{Index: i}); id.Index%2 == 1; {
			left := l.hashes[merkle.NodeID{Level: id.Level, Index: id.Index - 1}]
			up := merkle.NodeID{Level: id.Level + 1, Index: id.Index / 2}
			l.hashes[up] = merkle.NodeHash(left, l.hashes[id])
			id = up
		}
	}
	return l
}

func (l *logOf) at(size uint64) (proof.Checkpoint, []byte) {
	l.t.Helper()
	c := proof.Checkpoint{Origin: "log.example", Size: size, Root: l.trees[size].Root()}
	note, err := l.signer.SignCheckpoint(c)
	if err != nil {
		l.t.Fatal(err)
	}
	return c, note
}

func (l *logOf) prove(size uint64) func(uint64) ([]merkle.Hash, error) {
	return func(old uint64) ([]merkle.Hash, error) { return merkle.ConsistencyProof(old, size, l.hashes) }
}

func cosignerOf(t *testing.T, name string, seed byte) (*proof.Cosigner, proof.VKey) {
	t.Helper()
	pair, err := proof.GenerateKey(name, proof.TypeCosignEd25519, rand.NewChaCha8([32]byte{seed}))
	if err != nil {
		t.Fatal(err)
	}
	c, err1 := proof.NewCosigner(pair.SKey)
	key, err2 := proof.ParseVKey(pair.VKey)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return c, key
}

// TestAddCheckpoint brings checkpoints to a witness that knows the log in other sizes than the log
// remembers, and to ones that answer wrongly.
func TestAddCheckpoint(t *testing.T) {
	l := newLog(t, 300)
	cosigner, key := cosignerOf(t, "witness.example", 2)
	_, foreign := cosignerOf(t, "other.example", 3)
	known, asked := proof.Checkpoint{Root: merkle.EmptyRoot()}, 0
	var instead http.HandlerFunc // answers in place of the witness
	witness := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked++
		body, _ := io.ReadAll(r.Body)
		s, err := tlog.ParseSubmission(body)
		if err != nil || r.URL.Path != "/w/add-checkpoint" {
			http.Error(w, fmt.Sprint(r.URL.Path, err), http.StatusBadRequest)
			return
		}
		if instead != nil {
			instead(w, r)
			return
		}
		n, err := proof.ParseNote(s.Note)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		c, err := proof.ParseCheckpointText(n.Text)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if s.Old != known.Size {
			w.Header().Set("Content-Type", tlog.SizeType)
			w.WriteHeader(http.StatusConflict)
			fmt.Fprintln(w, known.Size)
			return
		}
		if s.Old > 0 {
			if err := merkle.VerifyConsistency(s.Old, c.Size, known.Root, c.Root, s.Path); err != nil {
				http.Error(w, err.Error(), http.StatusUnprocessableEntity)
				return
			}
		}
		known = c
		sig, err := cosigner.Sign(c, 7)
		if err != nil {
			t.Error(err)
		}
		_, _ = w.Write(sig.Line())
	}))
	defer witness.Close()
	p := &tlog.Peer{URL: witness.URL + "/w/", Keys: []proof.VKey{foreign, key}, HTTP: witness.Client()}
	add := func(size uint64) ([]proof.NoteSignature, error) {
		c, note := l.at(size)
		return p.AddCheckpoint(context.Background(), c, note, l.prove(size))
	}
	for _, c := range []struct{ size, remembered, asks uint64 }{
		{1, 0, 1}, {1, 1, 1}, {200, 1, 1}, {200, 3, 2}, {300, 0, 2}, {300, 299, 2}, {300, 1 << 40, 2},
	} {
		p.Size, asked = c.remembered, 0
		sigs, err := add(c.size)
		if err != nil || len(sigs) != 1 || p.Size != c.size || asked != int(c.asks) {
			t.Errorf("size %d, remembered %d: %d signatures, %v, size %d after %d requests, wanted %d", c.size, c.remembered, len(sigs), err, p.Size, asked, c.asks)
		}
	}
	var ahead *tlog.AheadError
	if _, err := add(250); !errors.As(err, &ahead) || ahead.Size != 300 {
		t.Errorf("a smaller checkpoint: %v", err)
	}

	conflict := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", tlog.SizeType)
			w.WriteHeader(http.StatusConflict)
			fmt.Fprint(w, text)
		}
	}
	says := func(lines ...[]byte) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(slices.Concat(lines...)) }
	}
	head, _ := l.at(300)
	good, _ := cosigner.Sign(head, 7)
	bad := good
	bad.Sig = append(slices.Clone(good.Sig[:len(good.Sig)-1]), good.Sig[len(good.Sig)-1]^1)
	refused := func(status int) func(error) bool {
		return func(err error) bool {
			var r *tlog.RefusedError
			return errors.As(err, &r) && r.Status == status
		}
	}
	is := func(want error) func(error) bool { return func(err error) bool { return errors.Is(err, want) } }
	turn := 0
	for name, c := range map[string]struct {
		answer http.HandlerFunc
		want   func(error) bool
	}{
		"a bad signature":           {says(bad.Line()), is(proof.ErrSignature)},
		"nothing":                   {says(), is(tlog.ErrUnsigned)},
		"no signature":              {says([]byte("hello\n")), is(proof.ErrFormat)},
		"the size that it was told": {conflict("0\n"), refused(http.StatusConflict)},
		"no size":                   {conflict("many\n"), is(tlog.ErrFormat)},
		"a size beyond the log":     {conflict("9999\n"), func(err error) bool { return errors.As(err, &ahead) && ahead.Size == 9999 && ahead.Shown == 300 }},
		"another size each time":    {func(w http.ResponseWriter, r *http.Request) { turn++; conflict(fmt.Sprintln(turn))(w, r) }, func(err error) bool { return err != nil && turn == 3 }},
		"an unknown log":            {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "who is that?", http.StatusNotFound) }, refused(http.StatusNotFound)},
	} {
		instead, p.Size = c.answer, 0
		if sigs, err := add(300); len(sigs) > 0 || !c.want(err) {
			t.Errorf("%s: %d signatures, %v", name, len(sigs), err)
		}
	}
}
