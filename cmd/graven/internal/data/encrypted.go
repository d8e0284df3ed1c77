package data

// The ledger has the id and the size of an encrypted value's ciphertext. This file has what compares such a value with
// a plaintext.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"graven"
	"graven/client"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/filing"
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

// unreadable reports whether a value is intact, but erased, said to be erased, or without its data key.
func unreadable(err error) bool {
	keyless := errors.Is(err, graven.ErrNoKey) && !errors.Is(err, graven.ErrDamaged)
	return errors.Is(err, graven.ErrErased) || keyless || unproven(err)
}

// unproven reports whether a server calls a value erased, and that is neither verified nor trusted.
func unproven(err error) bool {
	return errors.Is(err, client.ErrUnproven) && !errors.Is(err, graven.ErrErased)
}

// unprovenErasures is the final error of a command that has named n such values and continued.
func unprovenErasures(n int) error {
	return target.Answered(fmt.Errorf("left out %s that the server calls erased; %w", cli.CountOf(n, "value"), client.ErrUnproven))
}

// filingCheck tells an import whether a key's version has the class and the data subject that it was given, or
// that its binding gives. If not, the file is written again although its bytes are the same. What the caller may not
// read counts as a match.
type filingCheck struct {
	ctx       context.Context
	vault     target.Ledger
	wanted    target.Filing
	rules     filing.Rules
	writeOnce func(key []byte) bool

	last         *logRecord      // files that were imported together are in one record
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
	if class != "" && class != tx.Class && (tx.Class != "" || !c.isDefault(class)) {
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

// fits reports whether a version has what its binding gives. Its record does not tell, and it may be older than the binding.
func (c *filingCheck) fits(b graven.Bound, key []byte, seq uint64) bool {
	versions, _ := c.vault.Retention().Show(c.ctx, key)
	return !slices.ContainsFunc(versions, func(v retention.Version) bool {
		return v.Seq == seq && (v.Class != b.Class || b.Encrypted && v.DataKey == "" || b.NeedsSubject() && v.Pseudonym == "")
	})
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

// askFiling asks the vault whether it takes a class and a data subject, before a value for key is staged. An empty key
// stands for any. What is wrong with the key itself is left to the commit.
func askFiling(v target.Ledger, id string, key []byte, f target.Filing) error {
	f.Reason = ""
	tx, err := v.Begin(id, f)
	if err != nil || !f.Named() {
		return err
	}
	if len(key) == 0 {
		key = []byte("-")
	}
	tx.Put(key, nil, graven.PutOptions{})
	_, _, err = v.Admits(tx)
	if errors.Is(err, graven.ErrDenied) && (id != "" || opNumber.MatchString(err.Error())) { // a retry gets its first receipt
		return nil
	}
	return err
}

// findEncryption finds out whether the outputs will be encrypted. For a caller that may not read the rules, any class that
// it names is. If it names none, they are unless the vault refuses a data subject for them.
func (c *capture) findEncryption(ctx context.Context, v target.Ledger) {
	rules, err := target.Rules(ctx, v)
	for _, name := range c.outputs() {
		key := []byte(c.key + "/" + name)
		if c.bound = c.bound || rules.Binding(key).Encrypted; err != nil && c.filing.Class == "" && !c.bound {
			c.bound = !errors.Is(askFiling(v, "", key, target.Filing{DataSubject: cmp.Or(c.filing.DataSubject, "-")}), graven.ErrInvalid)
		}
	}
	class := c.filing.Class
	if class == "" && rules.HasClasses() {
		class = defaultClass(ctx, v)
	}
	c.encrypted = c.bound || err != nil && c.filing.Named() || rules.Class(class).Encrypt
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
