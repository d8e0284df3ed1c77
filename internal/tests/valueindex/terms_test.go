package valueindex_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
	"graven/internal/storage/valueindex"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/cache"
)

const mergedTerms = valueindex.TermFolder + "/1-00000000.seg"

func vaultDir(d fsx.Disk) fsx.Dir { return fsx.NewDir(fsx.Under(d, "vaults/main"), fsx.VaultRules()) }

func termFile(d fsx.Disk, name string) []byte { return vaulttest.ReadAll(d, "vaults/main/"+name) }

// oddActors have what JSON escapes, and what looks like the fields after an actor.
var oddActors = []string{"ann", `"`, `x","class":"other`, `back\`, "zoë <&>"}

// withTerms is [filled], and then has actors, keys and types that a search through bytes could misread.
func withTerms(t *testing.T, d fsx.Disk) *vaulttest.Script {
	s := filled(t, d)
	for i, actor := range oddActors {
		tx := &vault.Tx{Actor: actor, ID: actor}
		tx.Put([]byte(`","chunks":"`+actor), vault.Bytes([]byte("1")), vault.PutOptions{Type: `text/plain;x=","enc":"`})
		tx.Put([]byte{0xff, byte(i)}, vault.Bytes([]byte("2")), vault.PutOptions{})
		tx.Append(vault.Bytes([]byte("5")), []string{"", `a/b;c=","chunks":"`}[i%2])
		rows := &vault.Tx{}
		rows.In(record.SpaceSQL)
		rows.Put(append(retain.TableKeys(int64(9+i%2)), "a0 "+actor...), vault.Bytes([]byte("3")), vault.PutOptions{})
		rows.Put(append(retain.TableKeys(3), 0xff), vault.Bytes([]byte("4")), vault.PutOptions{})
		part := &vault.Tx{}
		part.Put([]byte(".graven-meta.00000001"), vault.Bytes([]byte("{}")), vault.PutOptions{Type: retain.FileMetaType})
		s.Group(tx, rows, part, s.Stage("large", strings.Repeat(actor, 250)))
	}
	must(t, s.Vault.Publish())
	return s
}

func TestBadTermFilesOnlyCostTime(t *testing.T) {
	clean := fsx.NewMem()
	withTerms(t, clean).Close()
	other := fsx.NewMem()
	s := vaulttest.NewScript(t, other, func(g *record.Genesis) { vaulttest.Small(g); g.BlockBytes = 1 << 20 })
	write(t, s, 3, 22)
	s.Close()
	for _, name := range []string{mergedTerms, valueindex.TermFolder + "/0-00000020.seg"} {
		intact := termFile(clean, name)
		rotten := bytes.Clone(intact)
		rotten[bytes.IndexByte(intact, '\n')+10] ^= 1
		for harm, content := range map[string][]byte{"none": intact, "missing": nil, "rows": rotten, "other history": termFile(other, mergedTerms)} {
			t.Run(harm+"/"+name, func(t *testing.T) {
				mem := clean.Clone()
				if must(t, vaultDir(mem).Discard(name)); content != nil {
					must(t, vaultDir(mem).Replace(name, content))
				}
				reader := openReading(t, mem.Clone())
				must(t, vaulttest.TermsAsScan(reader.View()))
				if said := slices.Contains(reader.Status().Missing, valueindex.TermFolder); said != (content == nil) {
					t.Errorf("status says missing: %v", reader.Status().Missing)
				}
				s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 2)}
				s.Reopen()
				must(t, vaulttest.TermsAsScan(s.Vault.View()))
				if s.Close(); !bytes.Equal(termFile(mem, name), intact) {
					t.Error("the file was not rebuilt as it was")
				}
			})
		}
	}
}

func TestRecordsByActor(t *testing.T) {
	mem := fsx.NewMem()
	withTerms(t, mem).Close()
	for _, indexed := range []bool{true, false} {
		if !indexed {
			must(t, vaultDir(mem).DiscardAll(valueindex.TermFolder))
		}
		w := openReading(t, mem.Clone()).View()
		for _, ascending := range []bool{true, false} {
			var proposed []uint64
			for seq, err := range w.Candidates(t.Context(), ledger.RecordQuery{First: 5, Last: w.Seq() - 5, Reverse: !ascending, Actors: []string{""}}) {
				must(t, err)
				proposed = append(proposed, seq)
			}
			var want []uint64
			for seq := uint64(5); seq <= w.Seq()-5; seq++ {
				if _, tx, _ := w.Transaction(seq); !indexed || tx != nil && tx.Actor == "" {
					want = append(want, seq)
				}
			}
			if !ascending {
				slices.Reverse(want)
			}
			if !slices.Equal(proposed, want) {
				t.Errorf("indexed %v, ascending %v: got %v, expected %v", indexed, ascending, proposed, want)
			}
		}
	}
}

func readTerms(t *testing.T, id record.VaultID, level uint64, data []byte) (*segment.Reader, []segment.Row) {
	t.Helper()
	h := segment.Header{Version: 3, Vault: id, Table: "terms/1", Level: level}
	r, err := segment.Open(memFile{bytes.NewReader(data)}, "terms", h, 0, cache.NewPages(1<<20))
	must(t, err)
	var rows []segment.Row
	for row, err := range segment.Merge([]*segment.Reader{r})() {
		must(t, err)
		rows = append(rows, segment.Row{Key: slices.Clone(row.Key), Seq: row.Seq})
	}
	return r, rows
}

// The file has valid checksums, so only a comparison with the log shows what it lacks.
func TestCheckAndScrubFindAMissingTerm(t *testing.T) {
	clean := fsx.NewMem()
	s := filled(t, clean)
	id := s.Vault.ID()
	s.Close()
	intact := termFile(clean, mergedTerms)
	r, rows := readTerms(t, id, 1, intact)
	var forged bytes.Buffer
	err := segment.Write(&forged, r.Header(), r.Summary(), segment.Filter{Keys: r.Keys()}, func() iter.Seq2[segment.Row, error] {
		return func(yield func(segment.Row, error) bool) {
			slices.Values(rows[1:])(func(row segment.Row) bool { return yield(row, nil) })
		}
	})
	must(t, err)
	for _, by := range []string{"check", "scrub"} {
		mem := clean.Clone()
		must(t, vaultDir(mem).Replace(mergedTerms, forged.Bytes()))
		store, v := vaulttest.OpenScrubbed(t, mem, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
		var found []base.Finding
		if by == "scrub" {
			found = vaulttest.ScrubOnce(t, v)
		} else {
			report, err := check.Run(t.Context(), store, "main", check.Options{})
			must(t, err)
			found = report.Findings
		}
		must(t, store.Close())
		if len(found) != 1 || found[0].File != mergedTerms || !found[0].Mended || !bytes.Equal(termFile(mem, mergedTerms), intact) {
			t.Errorf("%s finds %v", by, found)
		}
	}
}

// termLog has one row of each kind. Its commit line is not valid, which does not matter to the index.
func termLog(t *testing.T) (log goldenLog) {
	id, number := record.IDOf([]byte("one")), uint64(2)
	put := func(space byte, key string) record.Op {
		return record.Op{Kind: record.OpPut, Space: space, Key: []byte(key), Value: id, Size: 3, N: 1}
	}
	const dataKey = "00112233445566778899aabbccddeeff"
	secret := put(record.SpaceSQL, "a7 a0 1")
	secret.Size, secret.Enc = 100, "ctr1."+dataKey
	large := put(record.SpaceUser, "film")
	large.Size, large.Chunks = 1<<20, &id
	for _, body := range []record.Body{
		&record.Block{ID: id, Size: 1 << 21, Count: 2, Class: "films"},
		&record.Block{ID: id, Size: 4096, Count: 1, Class: "main", Number: &number},
		&record.Tx{Actor: "ann", Class: "films", Ops: []record.Op{large, put(record.SpaceUser, "title")}},
		&record.Tx{Ops: []record.Op{put(record.SpaceSystem, retain.MarkerPrefix+dataKey+"/people/none")}},
		&record.Tx{Actor: "ann", Ops: []record.Op{secret, put(record.SpaceTags, "film@1")}},
	} {
		if len(log) == 0 {
			log = append(log, []byte(`{"v":1,"kind":"genesis"}`))
		}
		line, err := record.New(uint64(len(log)), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), body).Append(nil)
		must(t, err)
		log = append(log, line)
	}
	return append(log, []byte(`{"v":1,"kind":"commit"}`))
}

func TestGoldenTerms(t *testing.T) {
	log := termLog(t)
	genesis := &record.Genesis{Class: "main", RunRecords: log.Size(), RunOps: 100, RunBytes: 1 << 20}
	dir := fsx.NewDir(fsx.NewMem(), fsx.VaultRules())
	set := valueindex.NewSet(dir, genesis)
	_, err := set.Update(t.Context(), log, valueindex.Job{To: log.Size()})
	must(t, err)
	var vector struct {
		Log     []string `json:"log"`
		Name    string   `json:"name"`
		Rows    []string `json:"rows"`
		Bytes   string   `json:"bytes"`
		Unknown string   `json:"unknown_version"`
	}
	for _, line := range log {
		vector.Log = append(vector.Log, string(line))
	}
	vector.Name = valueindex.TermFolder + "/0-00000000.seg"
	data, err := dir.ReadFile(vector.Name, 1<<20)
	must(t, err)
	r, rows := readTerms(t, genesis.Vault, 0, data)
	for _, row := range rows {
		vector.Rows = append(vector.Rows, fmt.Sprintf("%x %d", row.Key, row.Seq))
	}
	var next bytes.Buffer
	h := r.Header()
	h.Table = "terms/2"
	err = segment.Write(&next, h, r.Summary(), segment.Filter{Keys: r.Keys()}, segment.Merge([]*segment.Reader{r}))
	must(t, err)
	vector.Bytes, vector.Unknown = hex.EncodeToString(data), hex.EncodeToString(next.Bytes())
	got, err := json.MarshalIndent(vector, "", " ")
	must(t, err)
	const golden = "../../../testdata/format/termindex/file.json"
	if got = append(got, '\n'); *vaulttest.Update {
		must(t, os.WriteFile(golden, got, 0o644))
	}
	if want, err := os.ReadFile(golden); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s differs (%v):\n%s", golden, err, got)
	}
	must(t, dir.Replace(vector.Name, next.Bytes()))
	if _, refused := set.CheckFile(vector.Name, nil); !refused {
		t.Error("a file of version 2 was accepted")
	}
}
