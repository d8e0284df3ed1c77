package data

// The ledger has the id and the size of an encrypted value's ciphertext. This file has what compares such a value with
// a plaintext.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/filing"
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
	keyless := errors.Is(err, retention.ErrNoKey) && !errors.Is(err, base.ErrDamaged)
	return errors.Is(err, retention.ErrErased) || keyless || unproven(err)
}

// unproven reports whether a server calls a value erased, and that is neither verified nor trusted.
func unproven(err error) bool {
	return errors.Is(err, client.ErrUnproven) && !errors.Is(err, retention.ErrErased)
}

// unprovenErasures is the final error of a command that has named n such values and continued.
func unprovenErasures(n int) error {
	return target.Answered(fmt.Errorf("left out %s that the server calls erased; %w", cli.CountOf(n, "value"), client.ErrUnproven))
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
	tx.Put(key, nil, vault.PutOptions{})
	_, _, err = v.Admits(tx)
	if errors.Is(err, base.ErrDenied) && (id != "" || isAboutOneOp(err)) { // a retry gets its first receipt
		return nil
	}
	return err
}

// findEncryption finds out whether the outputs will be encrypted. For a caller that may not read the rules, any class that
// it names is. If it names none, they are unless the vault refuses a data subject for them.
func (c *capture) findEncryption(ctx context.Context, v target.Ledger) {
	rules, err := filing.Read(ctx, v.Retention())
	for _, name := range c.outputs() {
		key := []byte(c.key + "/" + name)
		if c.bound = c.bound || rules.Binding(key).Encrypted; err != nil && c.filing.Class == "" && !c.bound {
			c.bound = !errors.Is(askFiling(v, "", key, target.Filing{DataSubject: cmp.Or(c.filing.DataSubject, "-")}), base.ErrInvalid)
		}
	}
	class := c.filing.Class
	if class == "" && rules.HasClasses() {
		class = target.DefaultClass(v)
	}
	c.encrypted = c.bound || err != nil && c.filing.Named() || rules.Class(class).Encrypt
}
