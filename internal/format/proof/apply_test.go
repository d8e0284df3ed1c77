package proof

import (
	"errors"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/state"
)

// TestApply puts the transactions of a log into an empty state, and then each one with a
// link that is wrong.
func TestApply(t *testing.T) {
	v := wideVault(t)
	edit := state.Map{}.Edit()
	wrong := 0
	for seq := range v.size() {
		rec, err := record.Parse(v.lines[seq])
		if err != nil {
			t.Fatal(err)
		}
		tx, ok := rec.Body.(*record.Tx)
		if !ok {
			continue
		}
		ops, lines := tx.Ops, v.wide[seq]
		if lines == nil {
			lines = sure(record.InlineOps(v.lines[seq]))
		}
		if tx.Wide != nil {
			ops = nil
			for _, line := range lines {
				ops = append(ops, sure(record.ParseOp(line)))
			}
		}
		before := edit.Map()
		for i := range ops {
			for _, change := range []func(op *record.Op){
				func(op *record.Op) { op.Prev++ },
				func(op *record.Op) { op.N++ },
				func(op *record.Op) { op.Prev, op.Skip, op.N = 0, 0, 1 },
				func(op *record.Op) { op.Skip++ },
			} {
				forged := append([]record.Op{}, ops...)
				change(&forged[i])
				if forged[i].N == ops[i].N && forged[i].Prev == ops[i].Prev && forged[i].Skip == ops[i].Skip || record.J(forged[i].N) == 0 && forged[i].Skip != 0 {
					continue // it is as it was, or the op's parser refuses it
				}
				wrong++
				if err := Apply(before.Edit(), seq, forged, lines); !errors.Is(err, ErrDamaged) {
					t.Errorf("record %d op %d, %+v: %v", seq, i, forged[i], err)
				}
			}
		}
		if err := Apply(edit, seq, ops, lines); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := edit.Map().Root(), v.state.Root(); got != want || wrong < 30 {
		t.Errorf("state root %v, wanted %v; %d wrong links", got, want, wrong)
	}
}
