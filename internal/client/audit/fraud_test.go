package audit_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"graven/internal/client/audit"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
)

// TestPlanted: logs that are signed and consistent, and break one rule once.
func TestPlanted(t *testing.T) {
	wide := numbered("k", 30)
	for name, c := range map[string]struct {
		cheat
		keys  []string
		words string
	}{
		"state root":      {cheat{commit: func(c *record.Commit) { c.State[7] ^= 1 }}, []string{"k1"}, "changes the state root from"},
		"prev of an op":   {cheat{op: func(op *record.Op) { op.Prev, op.Skip = op.Prev+2, op.Skip+2 }}, []string{"k10"}, "has prev"},
		"prev of a group": {cheat{commit: func(c *record.Commit) { c.Prev[0] ^= 1 }}, []string{"k1"}, "it names a previous commit"},
		"omitted key":     {cheat{omit: true}, []string{"new", "k1"}, "changes the state root from"},
		"omitted of many": {cheat{omit: true}, wide, "changes the state root from"},
		"backdated":       {cheat{back: time.Second + time.Nanosecond}, []string{"k1"}, "which is earlier than"},
		"request":         {cheat{tx: func(tx *record.Tx) { tx.Actor = "bob" }}, wide, "req"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newForger("main")
			f.honest(127) // the commit before the fraud is the last record of a tile
			s := newSite(t, f.handler())
			replay := s.options(t, f.signer.VKey(), audit.Replay)
			passes(t, replay) // so the evidence is made of pages
			f.group(c.cheat, c.keys...)
			f.honest(300)
			s.show(f.handler())
			passes(t, s.options(t, f.signer.VKey(), audit.Probe))
			finds(t, s.options(t, f.signer.VKey(), audit.Transitions), audit.Broken, c.words)

			// This server answers nothing more once it has given the fraud away.
			last := "/tile/entries/001"
			if len(c.keys) == len(wide) {
				last = "/records/main/256"
			}
			for _, o := range []audit.Options{replay, s.options(t, f.signer.VKey(), audit.Replay)} {
				s.show(editing(f.handler(), last, func([]byte) { s.show(status(http.StatusServiceUnavailable)) }))
				finds(t, o, audit.Broken, c.words)
			}
		})
	}
}

func TestOddRecords(t *testing.T) {
	document := func(f *forger, kind string) {
		f.add(&record.Document{Kind: kind, Number: 1, Sigs: []record.Sig{{Key: "a+01234567", Sig: make([]byte, 64)}}})
	}
	begin := func(write func(*forger)) audit.Options {
		f := newForger("main")
		write(f)
		return newSite(t, f.handler()).options(t, f.signer.VKey(), audit.Replay)
	}
	future := []byte(`{"v":1,"kind":"future","seq":2,"time":"2026-01-02T03:04:07.000000000Z"}`)
	o := begin(func(f *forger) { f.line(future); document(f, record.KindWitness); f.honest(2) })
	for _, o.Depth = range depths {
		passes(t, o)
	}
	o = begin(func(f *forger) { f.line(future); f.group(cheat{omit: true}, "a") })
	for _, o.Depth = range depths[1:] {
		if r, err := once(t, o); r.Result() != "error" || !strings.Contains(err.Error(), "newer version of graven") {
			t.Errorf("a state that an unknown record may have changed: %v", err)
		}
	}
	finds(t, begin(func(f *forger) { f.line([]byte("no\nrecord")); f.honest(1) }), audit.Broken, "damaged record 2")
	finds(t, begin(func(f *forger) { f.line(future) }), audit.Unsound, "no commit")
}

// TestStolenKey: a key that was put out of force goes on signing the true history.
func TestStolenKey(t *testing.T) {
	l, thief := newLedger(t), newForger("main")
	key := filepath.Join(l.dir, "vaults/main/meta/keys/priv/log.skey")
	thief = &forger{nodes: thief.nodes, signer: must(proof.NewSigner(strings.TrimSpace(string(must(os.ReadFile(key))))))}
	must(l.vault.Rotate(t.Context()))
	for seq := range l.vault.View().Size() {
		thief.line(must(l.vault.View().Record(seq)))
	}
	s := newSite(t, except(thief.handler(), "/handover", l.ServeHTTP))
	finds(t, s.options(t, l.vkey, audit.Replay), audit.Unsound, "the log's key is")
}

