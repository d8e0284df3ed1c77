package retain

// A value that is older than its binding has no data subject. The binding still says whose it is, so the holds and
// extensions of that subject keep it. Removing the binding does not change that.

import (
	"bytes"
	"slices"
	"strings"

	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Owners are the data subjects of a value that was written without one.
type Owners struct {
	Pseudonyms []string
	// Unknown is set if it may have others, because the keyring or the value cannot be read here.
	Unknown bool
}

// KeepsSubjects reports whether some hold or extension names a data subject.
func (r *Reader) KeepsSubjects() bool {
	return len(r.holds.subjects) > 0 || r.used[UntilPrefix+string(retention.OfPseudonym)]
}

// OwnersOf returns those that later bindings, subject columns and subject fields give to a version. It finds none for
// a value that has a subject, and in a log without [Lookups].
func (r *Reader) OwnersOf(u Use) (o Owners, err error) {
	key, err := r.dataKey(u.Op.Enc)
	if err != nil || r.finder == nil || key.hasSubject() && !r.StandsIn(u.Op, key.Pseudonym) {
		return o, err
	}
	batch, noBatch := events.ParseBatch(u.Op.Key, u.Op.Type)
	switch _, isRow := TableOf(u.Op); {
	case isRow:
		err = r.addRowOwners(&o, u)
	case KindOf(u.Op) != KeyVersion:
	case noBatch == nil:
		err = r.addEventOwners(&o, u, batch)
	default:
		err = r.addKeyOwners(&o, u)
	}
	slices.Sort(o.Pseudonyms)
	o.Pseudonyms = slices.Compact(o.Pseudonyms)
	return o, err
}

func (k dataKey) hasSubject() bool { return k.Pseudonym != "" && k.Pseudonym != NoSubject }

// addKeyOwners takes the subject from the key's segment. If the writer names it, it is that of the first bound version.
func (r *Reader) addKeyOwners(o *Owners, u Use) error {
	for _, seq := range r.classes.bound.changesAfter(u.Op.Key, u.Seq) {
		switch b := r.classes.keyBinding(u.Op.Key, seq+1); {
		case b == nil || !b.NeedsSubject():
		case b.SubjectSegment != 0:
			r.addOwner(o, b.SubjectIn(u.Op.Key))
		default:
			if err := r.addNextOwner(o, record.SpaceUser, u.Op.Key, seq); err != nil {
				return err
			}
		}
	}
	return nil
}

// changesAfter returns the records after seq that bound or unbound a prefix of a key.
func (b bindings) changesAfter(key []byte, seq uint64) (records []uint64) {
	for _, p := range b.prefixes {
		for _, v := range p.history {
			if v.seq >= seq && bytes.HasPrefix(key, p.prefix) {
				records = append(records, v.seq)
			}
		}
	}
	return records
}

func (r *Reader) addOwner(o *Owners, subject string) {
	if (retention.Scope{Kind: retention.OfDataSubject, Value: subject}).Check() != nil {
		return
	}
	pseudonyms, err := r.finder.Pseudonyms(subject)
	o.Pseudonyms, o.Unknown = append(o.Pseudonyms, pseudonyms...), o.Unknown || err != nil
}

// addNextOwner adds the subject of a key's first value after a record.
func (r *Reader) addNextOwner(o *Owners, space byte, key []byte, seq uint64) error {
	next, err := r.finder.putAfter(space, key, seq)
	if err != nil || next.Op == nil {
		return err
	}
	filed, err := r.dataKey(next.Op.Enc)
	if filed.hasSubject() {
		o.Pseudonyms = append(o.Pseudonyms, filed.Pseudonym)
	}
	return err
}

// ownerRules returns the holds and extensions of a value's [Owners]. If those are unknown, all subjects count.
func (r *Reader) ownerRules(u Use) (rules []retention.Rule, err error) {
	if r.recorded || !r.KeepsSubjects() {
		return nil, nil
	}
	o, err := r.OwnersOf(u)
	if err == nil && o.Unknown {
		o.Pseudonyms, err = r.keptSubjects()
	}
	if err != nil {
		return nil, err
	}
	for _, pseudonym := range o.Pseudonyms {
		scope := retention.Scope{Kind: retention.OfPseudonym, Value: pseudonym}
		f, err := r.log.Fact(UntilPrefix + ScopeText(scope))
		if err == nil && f.Live {
			rules, err = r.appendExtension(rules, f, scope)
		}
		if err == nil {
			rules, err = r.appendHolds(rules, scope, &u)
		}
		if err != nil {
			return nil, err
		}
	}
	for i := 0; o.Unknown && i < len(rules); i++ {
		rules[i].Text += ", which may be the subject of this value; that cannot be checked while the keyring or the value is unreadable"
	}
	return rules, nil
}

// keptSubjects returns the pseudonyms that have a hold or an extension.
func (r *Reader) keptSubjects() ([]string, error) {
	const prefix = UntilPrefix + string(retention.OfPseudonym) + ":"
	r.finder.dependOnAll(record.SpaceSystem, []byte(prefix))
	all := slices.Clone(r.holds.subjects)
	for f, err := range r.log.Facts(prefix) {
		if err != nil {
			return nil, err
		}
		all = append(all, strings.TrimPrefix(f.Key, prefix))
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// ClearCopies is the warning of an erasure that has found versions without encryption.
var ClearCopies = notice.Copies.Of("backups, archives, mirrors and disk snapshots have the unencrypted versions in clear text, and no shred reaches those copies")

// ReadableRow is the data of a warning about a row that stays readable. SQL uses it to name the row's table and key.
type ReadableRow struct {
	Version RowVersion
	Why     string // ends a sentence that names the version
}

// RowVersion is the record that wrote a row, and the row's stored key.
type RowVersion struct {
	Seq uint64
	Key string
}
