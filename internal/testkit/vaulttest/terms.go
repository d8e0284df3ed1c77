package vaulttest

import (
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
	"graven/internal/storage/catalogue"
	"graven/internal/storage/valueindex"
)

// TermsAsScan compares the term index and the catalogue with a full parse of the log, for every term and block.
func TermsAsScan(w *ledger.View) error {
	want := map[string][]uint64{}
	var blocks []catalogue.Entry
	for seq := range w.Seq() + 1 {
		rec, _, err := w.Ledger().RecordAt(seq)
		if err != nil {
			return err
		}
		switch body := rec.Body.(type) {
		case *record.Block:
			blocks = append(blocks, catalogue.Entry{Seq: seq, Block: *body})
		case *record.Tx:
			ops, err := w.Ops(seq)
			if err != nil {
				return err
			}
			for _, term := range termsOf(body.Actor, w.Ledger().ClassName(body.Class), ops) {
				want[string(term)] = slices.Compact(append(want[string(term)], seq))
			}
		}
	}
	search := w.Search(context.Background())
	defer search.Close()
	for term, records := range want {
		for _, within := range [][]uint64{records, records[len(records)/3 : 2*len(records)/3+1]} {
			var got seqset.Set
			err := search.Index.Records([]valueindex.Term{valueindex.Term(term)}, within[0], within[len(within)-1], got.Add)
			if got := slices.Collect(got.All()); err != nil || !slices.Equal(got, within) {
				return fmt.Errorf("the term %q gives %v and error %v, but the log has it at %v", term, got, err, within)
			}
		}
	}
	return blocksAsScan(search.Blocks, blocks)
}

func blocksAsScan(list *ledger.BlockList, want []catalogue.Entry) error {
	var listed []catalogue.Entry
	for e, err := range list.From(0) {
		if err != nil {
			return err
		}
		listed = append(listed, e)
	}
	if !slices.EqualFunc(listed, want, catalogue.Entry.Equals) {
		return fmt.Errorf("the catalogue lists %v, but the log has %v", listed, want)
	}
	for _, e := range want {
		found, err := list.Chunks(e.ID)
		if e.Number != nil {
			found, err = list.Numbered(e.Class, *e.Number)
		}
		if err != nil || !found.Equals(e) {
			return fmt.Errorf("the catalogue has %v and error %v, but the log has %v", found, err, e)
		}
	}
	return nil
}

func termsOf(actor, class string, ops []record.Op) []valueindex.Term {
	terms := []valueindex.Term{valueindex.ByActor(actor)}
	var deletes, explains bool
	for i := range ops {
		op := &ops[i]
		if table, _ := retain.TableOf(op); table > 0 && op.Kind.WritesKey() {
			terms = append(terms, valueindex.WritesTable(table))
		}
		deletes = deletes || op.Kind == record.OpDelete
		if !op.HasValue() {
			continue
		}
		explains = explains || retain.KindOf(op) == retain.Reason || retain.KindOf(op) == retain.LaneOrigin
		terms = append(terms, valueTerms(class, op)...)
	}
	if deletes && explains {
		terms = append(terms, valueindex.Dependent())
	}
	return terms
}

func valueTerms(class string, op *record.Op) []valueindex.Term {
	form := valueindex.SmallOther
	if op.Chunks != nil {
		form = valueindex.Chunked
	} else if retain.IsUsers(op) {
		form = valueindex.SmallUsers
	}
	terms := []valueindex.Term{valueindex.InClass(class), append(valueindex.ClearInClass(class), byte(form))}
	if op.Enc != "" {
		terms[1] = append(append(valueindex.UnderKey(op.Enc), byte(form)), class...)
		terms = append(terms, valueindex.Encrypted())
	}
	if key, err := retain.ParseMarker(string(op.Key)); err == nil && retain.IsFact(op) {
		terms = append(terms, valueindex.MarksKeyOf(key.Class))
	}
	if retain.IsDependent(op) {
		terms = append(terms, valueindex.Dependent())
	}
	return terms
}

// ReachesAsScan requires that each value is among those that the indexes propose for its class, and for each of its rules.
func ReachesAsScan(w *ledger.View) error {
	facts, err := w.Retention()
	if err != nil {
		return err
	}
	search := w.Search(context.Background())
	defer search.Close()
	reader, err := retain.NewReader(search, facts.Classes)
	if err != nil {
		return err
	}
	proposed := map[retention.Scope][]uint64{}
	for u, err := range retain.Values(search, search.DefaultClass(), nil, 1, w.Seq()) {
		if err != nil {
			return err
		}
		p, err := reader.Protection(u)
		if err != nil {
			return err
		}
		if p.Shredded {
			continue
		}
		for _, rule := range append(p.Rules, retention.Rule{Scope: retention.Scope{Kind: retention.OfClass, Value: p.Class}}) {
			if proposed[rule.Scope] == nil {
				if proposed[rule.Scope], err = reachOf(search, reader, rule.Scope); err != nil {
					return err
				}
			}
			if !slices.Contains(proposed[rule.Scope], u.Seq) {
				return fmt.Errorf("%v covers the value %q of record %d, but reaches only %v", rule.Scope, u.Op.Key, u.Seq, proposed[rule.Scope])
			}
		}
	}
	return nil
}

func reachOf(search *ledger.Search, reader *retain.Reader, scope retention.Scope) ([]uint64, error) {
	reach, err := reader.Reach(scope)
	if err != nil {
		return nil, err
	}
	records, err := search.Propose(reach, 1, search.Next()-1)
	if err != nil {
		return nil, err
	}
	return slices.Collect(records.All()), nil
}