// TestFramed: who does not have the log's key cannot make evidence against it.
func TestFramed(t *testing.T) {
	f := newForger("main")
	s := newSite(t, f.handler())
	o := s.options(t, f.signer.VKey(), audit.Probe)
	passes(t, o)
	doc := must((&record.Authority{Threshold: 1, Keys: []record.AuthorityKey{
		{Roles: []string{record.RoleAuthority, record.RoleLog}, VKey: newForger("other").signer.VKey()},
	}}).Append(nil))
	g := record.DefaultGenesis()
	g.Name, g.Origin, g.Authority = "main", f.signer.Origin(), record.IDOf(doc)
	next := &record.Document{Kind: record.KindAuthority, Number: 1, Doc: g.Authority, Sigs: []record.Sig{{Key: "a+01234567", Sig: make([]byte, 64)}}}
	file := proof.HandoverProof{Checkpoint: f.note(), Succession: proof.Succession{
		Records:   [][]byte{must(record.New(0, f.now, &g).Append(nil)), must(record.New(1, f.now, next).Append(nil))},
		Documents: [][]byte{doc, doc},
	}}.Encode()
	s.show(except(f.handler(), "/ProveConsistency", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/proto")
		_, _ = w.Write(must(proto.Marshal(&ledgerpb.ProveConsistencyResponse{Proofs: []string{string(file)}})))
	}))
	finds(t, o, audit.Altered, "authority 1")
}

func TestRolledBackAndForked(t *testing.T) {
	t.Parallel()
	l := newLedger(t)
	must(l.vault.Rotate(t.Context()))
	twin, s := l.twin(), newSite(t, l)
	l.put("a")
	var all []audit.Options
	for _, depth := range depths {
		all = append(all, s.options(t, l.vkey, depth))
		passes(t, all[len(all)-1])
	}
	each := func(shown http.Handler, kind audit.Kind) {
		t.Helper()
		for _, o := range all {
			s.show(shown)
			finds(t, o, kind, "has signed")
			s.show(l) // that does not undo it
			do(os.RemoveAll(finds(t, o, kind, "found earlier").Dir))
			passes(t, o)
		}
	}
	each(twin, audit.Rollback)
	twin.put("b")
	each(twin, audit.Fork) // of one size
	s.show(except(l, "/checkpoint", twin.ServeHTTP))
	finds(t, s.options(t, l.vkey, audit.Replay), audit.Fork, "two histories") // one for us, one for the public
	twin.put("c")
	each(twin, audit.Fork)
	must(twin.vault.Rotate(t.Context()))
	each(twin, audit.Fork) // under a key that only the other history has
}

// flip changes one bit where a text stands, and reports whether it does.
func flip(b []byte, text string) bool {
	i := bytes.Index(b, []byte(text))
	if i >= 0 {
		b[i] ^= 1
	}
	return i >= 0
}

// rot does so in the files of a folder of the vault, beneath its server.
func (l *ledger) rot(folder, text string) {
	do(l.vault.Publish())
	do(filepath.WalkDir(filepath.Join(l.dir, "vaults", "main", folder), func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if b := must(os.ReadFile(name)); flip(b, text) {
				do(os.Chmod(name, 0o600))
				err = os.WriteFile(name, b, 0o600)
			}
		}
		return err
	}))
}

