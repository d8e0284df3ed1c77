package describe

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

var update = flag.Bool("update", false, "write the console's copy of the phrases")

const (
	repository = "../../../"
	modules    = repository + "internal/console/assets/lib/"
)

// A vector is record 9, by default a transaction, with its context and its description.
type vector struct {
	Say     string   `json:"say"`
	Routine bool     `json:"routine"`
	Unknown bool     `json:"unknown"`
	Reasons []string `json:"reasons"`

	V      uint64     `json:"v"`
	Kind   string     `json:"kind"`
	Actor  string     `json:"actor"`
	Ops    []vectorOp `json:"ops"`
	Wide   uint64     `json:"wide"`
	Name   string     `json:"name,omitempty"`
	Class  string     `json:"class,omitempty"`
	Number uint64     `json:"number,omitempty"`
	Epoch  uint64     `json:"epoch"`
	Lines  string     `json:"lines"`

	ReadLedger bool    `json:"readLedger"`
	Before     []Table `json:"before"` // nil: unknown
	After      []Table `json:"after"`
}

type vectorOp struct {
	Op    string `json:"op"`
	Space string `json:"space,omitempty"`
	Key   string `json:"key"`
	Key64 []byte `json:"key64"`
	Type  string `json:"type"`
	N     uint64 `json:"n"`
	Holds string `json:"holds"` // the value; for a delete, the previous one, which record 5 wrote
	Times int    `json:"times"` // repeats the op, with a counter for the % in its key
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func vectors() (all []vector) {
	must(0, json.Unmarshal(must(os.ReadFile("testdata/vectors.json")), &all))
	for i, v := range all {
		all[i].V, all[i].Kind, all[i].Ops = cmp.Or(v.V, 1), cmp.Or(v.Kind, "tx"), nil
		for _, op := range v.Ops {
			key := op.Key + string(op.Key64)
			for n := range max(op.Times, 1) {
				op.N, op.Key64 = max(op.N, 1), []byte(strings.Replace(key, "%", strconv.Itoa(n), 1))
				all[i].Ops = append(all[i].Ops, op)
			}
		}
	}
	return all
}

func (o *vectorOp) op() record.Op {
	kind := map[string]record.OpKind{"put": record.OpPut, "delete": record.OpDelete, "append": record.OpAppend, "if": record.OpIf}[o.Op]
	return record.Op{Kind: kind, Space: must(hex.DecodeString(cmp.Or(o.Space, "6b")))[0], Key: o.Key64, Type: o.Type, N: o.N, Prev: 5}
}

func (v *vector) describe() Description {
	var ops []record.Op
	for _, op := range v.Ops {
		ops = append(ops, op.op())
	}
	tx := &record.Tx{Actor: v.Actor, Ops: ops}
	if v.Wide > 0 {
		tx.Ops, tx.Wide = nil, &record.Wide{Count: v.Wide}
	}
	lines, _ := record.ParseID(v.Lines) // most vectors have none
	document := &record.Document{Number: v.Number}
	body := map[string]record.Body{
		"tx/1": tx, "genesis/1": &record.Genesis{Name: v.Name}, "commit/1": &record.Commit{Epoch: v.Epoch, Lines: lines},
		"block/1": &record.Block{Class: v.Class}, "snapshot/1": &record.Snapshot{Number: v.Number},
		"authority/1": document, "policy/1": document, "witness/1": document,
	}[record.Feature(v.Kind, v.V)]
	return Record(&record.Record{V: v.V, Kind: v.Kind, Seq: 9, Body: body}, ops, Source{ReadLedger: v.ReadLedger, Value: v.value, Tables: v.tables})
}

func (v *vector) value(seq uint64, key string) []byte {
	kind := map[uint64]string{5: "delete", 9: "put"}[seq]
	for _, op := range v.Ops {
		if op.Space == "00" && op.Op == kind && string(op.Key64) == key {
			return []byte(op.Holds)
		}
	}
	panic("the description reads a value that is not one of the record's system keys: " + key)
}

func (v *vector) tables(seq uint64) ([]Table, bool) {
	tables := map[uint64][]Table{8: v.Before, 9: v.After}[seq]
	return tables, tables != nil
}

func TestVectors(t *testing.T) {
	for _, v := range vectors() {
		d := v.describe()
		if d.String() != v.Say || d.Routine != v.Routine || d.Unknown != v.Unknown || !slices.Equal(d.Reasons, v.Reasons) {
			t.Errorf("expected %s\ngot %#v", v.Say, d)
		}
	}
}

// mixtures joins the ops of random vectors, and puts odd text into some keys.
func mixtures(t *testing.T, from []vector) (mixed []vector) {
	random := rand.New(rand.NewPCG(1, 2))
	odd := []string{"\n", "\x1b", "\u202e", "\xff", "/", " ", `"`, "\u0430", "é", "\u0301", "{1}", "|", "!", "@1"}
	from = slices.DeleteFunc(slices.Clone(from), func(v vector) bool { return len(v.Ops) == 0 || len(v.Ops) > 20 })
	for range 500 {
		v := from[random.IntN(len(from))]
		v.Ops = slices.Concat(v.Ops, from[random.IntN(len(from))].Ops, from[random.IntN(len(from))].Ops)
		for range 3 {
			if op := &v.Ops[random.IntN(len(v.Ops))]; op.Op != "append" {
				op.Key64 = slices.Insert(slices.Clone(op.Key64), random.IntN(len(op.Key64)+1), []byte(odd[random.IntN(len(odd))])...)
			}
		}
		d := v.describe()
		v.Say, v.Routine, v.Unknown, v.Reasons = d.String(), d.Routine, d.Unknown, d.Reasons
		if strings.ContainsAny(v.Say, "\n\x1b\u202e\ufffd") {
			t.Errorf("not safe to print: %+q", v.Say)
		}
		mixed = append(mixed, v)
	}
	return mixed
}

func phrasesModule() []byte {
	text := []byte("// Code generated by go test ./internal/format/describe -update. DO NOT EDIT.\n\n/** @typedef {import('./describe.js').Rule} Rule */\n")
	for _, table := range []struct {
		name, kind string
		content    any
	}{
		{"kinds", "Record<string, Rule>", kinds},
		{"words", "Record<string, string>", words},
		{"spaces", "Record<string, Rule[]>", spaces},
		{"grantPattern", "string", grantPattern},
	} {
		lines := strings.ReplaceAll(string(must(json.Marshal(table.content))), `{"key"`, "\n  "+`{"key"`)
		text = fmt.Appendf(text, "\n/** @type {%s} */\nexport const %s = %s;\n", table.kind, table.name, lines)
	}
	return text
}

func TestConsoleAgrees(t *testing.T) {
	if *update {
		must(0, os.WriteFile(modules+"phrases.js", phrasesModule(), 0o644))
	}
	if !bytes.Equal(must(os.ReadFile(modules+"phrases.js")), phrasesModule()) {
		t.Fatal("phrases.js is out of date; run this test with -update")
	}
	all := vectors()
	all = append(all, mixtures(t, all)...)
	if _, err := exec.LookPath("node"); err != nil {
		tally.Skip(t, tally.Forgeries, 0, "the console's descriptions need node")
	}
	// Node takes .js files for modules only under a package.json that says so.
	dir := t.TempDir()
	must(0, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600))
	for _, file := range []string{modules + "describe.js", modules + "phrases.js", "testdata/vectors.test.js"} {
		must(0, os.WriteFile(filepath.Join(dir, filepath.Base(file)), must(os.ReadFile(file)), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), "node", filepath.Join(dir, "vectors.test.js"))
	cmd.Stdin = bytes.NewReader(must(json.Marshal(all)))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
