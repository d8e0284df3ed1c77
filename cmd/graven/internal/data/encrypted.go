package data

// The ledger has the id and the size of an encrypted value's ciphertext. This file has what compares such a value with
// a plaintext.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
)

// plainID returns the SHA-256 of a value's plaintext.
func plainID(v target.Value, err error) (record.ID, error) {
	h := sha256.New()
	if err == nil {
		_, err = v.WriteTo(h)
	}
	return record.ID(h.Sum(nil)), err
}

// unreadable reports whether a value is intact, but erased or without its data key.
func unreadable(err error) bool {
	return errors.Is(err, graven.ErrErased) || errors.Is(err, graven.ErrNoKey)
}

// filingCheck tells an import whether a key's version has the class and the data subject that it was given. If not, the
// file is written again although its bytes are the same. What the caller may not read counts as a match.
type filingCheck struct {
	ctx    context.Context
	vault  target.Ledger
	wanted target.Filing

	last         *logRecord      // files that were imported together are in one record
	defaultClass string          // empty until it is read
	subjectKeys  map[string]bool // the names of the subject's data keys; nil until they are read
	hidden       bool            // the caller may not ask for them
}

func (c *filingCheck) matches(key string, seq uint64) bool {
	if c.last == nil || c.last.Seq != seq {
		r, err := readLogRecord(c.ctx, c.vault.View(), seq)
		if err != nil {
			return true
		}
		c.last = r
	}
	tx, err := c.last.transaction()
	if err != nil || tx == nil {
		return true
	}
	if class := c.wanted.Class; class != "" && class != tx.Class && (tx.Class != "" || !c.isDefault(class)) {
		return false
	}
	if c.wanted.DataSubject == "" {
		return true
	}
	ops, err := c.last.readOps()
	i := slices.IndexFunc(ops, func(op record.Op) bool {
		return op.Kind == record.OpPut && op.Space == record.SpaceUser && string(op.Key) == key
	})
	return err != nil || i < 0 || ops[i].Enc != "" && c.ofSubject(ops[i].Enc)
}

func (c *filingCheck) isDefault(class string) bool {
	if c.defaultClass == "" {
		c.defaultClass = defaultClass(c.ctx, c.vault)
	}
	return class == c.defaultClass
}

// ofSubject reports whether a data key is the subject's. A dry run of a shred lists those.
func (c *filingCheck) ofSubject(enc string) bool {
	if c.subjectKeys == nil {
		c.subjectKeys = map[string]bool{}
		r, err := c.vault.Retention().Shred(c.ctx, retention.ShredRequest{DataSubject: c.wanted.DataSubject, DryRun: true})
		if c.hidden = err != nil && !errors.Is(err, graven.ErrNotFound); err == nil {
			for _, k := range slices.Concat(r.Shredded, r.Blocked, r.Waiting) {
				if id, err := encryption.ParseKeyID(k.DataKey); err == nil {
					c.subjectKeys[id.Name()] = true
				}
			}
		}
	}
	return c.hidden || c.subjectKeys[enc]
}

// checkFiling refuses early what the rules of a class would refuse at the commit, and reports whether the class is
// encrypted. A caller that may not read the rules finds out then; any class that it names counts as encrypted.
func checkFiling(ctx context.Context, v target.Ledger, f target.Filing) (encrypted bool, err error) {
	o, err := v.Retention().Overview(ctx)
	if err != nil {
		return f != (target.Filing{}), ctx.Err()
	}
	if len(o.Classes) == 0 && f == (target.Filing{}) {
		return false, nil
	}
	var class retention.Class
	name := f.Class
	if name == "" {
		name = defaultClass(ctx, v)
	}
	if i := slices.IndexFunc(o.Classes, func(c retention.Class) bool { return c.Name == name }); i >= 0 {
		class = o.Classes[i]
	}
	switch {
	case class.Closed:
		return false, fmt.Errorf("%w: class %q is closed, and takes no more values", graven.ErrDenied, name)
	case name != "" && f.DataSubject != "" && !class.Encrypt:
		return false, cli.Usage("class %q is not encrypted, so its values cannot have a data subject; name a class that encrypts with --class", name)
	}
	return class.Encrypt || name == "" && f.DataSubject != "", nil
}

// defaultClass returns the class of a transaction that names none. It is empty if the caller may not read the log.
func defaultClass(ctx context.Context, v target.Ledger) string {
	if r, err := readLogRecord(ctx, v.View(), 0); err == nil {
		if rec, err := r.parse(); err == nil {
			if g, ok := rec.Body.(*record.Genesis); ok {
				return g.Class
			}
		}
	}
	return ""
}
