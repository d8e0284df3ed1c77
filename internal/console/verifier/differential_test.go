package verifier

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
	"graven/internal/testkit/tally"
)

type object = map[string]any

// usualRounds make more than 10,000 proof files.
const usualRounds = 16

// vector is an input and what Go says of it. testdata/compare.js reads it.
type vector struct {
	Name    string   `json:"name"`
	File    []byte   `json:"file"`
	VKeys   []string `json:"vkeys"`   // nil: File is the line of a record
	Want    object   `json:"want"`    // members of the result; nil: refused
	Why     string   `json:"why"`     // Go's error
	Damaged *bool    `json:"damaged"` // whether the refusal accuses the log; nil: it may
	Options object   `json:"options"` // of verify
}

func versionOf(key []byte, v proof.Version) any {
	if v.N == 0 {
		return nil
	}
	o := object{"key": key, "seq": v.Seq, "n": v.N, "live": v.Live, "value": nil, "size": v.Size, "type": v.Type}
	if v.Live {
		o["value"] = v.Value
	}
	return o
}

func entryOf(p proof.Present) any {
	return versionOf(p.Key, proof.Version{Seq: p.Seq, N: p.N, Live: true, Value: p.Value, Size: p.Size, Type: p.Type})
}

func each[T any](list []T, f func(T) any) []any {
	out := []any{}
	for _, v := range list {
		out = append(out, f(v))
	}
	return out
}

func recordOf(r *record.Record) object {
	f := r.Frame()
	o := object{"v": f.V, "kind": f.Kind, "seq": f.Seq}
	if tx, ok := r.Body.(*record.Tx); ok && tx.Wide == nil {
		o["actor"], o["id"], o["req"] = tx.Actor, tx.ID, tx.Req
		o["ops"] = each(tx.Ops, func(op record.Op) any { return object{"op": op.Kind.String(), "key": op.Key} })
	}
	return o
}

func claimOf(claim proof.Claim) object {
	switch c := claim.(type) {
	case proof.RecordProven:
		return object{"kind": "record", "seq": c.Seq, "line": string(c.Line), "record": recordOf(c.Record)}
	case proof.Present:
		return object{"kind": "present", "key": c.Key, "version": entryOf(c)}
	case proof.Absent:
		return object{"kind": "absent", "key": c.Key, "version": versionOf(c.Key, proof.Version{Seq: c.Seq, N: c.N})}
	case proof.Past:
		return object{"kind": "past", "key": c.Key, "at": c.At, "version": versionOf(c.Key, c.Version)}
	case proof.History:
		return object{"kind": "history", "key": c.Key, "at": c.At, "versions": each(c.Versions, func(v proof.Version) any { return versionOf(c.Key, v) })}
	case proof.Listed:
		return object{"kind": "list", "at": c.At, "more": c.More, "entries": each(c.Entries, entryOf)}
	case proof.Counted:
		return object{"kind": "count", "at": c.At, "count": c.Live}
	case proof.Consistent:
		return object{"kind": "consistency", "size": c.Size, "root": c.Root.String()}
	case proof.OpProven:
		return object{"kind": "op", "seq": c.Seq, "number": c.Number, "line": string(c.Line), "record": recordOf(c.Record)}
	case proof.Signed:
		return object{"kind": "signed", "seq": c.Seq, "line": string(c.Record), "ops": object{"length": len(c.Lines)}}
	case proof.Handover:
		return object{"kind": "handover", "number": c.Number, "seq": c.Seq, "logKey": c.LogKey}
	case proof.Transition:
		return object{"kind": "transition", "size": c.Size, "records": c.Records, "writes": c.Versions, "from": c.From.String(), "line": string(c.Line)}
	}
	panic(fmt.Sprintf("a claim of type %T", claim))
}

func judge(v *proof.Verifier, file []byte) (object, error) {
	if bytes.HasPrefix(file, []byte(proven.Magic)) {
		r, err := proven.Verify(v, file)
		if err != nil {
			return nil, err
		}
		columns := each(r.Columns, func(c proven.Column) any { return c.Name })
		return object{"kind": "rows", "table": r.Table, "at": r.At, "columns": columns, "rows": append([][]*string{}, r.Rows...)}, nil
	}
	r, err := v.Verify(file)
	if err != nil {
		return nil, err
	}
	o, c := claimOf(r.Claim()), r.Checkpoint()
	o["subject"], o["checkpoint"] = r.Subject(), object{"origin": c.Origin, "size": c.Size, "root": c.Root.String(), "note": string(r.Note())}
	o["cosigned"] = each(r.Cosigners(), func(c proof.Cosigned) any { return c.Seconds })
	if c, ok := r.Commit(); ok {
		o["commit"] = object{"seq": c.Seq, "time": c.Time.Format("2006-01-02T15:04:05.000000000Z"), "height": c.Height, "epoch": c.Epoch, "state": c.State.String()}
	}
	return o, nil
}