// TestOneBit: of an old record or value, which the auditor has seen good.
func TestOneBit(t *testing.T) {
	tally.FromCI(t)
	sent := func(path, text string) func(*ledger) http.Handler {
		return func(l *ledger) http.Handler { return editing(l, path, func(b []byte) { flip(b, text) }) }
	}
	stored := func(text string) func(*ledger) http.Handler {
		return func(l *ledger) http.Handler { l.rot("blocks", text); return l }
	}
	for name, c := range map[string]struct {
		harm  func(*ledger) http.Handler
		kind  audit.Kind
		words string
	}{
		"record as sent":    {sent("/", "old.key"), audit.Altered, "record 2"},
		"op lines as sent":  {sent("/records/", `wide7"`), audit.Altered, "op lines received for record 4"},
		"value as sent":     {sent("/records/", "value of old.key"), audit.Altered, `key "old.key"`},
		"value on the disk": {stored("value of old.key"), audit.Lost, `key "old.key"`},
		"chunk on the disk": {stored("the end of it"), audit.Lost, `key "big"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLedger(t)
			l.put("old.key") // with a dot, which no hash or signature in base64 has
			l.put(numbered("wide", 40)...)
			if strings.HasPrefix(name, "chunk") {
				l.putBig(8 << 20)
			}
			s := newSite(t, l)
			all, sampled := s.options(t, l.vkey, audit.Replay), s.options(t, l.vkey, audit.Probe)
			all.Values, sampled.Values, all.Patience, sampled.Patience = audit.AllValues, audit.NewValues, time.Minute, time.Minute
			passes(t, all)
			passes(t, sampled)
			s.show(c.harm(l))
			finds(t, all, c.kind, c.words)
			sampled.Samples = 8
			for range 50 { // 300 samples of at most 12 records miss one once in 10^11
				if _, err := once(t, sampled); err != nil {
					break
				}
			}
			finds(t, sampled, c.kind, c.words)
		})
	}
}

func (l *ledger) putBig(size int) {
	tx := &vault.Tx{}
	tx.Put([]byte("big"), must(l.vault.Stage(l.t.Context(), strings.NewReader(strings.Repeat("x", size)+"the end of it"))), vault.PutOptions{})
	must(l.vault.Commit(l.t.Context(), tx))
}

// TestEditedFiles: what is not under the checkpoint is an alarm, and never evidence against the log.
func TestEditedFiles(t *testing.T) {
	f := newForger("main")
	f.honest(300)
	for path, words := range map[string]string{
		"tile/0/001": "tile/0/001", "tile/0/002": "the tiles of", "tile/1/000": "the tiles of", "tile/entries/001": "record 511", "checkpoint": "published",
	} {
		s := newSite(t, editing(f.handler(), path, func(b []byte) { b[len(b)-9] ^= 1 }))
		finds(t, s.options(t, f.signer.VKey(), audit.Replay), audit.Altered, words)
	}
}

// TestTilesAlone: a log whose entries are no records.
func TestTilesAlone(t *testing.T) {
	first := newForger("main")
	history := func(size, parts int) http.Handler {
		f := newForger("main")
		f.signer = first.signer
		for i := 2; i < size; i++ {
			f.line(fmt.Append(nil, i, i >= parts))
		}
		return except(status(http.StatusNotFound), "/log/", func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "" {
				t.Errorf("%s is shown the token", r.URL)
			}
			f.handler().ServeHTTP(w, r)
		})
	}
	s := newSite(t, history(256, 999))
	o := s.options(t, first.signer.VKey(), audit.Replay)
	o.Tiles, o.Samples, o.Values = true, 4, audit.AllValues
	stops(t, o, audit.ErrOptions)
	o.Depth = audit.Probe
	passes(t, o)
	s.show(except(history(900, 999), "checkpoint", history(600, 999).ServeHTTP)) // its partial tiles have gone
	if r := passes(t, o); r.Size != 600 || r.Samples != 4 {
		t.Errorf("%+v", r)
	}
	s.show(except(history(600, 999), "checkpoint", history(300, 999).ServeHTTP)) // from a cache
	stops(t, o, audit.ErrAway)
	for _, c := range []struct {
		shown http.Handler
		kind  audit.Kind
	}{
		{history(300, 999), audit.Rollback},
		{history(600, 500), audit.Fork},
		{history(700, 599), audit.Fork},
		{except(history(600, 999), "checkpoint", history(300, 299).ServeHTTP), audit.Fork},
		{except(history(600, 999), "entries/001", status(http.StatusNotFound)), audit.Lost},
	} {
		s.show(c.shown)
		do(os.RemoveAll(finds(t, o, c.kind, "").Dir))
	}
}
