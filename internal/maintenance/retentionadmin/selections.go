package retentionadmin

// A rule that covers less than its author meant would be found out only when the data is gone, so it is refused.

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/keyprefix"
	"graven/internal/format/retain"
	"graven/record/retention"
)

func (a *Admin) checkBoundPrefix(b retention.Binding) error {
	facts, err := a.vault.View().Retention()
	if err != nil || b.Scope.Kind != retention.OfPrefix {
		return cmp.Or(err, a.checkTableName(b.Scope))
	}
	return vault.RefusedRule(keyprefix.CheckRule(b.Scope.Value, a.vault.FirstKey, func(other string) bool {
		bound := facts.KeyBinding([]byte(other))
		return bound != nil && bound.Class == b.Class
	}))
}

// checkTableName refuses a name that looks like a pattern or a list, unless a table has had it.
func (a *Admin) checkTableName(s retention.Scope) error {
	if s, _ = s.Dates(); s.Kind != retention.OfTable || !strings.ContainsAny(s.Value, "*?%,") && strings.TrimSpace(s.Value) == s.Value {
		return nil
	}
	if numbers, _, err := numbersOf(a.vault.View(), s.Value); err != nil || len(numbers) > 0 {
		return err
	}
	return fmt.Errorf("%w: there is no table %.80q, and a rule takes no wildcards and no list; name each table by itself", base.ErrInvalid, s.Value)
}

// checkKept refuses the scope of a hold or an extension if it is a mistake, or selects nothing and is not meant for later values.
func (a *Admin) checkKept(ctx context.Context, s retention.Scope, by retention.Change) error {
	empty, err := retain.CheckKept(s, a.vault.FirstKey, by.Future)
	if err = cmp.Or(err, a.checkTableName(s)); err != nil || by.Future {
		return vault.RefusedRule(err)
	}
	switch s, _ = s.Dates(); s.Kind {
	case retention.OfTable:
		var numbers []int64
		numbers, _, err = numbersOf(a.vault.View(), s.Value)
		empty = len(numbers) == 0
	case retention.OfDataSubject:
		var has bool
		has, err = a.HasSubject(ctx, s.Value)
		empty = !has
	case retention.OfPseudonym:
		var listing retain.Fact
		prefix := retain.SubjectPrefix + s.Value + "/"
		listing, err = a.vault.View().Facts().FirstFact(prefix, prefix)
		empty = listing.Seq == 0
	}
	if err != nil || !empty {
		return err
	}
	return retain.NothingSelected(s, base.ErrNotFound)
}