// ask makes the vector of a file. Handovers are shown to who has any of the log's keys.
func (l *ledger) ask(name, file string, honest bool) vector {
	key := l.key()
	if strings.Contains(file, "claim handover") {
		if key = logKeys[l.IntN(len(l.reigns))]; l.lie == "usurper" {
			key = victim
		}
	}
	v := vector{Name: name, File: []byte(file), VKeys: []string{key.VKey, witnessKey.VKey}}
	var err error
	if v.Want, err = judge(must(proof.NewVerifier(key.VKey, witnessKey.VKey)), v.File); err != nil {
		v.Why = err.Error()
	}
	if honest || strings.Contains(file, "claim transition") {
		v.Damaged = new(!honest && errors.Is(err, proof.ErrDamaged))
	}
	return v
}

// proofVectors has, for each round, a log for each lie, and honest logs with lying provers and forgers.
func proofVectors(t *testing.T, rounds int) (all []vector) {
	for seed := range uint64(rounds * len(logLies)) {
		l := newLedger(seed, logLies[int(seed)%len(logLies)])
		for again := seed; l.told == 0; l = newLedger(again, l.lie) {
			again += 1 << 32
		}
		makers := proofs
		if only, ok := shownBy[l.lie]; ok {
			makers = only
		}
		for _, prove := range makers {
			all = append(all, l.ask(fmt.Sprintf("lying log: %s, seed %d", l.lie, seed), prove(l), false))
		}
	}
	for seed := range uint64(rounds * 3) {
		l := newLedger(seed, "")
		for _, prove := range proofs {
			v := l.ask(fmt.Sprint("honest: seed ", seed), prove(l), true)
			if v.Want == nil {
				t.Fatalf("an honest proof is refused: %s\n%s", v.Why, v.File)
			}
			all = append(all, v)
			for _, lie := range proverLies {
				l.lie, l.told = lie, 0
				if file := prove(l); l.told > 0 {
					all = append(all, l.ask(fmt.Sprintf("lying prover: %s, seed %d", lie, seed), file, true))
				}
			}
			l.lie = ""
			for range 6 {
				all = append(all, l.ask(fmt.Sprint("forged: seed ", seed), l.forge(prove(l)), true))
			}
		}
	}
	return all
}

// recordVectors are changed copies of the golden records of all kinds.
func recordVectors(t *testing.T, n int) (all []vector) {
	var lines []string
	for _, name := range must(filepath.Glob("../../../testdata/format/record/record-*.json")) {
		var golden []struct {
			Line  string
			Valid bool
		}
		if err := json.Unmarshal(must(os.ReadFile(name)), &golden); err != nil {
			t.Fatal(err)
		}
		for _, g := range golden {
			if g.Valid && len(g.Line) < 5000 {
				lines = append(lines, g.Line)
			}
		}
	}
	d := &dice{Rand: rand.New(rand.NewPCG(tally.Seed(1), 1))}
	for i := range n {
		v := vector{Name: fmt.Sprint("record alone: ", i), File: []byte(d.mutate(pick(d, lines...)))}
		if r, err := record.Parse(v.File); err != nil {
			v.Why = err.Error()
		} else {
			v.Want = recordOf(r)
		}
		all = append(all, v)
	}
	return all
}

// TestAgreesWithGo wants the same verdict of both verifiers, and of what they accept the same content.
func TestAgreesWithGo(t *testing.T) {
	tally.FromCI(t)
	needNode(t, tally.RareCases(500, 2_000, 8_000, 48_000))
	rounds := tally.RareCases(1, 4, usualRounds, 6*usualRounds)
	all := append(proofVectors(t, rounds), recordVectors(t, 300*rounds)...)
	counts, refused := map[string]int{}, 0
	for _, v := range all {
		sort, _, _ := strings.Cut(v.Name, ":")
		counts[sort]++
		if v.Want == nil {
			counts[sort+", refused"]++
			refused++
		}
	}
	t.Log(counts)
	if files := len(all) - counts["record alone"]; files < 625*rounds || refused < len(all)/3 || refused > len(all)*3/4 {
		t.Errorf("%d files; %d of %d vectors are refused", files, refused, len(all))
	}
	runNode(t, "differential.js", all...)
	tally.Add(t, tally.Forgeries, refused)
}

// TestDeletedChecks measures what the vectors of a usual run are worth: see testdata/deleted.js.
func TestDeletedChecks(t *testing.T) {
	tally.FromCI(t)
	if tally.Cases(0, 0, 1) == 0 {
		t.Skip("only with GRAVEN_DEEP=1")
	}
	needNode(t, 0)
	runNode(t, "deleted.js", slices.Concat(attacks(t), proofVectors(t, usualRounds), recordVectors(t, 300*usualRounds))...)
}
