package retain

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// Kind says what a stored value is.
type Kind int

// The kinds of values.
const (
	Unknown    Kind = iota // in a key space that this release does not define
	KeyVersion             // a version of a user's key, which may be an S3 object
	Appended               // a value without a key
	Row                    // a version of a row, or an entry of an index
	Structure              // needed to read others: the system space, definitions of tables, deletes and later tags of S3 versions

	// Companions belong to versions of keys in the same transaction, and are kept for as long as those.

	ObjectMeta // the headers and tags of an S3 object
	Custody    // the proof of where a fetched value came from
	LaneOrigin // a lane's signed record, or the resolution that took its side
	Reason     // why or for whom the transaction was written; it also belongs to rows and appended values
)

// IsCompanion reports whether values of this kind describe others.
func (k Kind) IsCompanion() bool { return k >= ObjectMeta }

// The keys under which home keeps the origin of a lane's writes (docs/format.md §35.2).
const (
	LanePrefix      = ".graven-lanes/"
	LaneReceipts    = LanePrefix + "merged/"
	LaneResolutions = LanePrefix + "resolved/"
)

// KindOf returns the kind of an op's value.
func KindOf(op *record.Op) Kind {
	under := func(prefix string) bool { return bytes.HasPrefix(op.Key, []byte(prefix)) }
	switch {
	case op.Kind == record.OpAppend && strings.HasPrefix(op.Type, custody.RecordTypePrefix):
		return Custody
	case op.IsAuthorship():
		return Reason
	case op.Kind == record.OpAppend:
		return Appended
	case op.Space == record.SpaceUser && (under(LaneReceipts) || under(LaneResolutions)):
		return LaneOrigin
	case op.Space == record.SpaceUser:
		return KeyVersion
	case op.IsObjectMeta():
		return ObjectMeta
	case op.Space == record.SpaceSystem, op.Space == record.SpaceHidden, op.Space == record.SpaceTags, op.Space == record.SpaceSQL && under("/"):
		return Structure
	case op.Space == record.SpaceSQL:
		return Row
	}
	return Unknown
}

// Protection is what a stored value is, and what keeps it.
type Protection struct {
	Kind Kind
	// Class is that of the value's data key. For a value in clear text it is that of its binding, or else of its transaction.
	Class string
	// DataKey is zero for a value in clear text. Pseudonym is empty unless the value has a data subject.
	DataKey   encryption.KeyID
	Pseudonym string
	// Shredded is set if the data key is destroyed. There are no rules then.
	Shredded bool
	// Rules are the periods, locks and holds that cover the value, including those that have ended.
	Rules []retention.Rule
}

// Protection is the one answer for shredding, disposal, the locks of an archive and reports.
func (r *Reader) Protection(u Use) (Protection, error) {
	key, err := r.dataKey(u.Op.Enc)
	p := Protection{Kind: KindOf(u.Op), Class: r.classes.classOf(u, key.DataKey), DataKey: key.ID, Shredded: key.shredded}
	if key.Pseudonym != NoSubject {
		p.Pseudonym = key.Pseudonym
	}
	if err != nil || p.Shredded {
		return p, err
	}
	if rules, isShared, err := r.sharedRules(u); isShared || err != nil {
		p.Rules = rules
		return p, err
	}
	selected, err := r.selectedAs(&u, p.Kind)
	if err != nil {
		return p, err
	}
	resolved, err := r.resolutionRules(u.Op, p.Kind)
	if err != nil {
		return p, err
	}
	inherited, err := r.inheritedRules(u)
	if err != nil {
		return p, err
	}
	for _, u.Op = range selected {
		if p.Kind != ObjectMeta { // metadata is filed as its object is
			if key, err = r.dataKey(u.Op.Enc); err != nil {
				return p, err
			}
		}
		rules, err := r.rules(Use{Seq: u.Seq, Time: u.Time, Op: u.Op, Class: r.classes.classOf(u, key.DataKey), Pseudonym: key.Pseudonym})
		if err != nil {
			return p, err
		}
		if len(rules) > len(p.Rules) || !slices.Equal(rules, p.Rules[len(p.Rules)-len(rules):]) { // most neighbours have the same
			p.Rules = append(p.Rules, rules...)
		}
	}
	if p.Rules = append(p.Rules, resolved...); len(selected) > 1 || len(resolved) > 0 {
		slices.SortFunc(p.Rules, func(a, b retention.Rule) int {
			return cmp.Or(cmp.Compare(a.Seq, b.Seq), strings.Compare(a.Text, b.Text))
		})
		p.Rules = slices.Compact(p.Rules)
	}
	p.Rules = inherit(p.Rules, inherited)
	return p, nil
}

