package vault_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
	"pgregory.net/rapid"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

func truth(t testing.TB, d fsx.Disk) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, folder := range []string{"log", "blocks", "tile"} {
		if _, err := d.Stat("vaults/main/" + folder); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		for _, name := range vaulttest.Walk(t, d, "vaults/main/"+folder) {
			files[strings.TrimPrefix(name, "vaults/main/")] = string(vaulttest.ReadAll(d, name))
		}
	}
	return files
}

// TestSameLogSameBytes plays one history twice with the same borders: log,
// blocks and tiles have the same bytes, also across a restart in the middle.
func TestSameLogSameBytes(t *testing.T) {
	one := func(i int) int { return 1 + i%4 }
	memA, a := vaulttest.Play(t, one, 3)
	a.Close()
	memB, b := vaulttest.Play(t, one, 3)
	b.Close()
	want, got := truth(t, memA), truth(t, memB)
	if len(want) < 10 {
		t.Fatalf("only %d files", len(want))
	}
	if names, gotNames := slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got)); !slices.Equal(names, gotNames) {
		t.Fatalf("other files:\n%v\n%v", names, gotNames)
	}
	for name := range want {
		if want[name] != got[name] {
			t.Errorf("%s differs", name)
		}
	}
}

// answers is all that a vault says about its keys: every version of every key
// in order, and what lists say. Positions are left out: they differ with the groups.
func answers(t testing.TB, w *ledger.View) (out []string) {
	t.Helper()
	for e, err := range w.List(ledger.Query{Deleted: true}) {
		if err != nil {
			t.Fatal(err)
		}
		for h, err := range w.History(e.Key) {
			if err != nil {
				t.Fatal(err)
			}
			text := fmt.Sprintf("%s %d %v %v %d", h.Key, h.N, h.Live, h.Value, h.Size)
			if h.Live {
				val, err := w.Value(h)
				var b bytes.Buffer
				if err == nil {
					_, err = val.WriteTo(&b)
				}
				if err != nil {
					t.Fatal(err)
				}
				text += fmt.Sprint(" ", record.IDOf(b.Bytes()))
			}
			out = append(out, text)
		}
	}
	return out
}

