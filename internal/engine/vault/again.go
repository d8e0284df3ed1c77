package vault

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
)

// StageAgain returns the value of an earlier version for the key's next one, and the class that its transaction must
// name: that of the key's binding, or else the version's. The value keeps its data subject.
func (v *Vault) StageAgain(ctx context.Context, e ledger.Entry) (c Content, class string, err error) {
	w := v.View()
	value, err := w.Value(e)
	if err != nil {
		return c, "", err
	}
	u, err := w.UseOf(e)
	if err != nil {
		return c, "", err
	}
	facts, err := w.Retention()
	if err != nil {
		return c, "", err
	}
	was, err := facts.FilingOf(w.Facts(), u)
	if err != nil {
		return c, "", err
	}
	class = was.Class
	if b := facts.MeantBinding(e.Key); b != nil {
		class = b.Class
	}
	encrypts := facts.Encrypts(class)
	if u.Op.Enc != "" && !encrypts {
		return c, "", fmt.Errorf("%w: the version is encrypted, but class %q is not", base.ErrDenied, class)
	}
	var stored bool
	if !encrypts {
		c, stored, err = v.storedIn(class, e)
	}
	if !stored && err == nil {
		c, err = v.stageAny(ctx, io.NewSectionReader(value, 0, int64(value.Size())), class, e.Key, true)
	}
	if encrypts && err == nil {
		c = c.Encrypted(class, "")
		c.secret.pseudonym = cmp.Or(was.Pseudonym, retain.NoSubject)
		if u.Op.Enc != "" {
			c.secret.source = &was
		}
	}
	return c, class, err
}
