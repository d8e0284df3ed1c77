package retain

// A class can have an upper limit (docs/format.md §59). It keeps nothing, so it is no [retention.Rule]. But a value expires
// exactly when it would if the limit were the period, so the code that finds periods finds limits too.

import (
	"bytes"
	"slices"
	"time"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// LimitsKey is empty. It is put with every class that has an upper limit, and with every approval of one, so that the
// transaction needs [MetadataFeature].
const LimitsKey = Prefix + "limits"

func (n Note) hasLimit() bool {
	if n.Action != nil {
		n, _ = ParseNote([]byte(n.Action.To)) // it is zero for a removal
	}
	return n.Class.HasLimit()
}

func (s Classes) hasLimits() bool {
	for _, c := range s.byName {
		if c.HasLimit() {
			return true
		}
	}
	return false
}

// periodOf returns the period by which the reader measures the values of a class at present.
func (r *Reader) periodOf(c *retention.Class) retention.Period {
	if r.toLimits {
		return c.Lifetime()
	}
	return c.Keep
}

// UntilExpiry returns the rules of p, which is the protection of u, with each upper limit in place of its class's period.
func (r *Reader) UntilExpiry(u Use, p Protection) ([]retention.Rule, error) {
	if !r.limits {
		return p.Rules, nil
	}
	defer func(before bool) { r.toLimits = before }(r.toLimits)
	r.toLimits = true
	p, err := r.Protection(u)
	return p.Rules, err
}

// InPeriod reports whether a period among some rules is not over at a time.
func InPeriod(rules []retention.Rule, now time.Time) bool {
	return slices.ContainsFunc(rules, func(r retention.Rule) bool { return r.Kind == retention.ByPeriod && r.Binds(now) })
}

// Outlived reports whether the values that a data key has in record from or later are all past their upper limit.
func (r *Reader) Outlived(b DataKey, from uint64, now time.Time) (bool, error) {
	defer func(before bool) { r.toLimits = before }(r.toLimits)
	r.toLimits = true
	rules, err := r.Obstacles(b, from, now)
	return err == nil && !InPeriod(rules, now), err
}

// Inherits reports whether a new version in clear text that would get one class takes that of the previous version instead.
func (s Classes) Inherits(class, previous string) bool {
	return s.KeepsLess(class, previous) != "" || class != previous && s.Get(previous).HasLimit()
}

// limitsClearText reports whether a class has an upper limit and is not encrypted. Rows in clear text are never destroyed,
// so a writer gives such a class none.
func (s Classes) limitsClearText(class string) bool {
	return s.Get(class).HasLimit() && !s.Encrypts(class)
}

func errClearRows(class, what string) *Breach {
	return breach("class %q deletes its values after a time, but is not encrypted, so it could not delete the rows of %s; "+
		"encrypt the class, or bind the table to another one", class, what).because(errreason.ClassRule)
}

// limitReachesRow refuses a new row that the upper limit of its class could not destroy. b may be nil.
func (s Classes) limitReachesRow(tx *Tx, op *record.Op, b *retention.Binding) error {
	if !tx.New || op.Enc != "" || KindOf(op) != Row {
		return nil
	}
	class := tx.Class
	if b != nil {
		class = b.Class
	}
	if !s.limitsClearText(class) {
		return nil
	}
	if _, isRow := TableOf(op); !isRow { // the entry of an index
		return nil
	}
	return errClearRows(class, "this table")
}

// limitsReachTables refuses new rules that give stored rows such a class.
func (j *factJudge) limitsReachTables() error {
	w, isWriter := j.log.(Writer)
	changes := slices.ContainsFunc(j.tx.Ops, func(op record.Op) bool {
		return IsFact(&op) && (bytes.HasPrefix(op.Key, []byte(ClassPrefix)) || bytes.HasPrefix(op.Key, []byte(BindPrefix)))
	})
	if !j.tx.New || !isWriter || !changes || !j.after.hasLimits() {
		return nil
	}
	tables, err := w.FilledTables()
	for _, t := range tables {
		class := j.tx.DefaultClass
		if b := j.after.TableBinding(t.Name, t.Numbers()); b != nil {
			class = b.Class
		}
		if t.Class == "" && j.after.limitsClearText(class) {
			return errClearRows(class, retention.Scope{Kind: retention.OfTable, Value: t.Name}.String())
		}
	}
	return err
}
