package appendonly

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"graven/internal/format/record"
)

// erasureKey is put by each shred, with the shred's own note. The rules of retention judge such a transaction.
const erasureKey = "retention/erasure"

// explained are the tables whose changes require a reason. The maps never change.
type explained struct {
	byKey  map[string]*Table
	byRows map[string]*Table
}

func newExplained(byKey map[string]*Table) explained {
	e := explained{byKey, map[string]*Table{}}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		e.byRows[byKey[key].RowPrefix()] = byKey[key]
	}
	return e
}

// RequiresReasons reports whether the changes of any table require a reason.
func (s Set) RequiresReasons() bool { return len(s.explained.byKey) > 0 }

func hasReason(ops []record.Op) bool {
	for i := range slices.Backward(ops) {
		if op := &ops[i]; op.IsReason() || op.Kind == record.OpPut && op.Space == record.SpaceSystem && string(op.Key) == erasureKey {
			return true
		}
	}
	return false
}

func lacksReason(t *Table, op int, what string) error {
	return &Breach{Table: t.Name, Op: op, What: what + " without one", OfReason: true}
}

// checkRows refuses a transaction that has no reason, and writes rows which require one.
func (e explained) checkRows(ops []record.Op) error {
	if len(e.byKey) == 0 || hasReason(ops) {
		return nil
	}
	for i := range ops {
		switch op := &ops[i]; {
		case op.Space != record.SpaceSQL || !op.Kind.WritesKey():
		case op.Kind == record.OpDelete && string(op.Key) == catalogKey:
			return lacksReason(firstOf(e.byKey), i, "deletes the catalogue")
		case e.byRows[rowPrefixOf(op.Key)] != nil:
			return lacksReason(e.byRows[rowPrefixOf(op.Key)], i, "changes a row")
		}
	}
	return nil
}

// redefine judges the ops that write definitions. Without a reason, a table may get other indexes, constraints and
// comments, because a [Table] has none of those.
func (e explained) redefine(ops []record.Op, definitions []definition) (explained, error) {
	next, reasoned := map[string]*Table{}, len(e.byKey) == 0 || hasReason(ops)
	maps.Copy(next, e.byKey)
	for _, d := range definitions {
		key, t := string(ops[d.op].Key), d.table
		was := e.byKey[key]
		delete(next, key)
		if t != nil {
			for _, number := range append(slices.Clone(t.Earlier), t.Number) {
				switch owner := e.byRows[(&Table{Number: number}).RowPrefix()]; {
				case owner != nil && !t.RequireReason:
					return e, &Breach{Table: owner.Name, Op: d.op, What: "removes that rule", OfReason: true}
				case owner != nil && was == nil && !reasoned:
					return e, lacksReason(owner, d.op, fmt.Sprintf("gives its rows to table %q", t.Name))
				}
			}
			if t.RequireReason {
				next[key] = t
			}
		}
		switch {
		case was == nil || reasoned:
		case t == nil:
			return e, lacksReason(was, d.op, "drops or renames it")
		case !was.readsLike(t):
			return e, lacksReason(was, d.op, "empties it or changes its columns")
		}
	}
	return newExplained(next), nil
}

// readsLike reports whether two definitions give the same rows under the same names.
func (t *Table) readsLike(other *Table) bool {
	return t.Number == other.Number && t.Name == other.Name && slices.Equal(t.Primary, other.Primary) && slices.Equal(t.Earlier, other.Earlier) &&
		slices.EqualFunc(t.Columns, other.Columns, func(a, b Column) bool { return reflect.DeepEqual(a, b) })
}
