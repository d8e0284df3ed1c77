// Package valueindex_test tests the value index within a vault. In the index's own folder, which has internal tests, Go
// would compile the whole engine once more for these.
package valueindex_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
	"graven/internal/storage/valueindex"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/cache"
)

const folder = "vaults/main/" + valueindex.Folder

// values are in the first run only, in every run, in a wide transaction, after the last run, and nowhere.
var values = []string{"first", "common", "value 3 of w7/", "last", "never written"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write commits one group for each run, then one that ends no run, and publishes them.
func write(t *testing.T, s *vaulttest.Script, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		odd := &vault.Tx{}
		// Conditions, keys and types that mention a value do not write it.
		never := record.IDOf([]byte("never written"))
		odd.Put(fmt.Appendf(nil, `,"value":"%v","size":1,"enc":"x"%d`, never, i), vault.Bytes([]byte("common")), vault.PutOptions{})
		second := vaulttest.Put("a", "common", "b", "common")
		if i%7 == 0 {
			second = vaulttest.Wide(fmt.Sprintf("w%d/", i), 6)
			second.Append(vault.Bytes([]byte("common")), `text/plain;x=","enc":"`)
		} else if i == 2 {
			second.Require([]byte("once"), record.Cond{Kind: record.HasValue, Value: record.IDOf([]byte("first"))})
		}
		if i == 0 {
			odd = vaulttest.Put("once", "first")
		}
		s.Group(odd, second)
	}
	s.Group(vaulttest.Put("end", "last"))
	must(t, s.Vault.Publish())
}

// filled returns a vault with a merged file and some of level 0.
func filled(t *testing.T, d fsx.Disk) *vaulttest.Script {
	s := vaulttest.NewScript(t, d, func(g *record.Genesis) { vaulttest.Small(g); g.BlockBytes = 1 << 20 })
	write(t, s, 0, 19)
	return s
}

func files(d fsx.Disk) map[string]string {
	all := map[string]string{}
	entries, _ := d.ReadDir(folder)
	for _, e := range entries {
		all[e.Name] = string(vaulttest.ReadAll(d, folder+"/"+e.Name))
	}
	return all
}

func put(t *testing.T, d fsx.Disk, name string, data []byte) {
	t.Helper()
	must(t, fsx.NewDir(fsx.Under(d, "vaults/main"), fsx.VaultRules()).Replace(valueindex.Folder+"/"+name, data))
}

func openReading(t *testing.T, d fsx.Disk) *vault.Vault {
	t.Helper()
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(d, 3), o)
	must(t, err)
	t.Cleanup(func() { _ = store.Close() })
	v, err := store.Vault(t.Context(), "main")
	must(t, err)
	return v
}

func TestFindAgreesWithTheLog(t *testing.T) {
	mem := fsx.NewMem()
	s := filled(t, mem)
	defer s.Close()
	want := []string{"0-00000016.seg", "0-00000017.seg", "0-00000018.seg", "1-00000000.seg"}
	if got := slices.Sorted(maps.Keys(files(mem))); !slices.Equal(got, want) {
		t.Fatalf("the files are %v, expected %v", got, want)
	}
	w := s.Vault.View()
	for seq := range w.Size() {
		past, err := w.At(seq)
		must(t, err)
		must(t, vaulttest.FindsAsScan(past, values...))
	}
	if got, err := vaulttest.Found(w, record.IDOf([]byte("common"))); len(got) != 18+2*16+3 || err != nil {
		t.Errorf("%d hits, %v", len(got), err)
	}
	sum, err := w.LargestValue(t.Context())
	if sum != uint64(len("value 0 of w14/")) || err != nil {
		t.Errorf("the largest value has %d bytes, %v", sum, err)
	}
	// An old view, and a reader beside the writer, outlive the files that they knew.
	reader := openReading(t, mem).View()
	write(t, s, 19, 36)
	must(t, vaulttest.FindsAsScan(w, values...))
	must(t, vaulttest.FindsAsScan(reader, values...))
}

func TestFindSurvivesAMerge(t *testing.T) {
	s := filled(t, fsx.NewMem())
	defer s.Close()
	w, id := s.Vault.View(), record.IDOf([]byte("common"))
	want, err := vaulttest.Found(w, id)
	must(t, err)
	var got []vaulttest.Place
	for h, err := range w.Find(t.Context(), id, 0) {
		must(t, err)
		if got = append(got, vaulttest.Place{Seq: h.Seq, Number: h.Number}); len(got) == 1 {
			write(t, s, 19, 36)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, expected %v", got, want)
	}
}

func TestFindReadsNoMoreInALargerVault(t *testing.T) {
	cost := func(runs int) (read int) {
		disk := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
			if c.Op == "read" && (strings.Contains(c.Name, "/log/log-") || strings.Contains(c.Name, "/blocks/")) {
				read++
			}
			return nil
		})
		s := vaulttest.NewScript(t, disk, func(g *record.Genesis) { vaulttest.Small(g); g.BlockBytes, g.FileRecords = 1<<20, 1<<16 })
		defer s.Close()
		write(t, s, 0, runs)
		read = 0
		if got, err := vaulttest.Found(s.Vault.View(), record.IDOf([]byte("first"))); len(got) != 1 || err != nil {
			t.Fatalf("%v, %v", got, err)
		}
		return read
	}
	// The hit, the commit line that the last file names, and the end of the log, if it has no run.
	if small, large := cost(9), cost(75); max(small, large) > 3 {
		t.Errorf("%d reads of the log and blocks with 9 runs, %d with 75", small, large)
	}
}

