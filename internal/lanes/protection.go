package lanes

// A device lacks home's data keys, so it stores clear text that no shred reaches. This file keeps values that home
// encrypts off a device, and deals with those that were written before the device knew.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/filing"
)

// homeRules are those of a device's copy of home, at one of its records.
type homeRules struct {
	filing.Rules
	seq uint64
}

func (l *Lane) homeRules(ctx context.Context) (filing.Rules, error) {
	seq := l.Mirror.View().Seq()
	if known := l.rules.Load(); known != nil && known.seq == seq {
		return known.Rules, nil
	}
	rules, err := filing.Read(ctx, disposal.RetentionOf(l.Mirror))
	if err == nil {
		l.rules.Store(&homeRules{rules, seq})
	}
	return rules, err
}

// CheckValue refuses a value that home would encrypt, or would refuse because of its class. Call it before the value is
// staged. key is empty for an appended value.
func (l *Lane) CheckValue(ctx context.Context, class string, key []byte) error {
	rules, err := l.homeRules(ctx)
	if err != nil {
		return err
	}
	b := rules.Binding(key)
	switch {
	case b.Encrypted:
		return errreason.HomeOnly.Errorf("%w: at home, %v; that class is encrypted, and a lane does not have home's data keys; make this write at home", base.ErrDenied, b.Binding)
	case b.Class != "" && class != "" && class != b.Class && class != record.DefaultGenesis().Class:
		return errreason.Binding.Errorf("%w: at home, %v, so the write cannot have class %q; name no class", base.ErrDenied, b.Binding, class)
	}
	if err := l.CheckClass(ctx, cmp.Or(b.Class, class)); err != nil || class != "" || len(key) == 0 || !rules.HasClasses() {
		return err
	}
	unnamed := &vault.Tx{}
	unnamed.Put(key, vault.Content{}, vault.PutOptions{})
	switch encrypted, err := l.Mirror.CheckFiling(unnamed); {
	case errors.Is(err, errreason.NeedsClass):
		return fmt.Errorf("at home: %w", err)
	case encrypted:
		return errreason.HomeOnly.Errorf("%w: at home, key %.200q is encrypted, and a lane does not have home's data keys; make this write at home", base.ErrDenied, key)
	}
	return nil
}

// checkFiling is [Lane.CheckValue] for a transaction. A reason is protected as the keys that it explains, also deleted ones.
func (l *Lane) checkFiling(ctx context.Context, tx *Tx) error {
	rules, err := l.homeRules(ctx)
	if err != nil {
		return err
	}
	isReason := func(op Op) bool { return op.Kind == record.OpAppend && record.IsAuthorshipType(op.Type) }
	explained, unbound := slices.ContainsFunc(tx.Ops, isReason), false
	for i, op := range tx.Ops {
		switch b := rules.Binding(op.Key); {
		case op.Kind == record.OpIf, isReason(op):
		case b.Class == "" && op.Kind != record.OpPut:
			unbound = true
		case op.Kind != record.OpDelete || explained && b.Encrypted:
			if err := l.CheckValue(ctx, tx.Class, op.Key); err != nil {
				return &base.OpError{Op: i, Err: err}
			}
		}
	}
	if unbound || tx.Class != "" {
		return l.CheckClass(ctx, tx.Class)
	}
	return nil
}

// Exposed counts the values that a lane has in clear text, although home binds them to an encrypted class.
func Exposed(lane *ledger.View, rules filing.Rules) (values int, err error) {
	if !rules.EncryptsUnder("") {
		return 0, nil
	}
	for seq := uint64(foundingSize); ; {
		if seq, err = nextToMerge(lane, seq); seq == 0 || err != nil {
			return values, err
		}
		ops, err := lane.Ops(seq)
		if err != nil && !errors.Is(err, base.ErrNotFound) { // it may be no transaction
			return values, err
		}
		secret := false
		for _, op := range ops {
			users := op.Kind == record.OpAppend && !op.IsAuthorship() || op.Kind.WritesKey() && op.Space == record.SpaceUser
			bound := users && rules.Binding(op.Key).Encrypted
			if secret = secret || bound; bound && op.HasValue() || secret && op.IsAuthorship() {
				values++
			}
		}
	}
}

// keeping is how home stores a value of a conflict. No binding covers its key there, so the merge names what the binding
// of its own key would give.
type keeping struct {
	class, subject string
	encrypted      bool
}

// keepings returns how each value of the lane's side is stored.
func (c *Conflict) keepings(rules filing.Rules) map[record.ID]keeping {
	all := map[record.ID]keeping{}
	var secret keeping // the first that is encrypted
	for _, d := range c.Ops {
		if opKinds[d.Op] == record.OpIf {
			continue
		}
		k := keeping{class: c.Class, encrypted: rules.Class(c.Class).Encrypt}
		switch b := rules.Binding(d.Key); {
		case d.IsAuthorship() && secret.encrypted:
			k = secret
		case b.Encrypted:
			if k = (keeping{b.Class, b.SubjectIn(d.Key), true}); k.subject == "" {
				k.subject = c.StandIn()
			}
		case b.Class != "" && !k.encrypted:
			k.class = b.Class
		}
		if !secret.encrypted {
			secret = k
		}
		if d.Lane != nil && !all[d.Lane.Value].encrypted {
			all[d.Lane.Value] = k
		}
	}
	return all
}

// StandIn returns the data subject of the conflict's encrypted values whose keys name none. It lets a shred erase them.
func (c *Conflict) StandIn() string { return string(keyFor("conflict/", c.Lane, c.LaneSeq)) }

// IsAuthorship reports whether the op appends the reason or the claimed actor of the lane's transaction.
func (d *Disputed) IsAuthorship() bool {
	return opKinds[d.Op] == record.OpAppend && d.Lane != nil && record.IsAuthorshipType(d.Lane.Type)
}

// classAtHome returns the class with which the lane's side is applied. Bindings replace the one that the device named if
// they cover all values, unless that would drop its encryption.
func (c *Conflict) classAtHome(rules filing.Rules) string {
	replaced := false
	for _, d := range c.Ops {
		if d.Lane == nil || d.IsAuthorship() {
			continue
		}
		b := rules.Binding(d.Key)
		if b.Class == "" || rules.Class(c.Class).Encrypt && !b.Encrypted {
			return c.Class
		}
		replaced = replaced || b.Class != c.Class
	}
	if replaced {
		return ""
	}
	return c.Class
}

// recordClass returns the class that the device has named, or else the unencrypted one to which all values are bound. The
// vault would not choose that itself, because the receipt is unbound, and disposal could then never free the values.
func (m *merger) recordClass(ctx context.Context, c *change) (class string, err error) {
	if c.class != "" {
		return c.class, nil
	}
	if m.rules == nil {
		rules, err := m.home.Rules(ctx)
		if err != nil {
			return "", err
		}
		m.rules = &rules
	}
	for _, op := range c.ops {
		if !op.HasValue() || op.IsAuthorship() {
			continue
		}
		b := m.rules.Binding(op.Key)
		if b.Class == "" || b.Encrypted || class != "" && class != b.Class {
			return "", nil
		}
		class = b.Class
	}
	return class, nil
}
