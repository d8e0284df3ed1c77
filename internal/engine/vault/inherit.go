package vault

// A writer that names no class or no data subject does not ask for less protection. The value gets what the key's
// previous version had, or the write is refused. Verifiers do not know these rules, and accept what they lead to.

import (
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// isKeyValue reports whether an op stores a version of a user's key, or the S3 metadata of one.
func isKeyValue(op *record.Op) bool {
	return op.Kind == record.OpPut && retain.KindOf(op) == retain.KeyVersion || op.IsObjectMeta()
}

func errNeedsClass(key []byte, format string, args ...any) error {
	return errreason.NeedsClass.Errorf("%w: key %.200s %s", base.ErrDenied, base.KeyText(key), fmt.Sprintf(format, args...))
}

// fileKey returns the filing of a key's next version. named says whether the writer has named the class that f has.
func (v *Vault) fileKey(classes retain.Classes, before *ledger.Predecessors, key []byte, f filing, named bool) (_ filing, err error) {
	exact, meant := classes.KeyBinding(key), classes.MeantBinding(key)
	if exact != nil && exact.Class != meant.Class {
		return f, errreason.Binding.Errorf("%w: %v, but key %+.200q has that prefix in another Unicode spelling, which is bound to class %q; spell it as %+q",
			base.ErrDenied, meant, key, exact.Class, meant.Scope.Value)
	}
	if meant != nil {
		if f, err = v.bound(classes, meant, key, f); err != nil {
			return f, err
		}
		f.implied = exact == nil
	}
	if named || f.bound && classes.Encrypts(f.class) {
		f.decided = classDecided
	}
	if f.subject != "" {
		f.decided |= subjectDecided
	}
	if f, err = inherit(classes, before, key, f, named); err != nil || named {
		return f, err
	}
	if b := classes.NearMiss(key); b != nil {
		if loss := classes.LossAgainst(b, f.class, f.subject != "" || f.pseudonym != ""); loss != "" {
			return f, errNeedsClass(key, "would be stored %s, because it narrowly misses the encrypted binding of %.80q; correct the key, or name class %q", loss, b.Scope.Value, f.class)
		}
	}
	return f, nil
}

// inherit fills in from a key's previous version what neither the writer nor a binding has decided.
func inherit(classes retain.Classes, before *ledger.Predecessors, key []byte, f filing, named bool) (filing, error) {
	switch encrypts := classes.Encrypts(f.class); {
	case classes.IsZero(), named && !encrypts, (named || f.bound) && f.subject != "", f.bound && !classes.HasEncrypted():
		return f, nil
	}
	f.open = true
	was, err := before.Filing(classes, &record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: key})
	if err != nil {
		return f, fmt.Errorf("the protection of the previous version of key %.200s cannot be read; name the class and the data subject: %w", base.KeyText(key), err)
	}
	switch wasEncrypted, encrypts := was.Pseudonym != "", classes.Encrypts(f.class); {
	case named || was.Class == f.class:
	case f.bound && wasEncrypted && !encrypts:
		return f, errNeedsClass(key, "is encrypted, but its binding would store the next version in clear text; if that is intended, name class %q", f.class)
	case f.bound, !wasEncrypted && !classes.Inherits(f.class, was.Class):
	case classes.Get(was.Class).Closed:
		return f, errNeedsClass(key, "is in class %q, which is closed; name the class for its next version", was.Class)
	case encrypts && !wasEncrypted:
		return f, errNeedsClass(key, "is in class %q, whose period the default class lacks, but which does not encrypt it; name one of them", was.Class)
	default:
		f.class, f.bound, f.implied = was.Class, true, true
	}
	if f.subject == "" && f.pseudonym == "" && classes.Encrypts(f.class) && was.Pseudonym != "" && was.Pseudonym != retain.NoSubject {
		f.pseudonym, f.bound = was.Pseudonym, true
	}
	return f, nil
}

// impliedClass returns the class that a record must have for its implied filings, or "". A verifier takes a value's class
// from its record, unless the value is encrypted and the vault has had a binding.
func impliedClass(classes retain.Classes, tx *Tx, list []filing, recorded string) (string, error) {
	i := slices.IndexFunc(list, func(f filing) bool {
		return f.implied && f.class != recorded && (!classes.Encrypts(f.class) || !classes.EverBound())
	})
	if i < 0 {
		return "", nil
	}
	class, key := list[i].class, tx.ops[i].Key
	if tx.FixedClass {
		return "", &base.OpError{Op: i, Err: errNeedsClass(key, "belongs to class %q, and a signed or verified write must name that class, or the one that it asks for", class)}
	}
	standalone := []retain.Kind{retain.KeyVersion, retain.Appended, retain.Row}
	if classes.Encrypts(class) {
		standalone = append(standalone, retain.LaneOrigin) // a device reads it without the keyring
	}
	for other, f := range list {
		if op := &tx.ops[other]; f.class != class && op.HasValue() && slices.Contains(standalone, retain.KindOf(op)) {
			return "", &base.OpError{Op: i, Err: errNeedsClass(key, "belongs to class %q, but op %d does not; write them separately, or name a class for both", class, other)}
		}
	}
	for other := range list {
		if f := &list[other]; f.class != class && retain.IsUsers(&tx.ops[other]) { // a companion
			*f = list[i]
		}
	}
	return class, nil
}

// Follower is a replica that can wait for the leader. The log that a cluster shares may implement it.
type Follower interface {
	// Barrier returns when the vault's view has every write that was acknowledged before the call.
	Barrier(ctx context.Context) error
}

// currentFilings is [Vault.filings] for a commit. A replica that lags must not overlook the previous version of a key.
func (v *Vault) currentFilings(ctx context.Context, classes retain.Classes, tx *Tx) ([]filing, error) {
	list, err := v.filings(classes, tx)
	if err != nil || v.replica.leads() || !slices.ContainsFunc(list, func(f filing) bool { return f.open }) {
		return list, err
	}
	if err := v.catchUpWithLeader(ctx); err != nil {
		return list, err
	}
	return v.filings(classes, tx)
}

func (v *Vault) catchUpWithLeader(ctx context.Context) error {
	if v.replica.leads() {
		return nil
	}
	if follower, is := v.replica.shared.Shared.(Follower); is {
		return follower.Barrier(ctx)
	}
	return nil
}

// filingOfKey returns the filing of a key's next version, or of an appended value if key is empty, for a writer that
// names no class. If the commit would refuse the value, it is what was asked for.
func (v *Vault) filingOfKey(classes retain.Classes, key []byte, subject string) filing {
	tx := &Tx{DataSubject: subject}
	if len(key) == 0 {
		tx.Append(Content{}, "")
	} else {
		tx.Put(key, Content{}, PutOptions{})
	}
	list, _ := v.filings(classes, tx) // the commit reports it
	return list[0]
}
