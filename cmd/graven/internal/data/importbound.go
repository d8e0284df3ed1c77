package data

// This file plans an import for the vault's bindings.

import (
	"errors"
	"fmt"
	"sync"

	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// plan refuses flags that no file could be stored with, and fills in the options that depend on classes.
func (t *treeVault) plan(o *filetree.ImportOptions) error {
	refusal := askFiling(t.v, "", []byte(o.Prefix), t.filing)
	// A subject without a class may suit the files under a longer prefix.
	onlyBound := errors.Is(refusal, base.ErrInvalid) && t.filing.Class == "" && t.rules.EncryptsUnder(o.Prefix)
	if refusal != nil && !onlyBound {
		return refusal
	}
	o.Filed = target.FilingCheck(t.ctx, t.v, t.filing, t.rules, t.WriteOnce)
	o.ClassOf = func(key []byte) string { return t.rules.Binding(key).Class }
	predicted := sync.OnceValue(func() outlook { return outlookOf(t.v, t.rules, t.filing) })
	o.RulesOf = func(key []byte) retention.Class { return t.rules.Class(predicted().of(key).class) }
	o.NoMetadata = func(key []byte) string {
		switch b := t.rules.Binding(key); {
		case b.SubjectSegment != 0 && b.SubjectIn(key) == "":
			return fmt.Sprintf("%v, and the folder is above that segment", b.Binding)
		case onlyBound && !b.Encrypted:
			return "the folder is not bound to an encrypted class, which --data-subject requires"
		}
		return ""
	}
	return nil
}

// filingOf names the class of a key that is bound to one in clear text. A server gives a record only the class that its
// client names, and disposal frees such values only in a record of their own class.
func (t treeVault) filingOf(key []byte) target.Filing {
	f := t.filing
	if b := t.rules.Binding(key); f.Class == "" && !b.Encrypted {
		f.Class = b.Class
	}
	return f
}