// classOf returns the class of a value whose Class is that of its transaction. key is zero for one in clear text.
func (s Classes) classOf(u Use, key DataKey) string {
	if key.Class != "" {
		return key.Class
	}
	if b := s.bindingAt(u.Op, u.Seq); b != nil {
		return b.Class
	}
	return u.Class
}

// FilingOf is the class, data key and pseudonym of [Reader.Protection], for a caller that needs no rules. For a value in
// clear text, only the class is set.
func (s Classes) FilingOf(log Log, u Use) (key DataKey, err error) {
	if id, unknown := encryption.ParseName(u.Op.Enc); unknown == nil {
		key, _, err = MarkerOf(log, id)
	}
	key.Class = s.classOf(u, key)
	return key, err
}

// Users is a [Log] that can look up the keys of users, as that of a vault can.
type Users interface {
	// UserValue returns the present value of a key. Its Op is nil if there is none.
	UserValue(key string) (Use, error)
}

// resolutionRules returns, for the receipt of a lane's conflict, what keeps the later record that resolved it.
func (r *Reader) resolutionRules(op *record.Op, kind Kind) ([]retention.Rule, error) {
	users, can := r.log.(Users)
	name, isReceipt := bytes.CutPrefix(op.Key, []byte(LaneReceipts))
	if kind != LaneOrigin || !isReceipt || !can || r.recorded {
		return nil, nil
	}
	resolution, err := users.UserValue(LaneResolutions + string(name))
	if err != nil || resolution.Op == nil {
		return nil, err
	}
	p, err := r.Protection(resolution)
	return p.Rules, err
}

// maxDataKeys bounds the markers that a [Reader] remembers.
const maxDataKeys = 1 << 16

// dataKey is what the marker of a data key says.
type dataKey struct {
	DataKey
	shredded bool
}

// dataKey looks up the key that an op names. It returns the zero value for a value in clear text.
func (r *Reader) dataKey(name string) (dataKey, error) {
	if key, known := r.keys[name]; known || name == "" {
		return key, nil
	}
	id, err := encryption.ParseName(name)
	if err != nil {
		return dataKey{}, nil // it is no data key of this rule
	}
	if len(r.keys) >= maxDataKeys {
		clear(r.keys)
	}
	b, marker, err := MarkerOf(r.log, id)
	if err == nil {
		r.keys[name] = dataKey{b, marker.Seq != 0 && !marker.Live}
	}
	return r.keys[name], err
}

// selectedAs returns the ops by whose keys and versions the rules select a value.
func (r *Reader) selectedAs(u *Use, kind Kind) ([]*record.Op, error) {
	own := []*record.Op{u.Op}
	alike := !r.perKey && !r.classes.EverBound() && kind != Reason // a companion then has the rules of its record anyway
	if alike || !kind.IsCompanion() || r.recorded && kind != ObjectMeta {
		return own, nil
	}
	object, err := r.objectOf(u)
	if err != nil {
		return nil, err
	}
	switch kind {
	case LaneOrigin:
		return r.written.all, nil // the receipt is one of them
	case Reason:
		return slices.Concat(r.written.all, r.written.others), nil // and so is the reason
	case Custody:
		if op := r.written.puts[u.Op.Type]; op != nil {
			return append(own, op), nil
		}
	case ObjectMeta:
		if object != nil {
			return []*record.Op{object}, nil
		}
	}
	return own, nil
}

// objectOf reads the record of a value, and returns its put of the user's key with the value's name, or nil.
func (r *Reader) objectOf(u *Use) (*record.Op, error) {
	if r.written.seq != u.Seq {
		ops, err := r.log.Ops(u.Seq)
		if err != nil {
			return nil, err
		}
		r.written = writtenBy(u.Seq, ops)
	}
	return r.written.puts[custody.RecordType(u.Op.Key)], nil
}

// written is the versions of users' keys that one transaction has written.
type written struct {
	seq    uint64
	all    []*record.Op          // deletes included, because they have an origin too
	others []*record.Op          // rows and appended values
	puts   map[string]*record.Op // by the media type with which a custody record names their key
}

func writtenBy(seq uint64, ops []record.Op) written {
	w := written{seq: seq, puts: map[string]*record.Op{}}
	for i := range ops {
		if op := &ops[i]; op.Kind.WritesKey() && op.Space == record.SpaceUser {
			if w.all = append(w.all, op); op.Kind == record.OpPut {
				w.puts[custody.RecordType(op.Key)] = op
			}
		} else if _, isRow := TableOf(op); op.Kind == record.OpAppend || isRow && op.Kind.WritesKey() {
			w.others = append(w.others, op)
		}
	}
	return w
}
