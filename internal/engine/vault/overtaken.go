package vault

// A write inherits from the version that its caller's view has. Another version can overtake it on its way to the
// committer, which then makes sure that the write is no less protected than it would be after that one.

import (
	"cmp"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/index"
)

// The parts of a filing that do not depend on the key's previous version.
const (
	classDecided byte = 1 << iota
	subjectDecided
)

// inheritance says what a request has inherited from. The zero value has inherited nothing.
type inheritance struct {
	Seen    uint64 `json:"seen"`              // the size of the view in which it looked for previous versions
	Decided []byte `json:"decided,omitempty"` // by op; nil: nothing is
}

// unfiled returns the inheritance of a transaction whose caller saw a vault without classes.
func unfiled(tx *Tx) inheritance {
	if tx == nil || tx.Class != "" {
		return inheritance{}
	}
	return inheritance{Seen: 1}
}

// inheritance returns that of the filings, which were made in a view of at least the size seen.
func (e *encrypter) inheritance(seen uint64) inheritance {
	decided := make([]byte, len(e.filings))
	for i, f := range e.filings {
		decided[i] = f.decided
	}
	return inheritance{seen, decided}
}

// sequenced is a transaction of a group, which no view can read yet.
type sequenced struct {
	seq     uint64
	request *Request
}

// refuseOvertaken refuses a request as stale if one of its keys has a version that its caller did not see, and from which
// it would have inherited something else. Other requests cost one comparison for each op.
func (c *committer) refuseOvertaken(g *group, r *Request, chain []rules.Link) error {
	tip, seen := &c.ledger.Tip, r.inherited.Seen
	if seen == 0 || !tip.Policy.Retains() {
		return nil
	}
	var keys map[string]retain.DataKey
	for i := range r.Ops {
		op, decided := &r.Ops[i], byte(0)
		if i < len(r.inherited.Decided) {
			decided = r.inherited.Decided[i]
		}
		if chain[i].Prev < seen || decided == classDecided|subjectDecided || op.Kind != record.OpPut || retain.KindOf(op) != retain.KeyVersion {
			continue
		}
		classes, facts := tip.Retention.Classes, c.ledger.FactsBefore(tip.Next)
		before, err := c.unseenValue(g, op, seen)
		if err != nil {
			return err
		} else if before.Op == nil {
			continue
		}
		was, err := classes.FilingOf(facts, before)
		if err != nil {
			return err
		}
		if keys == nil {
			keys = dataKeysByName(r.dataKeys)
		}
		own := keys[op.Enc]
		if op.Enc == "" {
			own, _ = classes.FilingOf(facts, retain.Use{Seq: tip.Next, Op: op, Class: c.ledger.ClassName(r.class)}) // it reads nothing
		}
		if wouldInherit(classes, was, own, decided) {
			text := fmt.Sprintf("record %d has given key %.200s another class or data subject", before.Seq, base.KeyText(op.Key))
			return refusedByRule(&retain.Breach{Text: text, Stale: true})
		}
	}
	return nil
}

func dataKeysByName(list []retain.DataKey) map[string]retain.DataKey {
	keys := make(map[string]retain.DataKey, len(list))
	for _, k := range list {
		keys[k.ID.Name()] = k
	}
	return keys
}

// wouldInherit reports whether [inherit] would not leave a value filed as own after a version that is filed as was.
func wouldInherit(classes retain.Classes, was, own retain.DataKey, decided byte) bool {
	if decided&classDecided == 0 && was.Class != own.Class && (was.Pseudonym != "" || classes.Inherits(own.Class, was.Class)) {
		return true
	}
	return decided&subjectDecided == 0 && own.Pseudonym != "" && own.Pseudonym != cmp.Or(was.Pseudonym, retain.NoSubject)
}

// unseenValue returns the last value of an op's key at the tip. Its Op is nil if a view of size seen has that value.
func (c *committer) unseenValue(g *group, op *record.Op, seen uint64) (retain.Use, error) {
	v := index.Version{Seq: c.ledger.Tip.Next}
	for !v.Live {
		var found bool
		var err error
		if v, found, err = c.ledger.Index.At(op.StoredKey(), v.Seq-1); err != nil || !found || v.Seq < seen {
			return retain.Use{}, c.ledger.Damaged(err)
		}
	}
	for _, g := range []*group{g, c.syncing} {
		if g == nil {
			continue
		}
		if i, found := slices.BinarySearchFunc(g.sequenced, v.Seq, func(s sequenced, seq uint64) int { return cmp.Compare(s.seq, seq) }); found {
			r := g.sequenced[i].request
			return retain.Use{Seq: v.Seq, Op: &r.Ops[v.Op], Class: c.ledger.ClassName(r.class)}, nil
		}
	}
	if w := c.vault.View(); v.Seq < w.Size() {
		return w.Predecessors(v.Seq + 1).Of(op)
	}
	return retain.Use{}, nil // it precedes the vault's first class
}