// otherHistory returns the files of a vault with the same id and borders, but other values.
func otherHistory(t *testing.T) map[string]string {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { vaulttest.Small(g); g.BlockBytes = 1 << 20 })
	write(t, s, 3, 22)
	s.Close()
	return files(mem)
}

func TestBadFilesOnlyCostTime(t *testing.T) {
	clean := fsx.NewMem()
	filled(t, clean).Close()
	intact, other := files(clean), otherHistory(t)
	flip := func(at func(size int) int) func(string) []byte {
		return func(name string) []byte {
			b := []byte(intact[name])
			b[at(len(b))] ^= 1
			return b
		}
	}
	for harm, content := range map[string]func(name string) []byte{
		"missing":       nil,
		"empty":         func(string) []byte { return nil },
		"header":        flip(func(int) int { return 20 }),
		"rows":          flip(func(int) int { return 180 }),
		"filter":        flip(func(size int) int { return size - 95 }),
		"footer":        flip(func(size int) int { return size - 1 }),
		"other place":   func(string) []byte { return []byte(intact["0-00000016.seg"]) },
		"other history": func(name string) []byte { return []byte(other[name]) },
		"next version":  func(name string) []byte { return []byte(strings.Replace(intact[name], "values/1", "values/2", 1)) },
	} {
		for _, name := range []string{"1-00000000.seg", "0-00000017.seg", "0-00000018.seg"} {
			t.Run(harm+"/"+name, func(t *testing.T) {
				mem := clean.Clone()
				if content == nil {
					must(t, mem.Remove(folder+"/"+name))
				} else {
					put(t, mem, name, content(name))
				}
				reader := openReading(t, mem.Clone())
				must(t, vaulttest.FindsAsScan(reader.View(), values...))
				if said := slices.Contains(reader.Status().Missing, valueindex.Folder); said != (content == nil) {
					t.Errorf("status says missing: %v", reader.Status().Missing)
				}
				s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 2)}
				s.Reopen()
				must(t, vaulttest.FindsAsScan(s.Vault.View(), values...))
				v := s.Vault
				s.Close()
				if !maps.Equal(files(mem), intact) {
					t.Error("the file was not rebuilt as it was")
				}
				if said := fmt.Sprint(v.Status().Scrub.Findings); content != nil && !strings.Contains(said, name) {
					t.Errorf("the file is not named in %s", said)
				}
			})
		}
	}
}

// read parses a file.
func read(t *testing.T, id record.VaultID, name string, data []byte) (*segment.Reader, []segment.Row) {
	t.Helper()
	h := segment.Header{Version: 3, Vault: id, Table: "values/1"}
	_, err := fmt.Sscanf(name, "%1d-%8d.seg", &h.Level, &h.Number)
	must(t, err)
	r, err := segment.Open(memFile{bytes.NewReader(data)}, name, h, 0, cache.NewPages(1<<20))
	must(t, err)
	var rows []segment.Row
	for row, err := range segment.Merge([]*segment.Reader{r})() {
		must(t, err)
		rows = append(rows, segment.Row{Key: slices.Clone(row.Key), Seq: row.Seq})
	}
	return r, rows
}

type memFile struct{ *bytes.Reader }

func (f memFile) Size() (int64, error) { return f.Reader.Size(), nil }

// TestCheckComparesRows forges files with valid checksums.
func TestCheckComparesRows(t *testing.T) {
	clean := fsx.NewMem()
	s := filled(t, clean)
	id := s.Vault.ID()
	s.Close()
	const name = "1-00000000.seg"
	intact := files(clean)
	for harm, change := range map[string]func([]segment.Row, *segment.Summary) []segment.Row{
		"a row less":     func(rows []segment.Row, _ *segment.Summary) []segment.Row { return rows[1:] },
		"another record": func(rows []segment.Row, _ *segment.Summary) []segment.Row { rows[0].Seq++; return rows },
		"another footer": func(rows []segment.Row, sum *segment.Summary) []segment.Row { sum.Txs++; return rows },
	} {
		for _, readOnly := range []bool{true, false} {
			r, rows := read(t, id, name, []byte(intact[name]))
			sum := r.Summary()
			rows = change(rows, &sum)
			var forged bytes.Buffer
			err := segment.Write(&forged, r.Header(), sum, segment.Filter{Keys: r.Keys()}, func() iter.Seq2[segment.Row, error] {
				return func(yield func(segment.Row, error) bool) {
					slices.Values(rows)(func(row segment.Row) bool { return yield(row, nil) })
				}
			})
			must(t, err)
			mem, o := clean.Clone(), vaulttest.ScriptOptions()
			put(t, mem, name, forged.Bytes())
			o.ReadOnly = readOnly
			store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(mem, 2), o)
			must(t, err)
			report, err := check.Run(t.Context(), store, "main", check.Options{})
			must(t, err)
			must(t, store.Close())
			if f := report.Findings; len(f) != 1 || path.Base(f[0].File) != name || f[0].Mended == readOnly || maps.Equal(files(mem), intact) == readOnly {
				t.Errorf("%s, read-only %v: check finds %v", harm, readOnly, f)
			}
		}
	}
}

