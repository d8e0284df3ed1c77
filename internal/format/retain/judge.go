package retain

import (
	"fmt"
	"strings"
	"time"

	"graven/internal/format/ending"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// Breach is the error for a transaction that the rule forbids.
type Breach struct {
	Text string
	// Rules are the periods and holds that forbid a destruction. The error then matches [retention.ErrRetained].
	Rules []retention.Rule
	// Stale is set if the transaction was right for an earlier state of the vault, and should be encrypted again.
	Stale bool

	reason   errreason.Reason
	commands []notice.Command
}

func (b *Breach) Error() string { return b.Text }

// Suggested implements [notice.Suggester].
func (b *Breach) Suggested() []notice.Command { return b.commands }

// Is implements [errors.Is].
func (b *Breach) Is(target error) bool {
	if target == retention.ErrRetained {
		return len(b.Rules) > 0
	}
	return target == b.reason
}

func (b *Breach) because(reason errreason.Reason) *Breach {
	b.reason = reason
	return b
}

func breach(format string, args ...any) *Breach {
	return &Breach{Text: fmt.Sprintf(format, args...), commands: notice.Commands(args...)}
}

// Retained returns the error for something that rules forbid to destroy.
func Retained(what string, rules []retention.Rule) *Breach {
	const most = 5
	var texts []string
	for _, r := range rules[:min(most, len(rules))] {
		texts = append(texts, r.Text)
	}
	if len(rules) > most {
		texts = append(texts, fmt.Sprintf("and %d more rules apply", len(rules)-most))
	}
	return &Breach{Text: what + " must be kept: " + strings.Join(texts, "; "), Rules: rules}
}

// Tx is the transaction that follows a log.
type Tx struct {
	Actor string
	// Class is the name of its class, and DefaultClass that of the vault's default.
	Class, DefaultClass string
	Ops                 []record.Op
	Wide                bool
	// Time is the record's time. A writer passes an earlier one if it trusts its clock less.
	Time time.Time
	// Dated is the record's time if Time is an earlier one. Approvals expire by it.
	Dated time.Time
	// Value returns the value of an op that puts a fact or the definition of a table.
	Value func(op int) ([]byte, error)
	// DataKeys is set by the vault that writes the transaction. It has the data keys of the ops in the order of their
	// first use. The rule then leaves the markers to the vault, see [Unmarked].
	DataKeys []DataKey
	// New is set by the vault that writes the transaction. It must then destroy no companion of a value that is kept,
	// and needs more approvals; see [Writer].
	New bool
	// Rehearsal is set for a transaction that is only judged. It may have an event together with the reopening that must precede it.
	Rehearsal bool
	// Pseudonym returns that of a data subject. It is nil without the keyring, and any subject then counts as the right one.
	Pseudonym func(subject string) (string, error)
	// WriteOnce reports whether the vault policy makes a stored key write-once. It is nil for a verifier that does not check
	// the policy.
	WriteOnce func(storedKey []byte) bool
	// TableMarkers is set by [Classes.Judge] for a new transaction. The vault must put these facts before it.
	TableMarkers []string
	// Verdict, if it is set, replaces the reading of the values that the transaction destroys. It must have followed all
	// transactions of the log. The error of [Classes.Judge] can then be [ErrOutdated].
	Verdict *Verdict
}

// Judge decides whether a transaction may follow a log, and returns the classes after it. The error is a [*Breach], or
// one of the log.
func (s Classes) Judge(log Log, tx *Tx) (Classes, error) {
	next, err := s.judge(log, tx)
	if HasFacts(tx.Ops) {
		next.holds = s.holds.after(tx.Ops)
	}
	return next, err
}

func (s Classes) judge(log Log, tx *Tx) (Classes, error) {
	unmarked := s // the markers of a rename would make its new binding look like an old one
	s, err := s.judgeDefinitions(tx)
	if err != nil {
		return s, err
	}
	encrypted, err := s.judgeValues(log, tx)
	if err != nil {
		return s, err
	}
	if encrypted && readsFacts(tx.Ops) {
		return s, breach("a transaction with encrypted values cannot have conditions on the system space")
	}
	if err := unmarked.refuseInheritedEvent(log, tx); err != nil {
		return s, err
	}
	if err := unmarked.settingsApproved(log, tx); err != nil {
		return s, err
	}
	if ending.IsRemoval(tx.Ops) {
		closed, _ := ending.Removes(&tx.Ops[0])
		return s, (&factJudge{log: log, tx: tx, before: s, after: s}).removal(closed)
	}
	if !HasFacts(tx.Ops) {
		return s, nil
	}
	j := &factJudge{log: log, tx: tx, before: s, after: s, encrypted: encrypted, written: map[string]record.OpKind{}}
	return j.run()
}

// readsFacts reports whether a condition could be broken by the markers that are written ahead of the transaction.
func readsFacts(ops []record.Op) bool {
	for i := 0; i < len(ops) && ops[i].Kind == record.OpIf; i++ {
		if ops[i].Space == record.SpaceSystem {
			return true
		}
	}
	return false
}

// IsUsers reports whether an op's value must be encrypted if its class is. That includes the metadata of objects,
// which has hashes of their plaintext. Other key spaces decide for each value.
func IsUsers(op *record.Op) bool {
	return op.Kind == record.OpAppend || op.Kind == record.OpPut && op.Space == record.SpaceUser || op.IsObjectMeta()
}

// judgeValues checks that the values of a transaction are encrypted as their class demands, and reports whether any is.
func (s Classes) judgeValues(log Log, tx *Tx) (encrypted bool, err error) {
	class, given := s.Get(tx.Class), tx.DataKeys
	mixed := s.EverBound() && tx.Class == tx.DefaultClass // bound values and their companions have classes of their own
	known := map[string]DataKey{}
	for i := range tx.Ops {
		op := &tx.Ops[i]
		if !op.HasValue() {
			continue
		}
		binding := s.BindingOf(op)
		if err := s.limitReachesRow(tx, op, binding); err != nil {
			return false, err
		}
		switch {
		case class != nil && class.Closed:
			return false, errClosed(tx.Class)
		case op.Enc == "" && binding != nil:
			if err := s.judgeBound(tx, op, binding, DataKey{}); err != nil {
				return false, err
			}
			continue
		case op.Enc == "" && class != nil && class.Encrypt && IsUsers(op):
			return false, &Breach{Text: fmt.Sprintf("op %d is not encrypted, but class %q requires that", i, tx.Class), Stale: true}
		case op.Enc == "":
			continue
		case op.Size < encryption.Overhead || IsFact(op):
			return false, breach("op %d cannot be an encrypted value", i)
		}
		b, seen := known[op.Enc]
		switch id, _ := encryption.ParseName(op.Enc); {
		case seen:
		case tx.DataKeys == nil:
			if b, err = marked(log, tx, op.Enc); err != nil {
				return false, err
			}
		case len(given) == 0 || given[0].ID != id:
			return false, breach("op %d is encrypted with an unknown data key", i)
		default:
			b, given = given[0], given[1:]
		}
		known[op.Enc] = b
		if binding != nil {
			if err := s.judgeBound(tx, op, binding, b); err != nil {
				return false, err
			}
		}
		if own := s.Get(b.Class); own == nil || !own.Encrypt || own.Closed || IsUsers(op) && b.Class != tx.Class && !mixed {
			return false, breach("op %d is encrypted for class %q, which must be an open, encrypted class, and for a user's value the class of the transaction", i, b.Class)
		}
		encrypted = true
	}
	return encrypted, nil
}

// marked returns a data key whose marker allows the next record to use it.
func marked(log Log, tx *Tx, name string) (DataKey, error) {
	id, err := encryption.ParseName(name)
	if err != nil {
		return DataKey{}, breach("%v", err)
	}
	b, marker, err := MarkerOf(log, id)
	switch {
	case err != nil:
		return b, err
	case marker.Seq != 0 && !marker.Live:
		return b, breach("data key %v is used after record %d shredded it", id, marker.Seq)
	case !licenses(marker, log.Next(), tx.Wide):
		return b, breach("data key %v is used without a marker before it", id)
	}
	return b, nil
}

func licenses(marker Fact, seq uint64, wide bool) bool {
	return marker.Live && (seq == marker.Seq+1 || !wide && seq <= marker.Seq+Window)
}

// Unmarked returns the facts that must be put, in one transaction, directly before a transaction that uses the given
// data keys. now is the time of the records.
func Unmarked(log Log, dataKeys []DataKey, wide bool, now time.Time) (keys []string, err error) {
	for _, b := range dataKeys {
		name := b.Marker()
		marker, err := log.Fact(name)
		switch {
		case err != nil:
			return nil, err
		case marker.Seq == 0:
			keys = append(keys, name, b.Listing(now))
		case !marker.Live:
			return nil, &Breach{Text: fmt.Sprintf("data key %v was shredded by record %d", b.ID, marker.Seq), Stale: true}
		case !licenses(marker, log.Next()+1, wide): // the other keys' markers may move the transaction by one record
			keys = append(keys, name)
		}
	}
	return keys, nil
}