func artifactIDs(t testing.TB, d fsx.Disk) []string {
	t.Helper()
	ids := map[string]bool{}
	for name, content := range truth(t, d) {
		if !strings.HasPrefix(name, "blocks/") || path.Base(path.Dir(name)) == "" {
			continue
		}
		for line := range strings.Lines(content) {
			if strings.HasPrefix(line, "sha256:") && !strings.Contains(content, "graven-chunks") {
				ids[strings.Fields(line)[0]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// TestSameHistorySameState plays one history with other group borders and
// settles: positions and roots differ, artifacts and answers do not.
func TestSameHistorySameState(t *testing.T) {
	mem, s := vaulttest.Play(t, func(int) int { return 1 }, 4)
	want := answers(t, s.Vault.View())
	if len(want) < 100 {
		t.Fatalf("only %d versions", len(want))
	}
	root := s.Vault.View().Head().Root
	s.Close()
	for _, groups := range []func(int) int{
		func(int) int { return 40 },
		func(i int) int { return 2 + i%5 },
	} {
		other, o := vaulttest.Play(t, groups, 2)
		if got := answers(t, o.Vault.View()); !slices.Equal(got, want) {
			t.Errorf("grouped differently the vault answers differently:\n%v\n%v", got, want)
		}
		if o.Vault.View().Head().Root == root {
			t.Error("the roots are equal, though the groups were not: the test shows nothing")
		}
		reopen2(o)
		if got := answers(t, o.Vault.View()); !slices.Equal(got, want) {
			t.Error("after a restart the vault answers differently")
		}
		o.Close()
		if got, want := artifactIDs(t, other), artifactIDs(t, mem); !slices.Equal(got, want) {
			t.Errorf("%d artifacts, wanted %d", len(got), len(want))
		}
	}
}

func reopen2(s *vaulttest.Script) {
	s.Close()
	s.Reopen()
}

// model is the naive vault: the state after every record.
type model struct {
	at []map[string]string // at[seq]: keys and values right after record seq
}

func (m *model) upTo(seq uint64, state map[string]string) {
	for uint64(len(m.at)) <= seq {
		m.at = append(m.at, maps.Clone(state))
	}
}

// TestModel runs random transactions against a vault and a map, restarts in
// between, and asks both about every position, by seq and by time.
func TestModel(t *testing.T) {
	tally.FromCI(t)
	histories := 0
	rapid.Check(t, func(rt *rapid.T) {
		histories++
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		m := &model{}
		state := map[string]string{}
		m.upTo(1, state)
		keys := rapid.SampledFrom([]string{"a", "aa", "ab", "b", "\xff", "\xff\x00", "k/1", "k/2", "ä"})
		for range rapid.IntRange(1, 25).Draw(rt, "groups") {
			switch rapid.IntRange(0, 9).Draw(rt, "what") {
			case 0:
				reopen2(s)
			case 1:
				if err := s.Vault.Publisher().Settle(); err != nil {
					t.Fatal(err)
				}
			}
			var txs []*vault.Tx
			var after []map[string]string
			for range rapid.IntRange(1, 3).Draw(rt, "txs") {
				tx := &vault.Tx{}
				for range rapid.IntRange(1, 4).Draw(rt, "ops") {
					k := keys.Draw(rt, "key")
					if slices.ContainsFunc(tx.Ops(), func(op record.Op) bool { return string(op.Key) == k }) {
						continue
					}
					if _, ok := state[k]; ok && rapid.Bool().Draw(rt, "delete") {
						tx.Delete([]byte(k), vault.DeleteOptions{})
						delete(state, k)
						continue
					}
					v := rapid.StringN(0, 64, 64).Draw(rt, "value")
					tx.Put([]byte(k), vault.Bytes([]byte(v)), vault.PutOptions{})
					state[k] = v
				}
				txs = append(txs, tx)
				after = append(after, maps.Clone(state))
			}
			for i, r := range s.Group(txs...) {
				m.upTo(r.Seq-1, lastOf(m))
				m.upTo(r.Seq, after[i])
			}
			m.upTo(s.Vault.View().Seq(), state)
		}
		compareModel(t, s.Vault.View(), m)
		verifyModel(t, s.Vault, state)
		s.Close()
	})
	tally.Add(t, tally.Histories, histories)
}

func lastOf(m *model) map[string]string { return m.at[len(m.at)-1] }

func compareModel(t testing.TB, w *ledger.View, m *model) {
	t.Helper()
	for seq := uint64(0); seq <= w.Seq(); seq++ {
		past, err := w.At(seq)
		if err != nil {
			t.Fatal(err)
		}
		at, err := past.Time()
		if err != nil {
			t.Fatal(err)
		}
		byTime, err := w.AtTime(at)
		if err != nil || byTime.Seq() < seq {
			t.Fatalf("AtTime of record %d: seq %d, %v", seq, byTime.Seq(), err)
		}
		for _, q := range []ledger.Query{{}, {Reverse: true}, {Prefix: []byte("a")}, {Prefix: []byte("\xff")}, {From: []byte("aa"), To: []byte("k/2")}, {Limit: 2}} {
			var got []string
			for e, err := range past.List(q) {
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, string(e.Key))
			}
			if want := m.list(seq, q); !slices.Equal(got, want) {
				t.Fatalf("at seq %d, %+v lists %q, wanted %q", seq, q, got, want)
			}
		}
		for k := range lastOf(m) {
			e, err := past.Get([]byte(k))
			want, ok := m.at[seq][k]
			if ok != (err == nil) || ok && e.Value != record.IDOf([]byte(want)) || !ok && !errors.Is(err, base.ErrNotFound) {
				t.Fatalf("at seq %d, key %q: %v, %v; wanted %q, %v", seq, k, e.Value, err, want, ok)
			}
		}
	}
	if _, err := w.At(w.Seq() + 1); !errors.Is(err, base.ErrFuture) {
		t.Fatalf("At of a seq that is not there: %v", err)
	}
}

func (m *model) list(seq uint64, q ledger.Query) []string {
	var keys []string
	for k := range m.at[seq] {
		if strings.HasPrefix(k, string(q.Prefix)) && k >= string(q.From) && (len(q.To) == 0 || k < string(q.To)) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	if q.Reverse {
		slices.Reverse(keys)
	}
	if q.Limit > 0 && len(keys) > q.Limit {
		keys = keys[:q.Limit]
	}
	return keys
}

// verifyModel proves every key, there or not, and every record.
func verifyModel(t testing.TB, v *vault.Vault, state map[string]string) {
	t.Helper()
	ver, err := proof.NewVerifier(v.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	w := v.View()
	for _, k := range []string{"a", "aa", "ab", "b", "\xff", "\xff\x00", "k/1", "k/2", "ä", "zz", "\x00"} {
		file, err := prove.Key(w, []byte(k))
		if err != nil {
			t.Fatal(err)
		}
		r, err := ver.Verify(file)
		if err != nil {
			t.Fatalf("proof of key %q: %v", k, err)
		}
		value, ok := state[k]
		switch c := r.Claim().(type) {
		case proof.Present:
			if !ok || c.Value != record.IDOf([]byte(value)) || string(c.Key) != k {
				t.Fatalf("key %q is proven to be %v, it is %q", k, c.Value, value)
			}
		case proof.Absent:
			if ok || string(c.Key) != k {
				t.Fatalf("key %q is proven absent, it is %q", k, value)
			}
		}
	}
}

// TestAgainstXMod reads a vault as any tlog-tiles client would: with x/mod's
// note and tlog, through Resource only, at partial widths.
func TestAgainstXMod(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 300 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "v"))
	}
	w := s.Vault.View()
	body, _, err := prove.Resource(w, "checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	verifier, err := note.NewVerifier(s.Vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	opened, err := note.Open(body, note.VerifierList(verifier))
	if err != nil {
		t.Fatal(err)
	}
	head, err := proof.ParseCheckpointText([]byte(opened.Text))
	if err != nil || head.Size != w.Size() {
		t.Fatalf("checkpoint %+v, %v", head, err)
	}
	tree := tlog.Tree{N: int64(head.Size), Hash: tlog.Hash(head.Root)}
	reader := tlog.TileHashReader(tree, &resourceTiles{w})
	for _, seq := range []int64{0, 1, 255, 256, 257, 511, 512, tree.N - 1} {
		line, err := w.Record(uint64(seq))
		if err != nil {
			t.Fatal(err)
		}
		p, err := tlog.ProveRecord(tree.N, seq, reader)
		if err != nil {
			t.Fatal(err)
		}
		if err := tlog.CheckRecord(p, tree.N, tree.Hash, seq, tlog.RecordHash(line)); err != nil {
			t.Errorf("record %d: %v", seq, err)
		}
	}
	checkBundles(t, w)
	for _, bad := range []string{"", "tile", "tile/0/0", "tile/00/000", "tile/0/002.p/0", "tile/0/000.p/256", "tile/0/999", "tile/1/000.p/3", "tile/9/000", "tile/entries/003", "../checkpoint", "checkpoint/"} {
		if _, _, err := prove.Resource(w, bad); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("Resource(%q): %v, wanted not found", bad, err)
		}
	}
	s.Close()
}

// checkBundles cuts entry bundles of every width apart again.
func checkBundles(t testing.TB, w *ledger.View) {
	t.Helper()
	seq := uint64(0)
	for n := uint64(0); seq < w.Size(); n++ {
		width := int(min(256, w.Size()-n*256))
		body, _, err := prove.Resource(w, merkle.EntriesPath(n, width))
		if err != nil {
			t.Fatal(err)
		}
		for range width {
			size := int(body[0])<<8 | int(body[1])
			line, err := w.Record(seq)
			if err != nil || !bytes.Equal(body[2:2+size], line) {
				t.Fatalf("record %d in the bundle: %v", seq, err)
			}
			body = body[2+size:]
			seq++
		}
		if len(body) > 0 {
			t.Fatalf("bundle %d has %d bytes too many", n, len(body))
		}
	}
	for width := 1; width < 256; width += 50 {
		part, _, err := prove.Resource(w, merkle.TileID{Level: 0, Index: 0}.PartialPath(width))
		full, _, err2 := prove.Resource(w, "tile/0/000")
		if err != nil || err2 != nil || !bytes.Equal(part, full[:width*32]) {
			t.Errorf("a partial tile of width %d is not the prefix of the full one: %v, %v", width, err, err2)
		}
	}
}

type resourceTiles struct{ w *ledger.View }

func (r *resourceTiles) Height() int { return 8 }

func (r *resourceTiles) ReadTiles(tiles []tlog.Tile) ([][]byte, error) {
	var out [][]byte
	for _, tile := range tiles {
		p := merkle.TileID{Level: uint8(tile.L), Index: uint64(tile.N)}
		name := p.Path()
		if tile.W < 256 {
			name = p.PartialPath(tile.W)
		}
		body, _, err := prove.Resource(r.w, name)
		if err != nil {
			return nil, err
		}
		out = append(out, body)
	}
	return out, nil
}

func (r *resourceTiles) SaveTiles([]tlog.Tile, [][]byte) {}
