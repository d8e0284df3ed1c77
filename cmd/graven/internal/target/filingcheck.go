package target

import (
	"context"
	"errors"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/filing"
)

// FilingCheck returns a function that reports whether the version of a key that record seq wrote has the wanted class and
// data subject, or those of its binding. If not, an import or a fetch writes the same bytes again. What the caller may not
// read counts as a match. The function is for one goroutine at a time.
func FilingCheck(ctx context.Context, v Ledger, wanted Filing, rules filing.Rules, writeOnce func(key []byte) bool) func(key string, seq uint64) bool {
	return (&filingCheck{ctx: ctx, vault: v, wanted: wanted, rules: rules, writeOnce: writeOnce}).matches
}

type filingCheck struct {
	ctx       context.Context
	vault     Ledger
	wanted    Filing
	rules     filing.Rules
	writeOnce func(key []byte) bool

	last         *record.Tx // keys that were written together are in one record
	lastSeq      uint64
	defaultClass string          // empty until it is read
	subjectKeys  map[string]bool // the names of the subject's data keys; nil until they are read
	hidden       bool            // the caller may not ask for them
}

func (c *filingCheck) matches(key string, seq uint64) bool {
	class := c.wanted.Class
	if b := c.rules.Binding([]byte(key)); b.Class != "" && (class == "" || class == b.Class || c.isDefault(class)) {
		if class = ""; !c.fits(b, []byte(key), seq) {
			return !c.wanted.Named() && c.writeOnce([]byte(key)) // a later binding does not make such a file an error
		}
	}
	if class == "" && c.wanted.DataSubject == "" {
		return true
	}
	if c.last == nil || c.lastSeq != seq {
		c.last, c.lastSeq = bodyOf[record.Tx](c.vault, seq), seq
	}
	tx := c.last
	if tx == nil {
		return true
	}
	if class != "" && class != tx.Class && (tx.Class != "" || !c.isDefault(class)) {
		return false
	}
	if c.wanted.DataSubject == "" {
		return true
	}
	if len(tx.Ops) == 0 {
		tx.Ops, _ = c.vault.View().Ops(seq) // of a wide transaction; without them, the key is not found
	}
	ops := tx.Ops
	i := slices.IndexFunc(ops, func(op record.Op) bool {
		return op.Kind == record.OpPut && op.Space == record.SpaceUser && string(op.Key) == key
	})
	return i < 0 || ops[i].Enc != "" && c.ofSubject(ops[i].Enc)
}

// fits reports whether a version has what its binding gives. Its record does not tell, and it may be older than the binding.
func (c *filingCheck) fits(b ledger.Bound, key []byte, seq uint64) bool {
	versions, _ := c.vault.Retention().ShowPage(c.ctx, key, seq+1, 1)
	return !slices.ContainsFunc(versions, func(v retention.Version) bool {
		return v.Seq == seq && (v.Class != b.Class || b.Encrypted && v.DataKey == "" || b.NeedsSubject() && v.Pseudonym == "")
	})
}

func (c *filingCheck) isDefault(class string) bool {
	if c.defaultClass == "" {
		c.defaultClass = DefaultClass(c.vault)
	}
	return class == c.defaultClass
}

// ofSubject reports whether a data key is the subject's. A dry run of a shred lists those.
func (c *filingCheck) ofSubject(enc string) bool {
	if c.subjectKeys == nil {
		c.subjectKeys = map[string]bool{}
		r, err := c.vault.Retention().Shred(c.ctx, retention.ShredRequest{DataSubject: c.wanted.DataSubject, DryRun: true})
		if c.hidden = err != nil && !errors.Is(err, base.ErrNotFound); err == nil {
			for _, k := range slices.Concat(r.Shredded, r.Blocked, r.Waiting) {
				if id, err := encryption.ParseKeyID(k.DataKey); err == nil {
					c.subjectKeys[id.Name()] = true
				}
			}
		}
	}
	return c.hidden || c.subjectKeys[enc]
}

// bodyOf returns that of a record, or nil if it is of another kind or cannot be read.
func bodyOf[T any](v Ledger, seq uint64) *T {
	line, err := v.View().Record(seq)
	if err != nil {
		return nil
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil
	}
	body, _ := any(rec.Body).(*T)
	return body
}

// DefaultClass returns the class of a transaction that names none. It is empty if the caller may not read the log.
func DefaultClass(v Ledger) string {
	if g := bodyOf[record.Genesis](v, 0); g != nil {
		return g.Class
	}
	return ""
}
