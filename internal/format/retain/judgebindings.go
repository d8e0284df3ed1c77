package retain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Weaker says how a class protects its values less than another one, or returns "". A class without rules protects nothing.
func (s Classes) Weaker(class, than string) string {
	if s.Encrypts(than) && !s.Encrypts(class) {
		return fmt.Sprintf("class %q stores values in clear text, but class %q encrypts them", class, than)
	}
	return s.KeepsLess(class, than)
}

// KeepsLess is [Classes.Weaker] for periods and modes alone.
func (s Classes) KeepsLess(class, than string) string {
	other := s.Get(than)
	if class == than || other == nil || other.Keep.IsZero() && !other.FromEvent {
		return ""
	}
	switch c := cmp.Or(s.Get(class), &retention.Class{}); {
	case !c.Keep.AtLeast(other.Keep):
		return fmt.Sprintf("the period of class %q is %s, but that of class %q is %s", class, c.Keep.Words(), than, other.Keep.Words())
	case other.FromEvent && !c.FromEvent && !c.Keep.Unlimited:
		return fmt.Sprintf("class %q does not wait for an event, but class %q does", class, than)
	case c.FromOwnDate && !other.FromOwnDate && !c.Keep.Unlimited:
		return fmt.Sprintf("class %q counts from a record's own date, but class %q does not", class, than)
	case other.Mode == retention.Compliance && c.Mode != retention.Compliance:
		return fmt.Sprintf("class %q is not in compliance mode, but class %q is", class, than)
	}
	return ""
}

// binding judges a new, replaced or removed binding.
func (j *factJudge) binding(c change) error {
	scope, err := parseScope(strings.TrimPrefix(c.key, BindPrefix))
	if err != nil {
		return c.malformed(err)
	}
	var b *retention.Binding
	if c.put {
		if b, err = j.newBinding(c, scope); err != nil {
			return err
		}
	}
	j.after.bound = j.after.bound.with(scope, b, j.log.Next())
	earlier, weaker := j.weakens(j.before.bound.ofScope(scope), j.after.bound.ofScope(scope))
	switch class := j.before.Get(earlier); {
	case weaker == "":
	case !j.puts(OverrideKey):
		return breach("later values of %v would be less protected, so this change requires an override with a reason: %s", scope, weaker).because(errreason.NeedsOverride)
	case class != nil && len(class.Officers) > 0 && !slices.Contains(class.Officers, j.tx.Actor):
		return breach("actor %q is not among the officers %q, who alone can override class %q", j.tx.Actor, class.Officers, earlier).because(errreason.ClassRule)
	}
	return nil
}

func (j *factJudge) newBinding(c change, scope retention.Scope) (*retention.Binding, error) {
	n, err := j.note(c)
	if err != nil {
		return nil, err
	}
	b := n.Binding
	if b == nil || b.Scope != scope {
		return nil, c.malformed("its value is not the binding of that scope")
	}
	if err := b.Check(); err != nil {
		return nil, c.malformed(err)
	}
	switch class := j.before.Get(b.Class); {
	case class == nil && b.Class != j.tx.DefaultClass:
		return nil, breach("class %q has no rules, so it cannot be bound", b.Class).because(errreason.ClassRule)
	case class != nil && class.Closed:
		return nil, errClosed(b.Class)
	case j.tx.New && scope.Kind == retention.OfTable && j.before.limitsClearText(b.Class):
		return nil, errClearRows(b.Class, scope.String())
	case b.NeedsSubject() && !j.before.Encrypts(b.Class):
		return nil, breach("class %q is not encrypted, so its values cannot have a data subject", b.Class).because(errreason.ClassRule)
	}
	return b, j.tracked(c, scope)
}

// weakens says how values get less protection from one binding than from an earlier one, and which class they had.
func (j *factJudge) weakens(earlier, b *retention.Binding) (class, how string) {
	switch class = j.tx.DefaultClass; {
	case earlier == nil && j.before.Get(class) != nil && j.before.Get(class).Mode == retention.Compliance:
		return class, j.before.KeepsLess(b.Class, class) // writers that name no class rely on its period
	case earlier == nil:
		return class, ""
	case b == nil:
		return earlier.Class, fmt.Sprintf("they would no longer get class %q", earlier.Class)
	case earlier.NeedsSubject() && !b.NeedsSubject():
		return earlier.Class, "they would no longer need a data subject"
	}
	return earlier.Class, j.before.Weaker(b.Class, earlier.Class)
}

func errClosed(class string) *Breach {
	return breach("class %q is closed, and takes no more values", class).because(errreason.ClassRule)
}

// Admits refuses a value under a binding if its class is closed, or the writer has named another one. The default class
// counts as none, because a record does not say whether it was named.
func (s Classes) Admits(b *retention.Binding, named, defaultClass string) error {
	if named != b.Class && named != defaultClass {
		return breach("%v, so the write cannot have class %q; name no class", b, named).because(errreason.Binding)
	}
	if class := s.Get(b.Class); class != nil && class.Closed {
		return breach("%v; that class is closed, and takes no more values", b).because(errreason.ClassRule)
	}
	return nil
}

// judgeBound checks a value against its binding. key is the zero value if it is in clear text.
func (s Classes) judgeBound(tx *Tx, op *record.Op, b *retention.Binding, key DataKey) error {
	if err := s.Admits(b, tx.Class, tx.DefaultClass); err != nil {
		return err
	}
	if op.Enc != "" && b.Scope.Kind == retention.OfPrefix && KindOf(op) == Row && s.bound.someTableTakes(key) {
		return nil // a large transaction writes rows before the definition that ties their number to a table
	}
	// The vault encrypts a user's value as its binding demands, unless the binding came while the value was queued.
	refuse := func(but string) error {
		if IsUsers(op) {
			return &Breach{Text: fmt.Sprintf("%v, but a value %s", b, but), Stale: true}
		}
		return breach("%v, but a row %s", b, but).because(errreason.Binding)
	}
	switch {
	case op.Enc == "" && s.Encrypts(b.Class):
		return refuse("is not encrypted")
	case op.Enc != "" && key.Class != b.Class:
		return refuse(fmt.Sprintf("is encrypted for class %q", key.Class))
	case b.NeedsSubject() && key.Pseudonym == NoSubject && (b.SubjectSegment != 0 || !IsShared(op)): // its events have theirs
		return refuse("has no data subject")
	case b.SubjectSegment == 0 || !IsUsers(op) || op.Kind == record.OpAppend:
		return nil
	}
	subject := b.SubjectIn(op.Key)
	if subject == "" {
		return refuse("has a key without that segment")
	}
	if tx.Pseudonym == nil {
		return nil
	}
	pseudonym, err := tx.Pseudonym(subject)
	if err == nil && pseudonym != key.Pseudonym {
		return refuse("has another data subject")
	}
	return err
}