func TestUpdateInSteps(t *testing.T) {
	mem := fsx.NewMem()
	s := filled(t, mem)
	defer s.Close()
	intact := files(mem)
	must(t, s.Vault.Ledger().Dir.DiscardAll(valueindex.Folder))
	steps := 0
	for s.Vault.Ledger().TendValueIndex(t.Context(), valueindex.Job{Work: 20, Again: true}) {
		steps++
		must(t, vaulttest.FindsAsScan(s.Vault.View(), values...))
	}
	if steps < 3 || !maps.Equal(files(mem), intact) {
		t.Errorf("after %d steps the files are %v", steps, slices.Sorted(maps.Keys(files(mem))))
	}
}

// goldenLog is a log without wide transactions.
type goldenLog [][]byte

func (l goldenLog) Size() uint64                       { return uint64(len(l)) }
func (l goldenLog) Record(seq uint64) ([]byte, error)  { return l[seq], nil }
func (l goldenLog) Artifact(record.ID) ([]byte, error) { return nil, os.ErrNotExist }

func (l goldenLog) Groups(from, to uint64, each func(uint64, [][]byte) error) error {
	for seq := from; seq < to; seq++ {
		if bytes.Contains(l[seq], []byte(`"kind":"commit"`)) {
			if err := each(from, l[from:seq]); err != nil {
				return err
			}
			from = seq + 1
		}
	}
	return nil
}

func TestGolden(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), func(g *record.Genesis) { g.RunRecords = 6 })
	defer s.Close()
	second := vaulttest.Put("c", "one")
	second.Append(vault.Bytes([]byte("sealed")), "")
	s.Group(vaulttest.Put("a", "one", "b", "one"), second, vaulttest.Del("a"))
	var log goldenLog
	var vector struct {
		Log      []string `json:"log"`
		Name     string   `json:"name"`
		Rows     []string `json:"rows"`
		Txs      uint64   `json:"txs"`
		Versions uint64   `json:"versions"`
		Bytes    string   `json:"bytes"`
		Unknown  string   `json:"unknown_version"`
	}
	for seq := range s.Vault.View().Size() {
		line, err := s.Vault.View().Record(seq)
		must(t, err)
		line = bytes.Replace(line, []byte(`"size":6}`), []byte(`"size":6,"enc":"k"}`), 1)
		log, vector.Log = append(log, line), append(vector.Log, string(line))
	}
	dir, genesis := fsx.NewDir(fsx.NewMem(), fsx.VaultRules()), s.Vault.Ledger().Genesis
	x := valueindex.New(dir, genesis)
	_, err := x.Update(t.Context(), log, valueindex.Job{To: log.Size()})
	must(t, err)
	vector.Name = valueindex.Folder + "/0-00000000.seg"
	data, err := dir.ReadFile(vector.Name, 1<<20)
	must(t, err)
	r, rows := read(t, genesis.Vault, path.Base(vector.Name), data)
	for _, row := range rows {
		vector.Rows = append(vector.Rows, fmt.Sprintf("%x %d", row.Key, row.Seq))
	}
	var next bytes.Buffer
	h := r.Header()
	h.Table = "values/2"
	err = segment.Write(&next, h, r.Summary(), segment.Filter{Keys: r.Keys()}, segment.Merge([]*segment.Reader{r}))
	must(t, err)
	vector.Txs, vector.Versions = r.Summary().Txs, r.Summary().Versions
	vector.Bytes, vector.Unknown = hex.EncodeToString(data), hex.EncodeToString(next.Bytes())
	got, err := json.MarshalIndent(vector, "", " ")
	must(t, err)
	const golden = "../../../testdata/format/valueindex/file.json"
	if got = append(got, '\n'); *vaulttest.Update {
		must(t, os.WriteFile(golden, got, 0o644))
	}
	if want, err := os.ReadFile(golden); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s differs (%v):\n%s", golden, err, got)
	}
	var found []string
	for h, err := range x.Find(t.Context(), log, valueindex.Query{Value: record.IDOf([]byte("one")), EncryptedSize: 6, End: log.Size()}) {
		must(t, err)
		found = append(found, fmt.Sprintf("%d.%d", h.Seq, h.Number))
	}
	if want := []string{"2.0", "2.1", "3.0", "3.1"}; !slices.Equal(found, want) {
		t.Errorf("found %v, expected %v", found, want)
	}
	must(t, dir.Replace(vector.Name, next.Bytes()))
	if _, refused := x.CheckFile(vector.Name, nil); !refused {
		t.Error("a file of version 2 was accepted")
	}
}
