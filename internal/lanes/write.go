package lanes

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
)

// Tx is a transaction for a lane; see [vault.Tx]. Ops of the kind [record.OpIf] come first.
type Tx struct {
	Actor, ID string
	Class     string // the class of the values at home
	Ops       []Op
}

// Op is a put, a delete, an append, or a condition on one key. Conditions are tested against the lane's [View].
type Op struct {
	Kind        record.OpKind
	Key         []byte
	Value       vault.Content // staged in the default class of the lane's vault
	Type        string
	If          *record.Cond
	AllowAbsent bool
}

// A lane's limits leave room for what home adds to a transaction.
const (
	MaxOps    = record.MaxOps - 8
	MaxInline = vault.MaxInline - 1<<20
)

// Commit is as [vault.Vault.Commit]. The receipt is one of the lane's own log.
func (l *Lane) Commit(ctx context.Context, tx *Tx) (*vault.Receipt, error) {
	l.commit.Lock()
	defer l.commit.Unlock()
	text, err := l.earlierNote(tx)
	if err == nil && text == nil {
		text, err = l.newNote(ctx, tx)
	}
	if err != nil {
		return nil, err
	}
	return l.commitWithNote(ctx, tx, text)
}

func (l *Lane) commitWithNote(ctx context.Context, tx *Tx, text []byte) (*vault.Receipt, error) {
	noted, err := l.Vault.StageBytes(ctx, text, "")
	if err != nil {
		return nil, err
	}
	defer noted.Discard()
	own, reads := tx.writes()
	own.In(record.SpaceSystem)
	own.Put([]byte(noteKey), noted, vault.PutOptions{Type: jsonType})
	r, err := l.Vault.Commit(ctx, own)
	if e, ok := errors.AsType[*base.OpError](err); ok {
		err = &base.OpError{Op: e.Op + reads, Err: e.Err}
	}
	return r, err
}

// writes returns the transaction without its conditions, which the lane's own vault cannot test.
func (tx *Tx) writes() (own *vault.Tx, reads int) {
	own = &vault.Tx{Actor: tx.Actor, ID: tx.ID}
	for _, op := range tx.Ops {
		switch op.Kind {
		case record.OpPut:
			own.Put(op.Key, op.Value, vault.PutOptions{Type: op.Type})
		case record.OpDelete:
			own.Delete(op.Key, vault.DeleteOptions{AllowAbsent: true})
		case record.OpAppend:
			own.Append(op.Value, op.Type)
		default:
			reads++
		}
	}
	return own, reads
}

// earlierNote returns the note of the record that has the transaction's id, or nil. A retry must repeat that note to be
// the same request.
func (l *Lane) earlierNote(tx *Tx) ([]byte, error) {
	seq, used, err := l.Vault.Used(tx.Actor, tx.ID)
	if err != nil || !used || tx.ID == "" {
		return nil, err
	}
	w := l.Vault.View()
	ops, err := w.Ops(seq)
	if err != nil {
		return nil, err
	}
	n, err := readNote(w, ops)
	if err != nil {
		return nil, err
	}
	if n.Class != tx.Class {
		return nil, &base.ConflictError{ID: tx.ID, Seq: seq}
	}
	return encode(n), nil
}

// readNote returns the note of a lane transaction. If there is no valid one, the error is [base.ErrInvalid].
func readNote(lane *ledger.View, ops []record.Op) (*note, error) {
	last := &ops[len(ops)-1]
	if !IsNote(last) || last.Enc != "" || last.Size > maxDocument {
		return nil, fmt.Errorf("%w: it was written directly to the lane's vault, so its bases are not known", base.ErrInvalid)
	}
	v, err := lane.ValueOf(last)
	if err != nil {
		return nil, err
	}
	text, err := v.Bytes()
	if err != nil {
		return nil, err
	}
	n := &note{}
	if err := decode(text, n); err != nil {
		return nil, err
	}
	if len(n.Bases) != len(ops)-1 {
		return nil, fmt.Errorf("%w: its note has %d bases for %d ops", base.ErrInvalid, len(n.Bases), len(ops)-1)
	}
	return n, nil
}

// newNote tests a transaction against the lane's view, and notes the versions that it found.
func (l *Lane) newNote(ctx context.Context, tx *Tx) ([]byte, error) {
	w, err := l.View()
	if err != nil {
		return nil, err
	}
	versions, err := l.admit(ctx, w, tx)
	if err != nil {
		return nil, err
	}
	line, err := w.home.Record(w.home.Seq())
	if err != nil {
		return nil, err
	}
	n := &note{V: version, HomeSeq: w.home.Seq(), HomeLine: record.IDOf(line), Class: tx.Class, Bases: []uint64{}}
	for i, op := range tx.Ops {
		e := versions[i]
		if wanted := unmet(op.If, e); wanted != "" {
			return nil, &base.ConflictError{Key: fmt.Sprintf("%q", op.Key), Op: i, Wanted: wanted, Found: describe(e)}
		}
		if op.Kind == record.OpDelete && !e.Live && !op.AllowAbsent {
			return nil, fmt.Errorf("%w: key %q cannot be deleted, because it is absent", base.ErrNotFound, op.Key)
		}
		if op.Kind == record.OpIf {
			n.Reads = append(n.Reads, read{op.Key, e.Seq})
		} else {
			n.Bases = append(n.Bases, e.Seq)
		}
	}
	return encode(n), nil
}

// unmet says what a condition requires if a version does not meet it, and is otherwise empty.
func unmet(c *record.Cond, e ledger.Entry) string {
	switch {
	case c == nil:
	case c.Kind == record.Absent && e.Live:
		return "no value"
	case c.Kind == record.Present && !e.Live:
		return "a value"
	case c.Kind == record.AtSeq && e.Seq != c.Seq:
		return fmt.Sprintf("the version of record %d", c.Seq)
	case c.Kind == record.HasValue && (!e.Live || e.Value != c.Value):
		return fmt.Sprintf("the value %v", c.Value)
	}
	return ""
}

func describe(e ledger.Entry) string {
	switch {
	case e.Seq == 0:
		return "no version"
	case !e.Live:
		return fmt.Sprintf("a delete by record %d", e.Seq)
	}
	return fmt.Sprintf("the value %v of record %d", e.Value, e.Seq)
}

// Admits is as [vault.Vault.Admits]. It knows home's rules as of the last refresh.
func (l *Lane) Admits(ctx context.Context, tx *Tx) error {
	if _, used, err := l.Vault.Used(tx.Actor, tx.ID); err != nil || used && tx.ID != "" {
		return err
	}
	w, err := l.View()
	if err == nil {
		_, err = l.admit(ctx, w, tx)
	}
	if own, _ := tx.writes(); err == nil && own.Len() > 0 {
		err = l.Vault.Admits(own)
	}
	return err
}

// admit refuses what home is known to refuse, and returns the newest version of each op's key.
func (l *Lane) admit(ctx context.Context, w *View, tx *Tx) ([]ledger.Entry, error) {
	if err := cmp.Or(w.Forked(), tx.checkLimits(), l.checkFiling(ctx, tx)); err != nil {
		return nil, err
	}
	policy, _ := l.Mirror.Policy()
	versions, seen := make([]ledger.Entry, len(tx.Ops)), map[string]bool{}
	for i, op := range tx.Ops {
		if op.Kind == record.OpAppend {
			continue
		}
		prefix, once := policy.WritesOnce(append([]byte{record.SpaceUser}, op.Key...))
		e, err := newest(w.History(op.Key))
		switch {
		case len(op.Key) > record.MaxKey:
			return nil, &base.LimitError{Field: "key", Value: uint64(len(op.Key)), Limit: record.MaxKey}
		case len(op.Key) == 0 || seen[string(op.Key)]:
			err = fmt.Errorf("%w: key %q is empty, or occurs twice in the transaction", base.ErrInvalid, op.Key)
		case op.Kind == record.OpIf:
		case Reserved(op.Key):
			err = reservedError(op.Key)
		case once && (op.Kind == record.OpDelete || e.Seq != 0):
			err = errreason.WriteOnce.Errorf("%w: key %q cannot be changed: the vault policy makes keys with the prefix %q write-once", base.ErrDenied, op.Key, prefix)
		}
		if err != nil {
			return nil, &base.OpError{Op: i, Err: err}
		}
		versions[i], seen[string(op.Key)] = e, true
	}
	return versions, nil
}

// CheckKey returns [base.ErrDenied] for a key under [Prefix].
func CheckKey(key []byte) error {
	if Reserved(key) {
		return reservedError(key)
	}
	return nil
}

func reservedError(key []byte) error {
	return fmt.Errorf("%w: key %q: only a merge writes the keys that begin with %s", base.ErrDenied, key, Prefix)
}

func (tx *Tx) checkLimits() error {
	var inline uint64
	for _, op := range tx.Ops {
		if op.Value.Chunks() == nil {
			inline += op.Value.Size()
		}
	}
	switch {
	case len(tx.Ops) == 0:
		return fmt.Errorf("%w: a transaction needs at least one op", base.ErrInvalid)
	case len(tx.Ops) > MaxOps:
		return &base.LimitError{Field: "ops", Value: uint64(len(tx.Ops)), Limit: MaxOps}
	case inline > MaxInline:
		return &base.LimitError{Field: "values inside a lane's transaction", Value: inline, Limit: MaxInline}
	}
	return nil
}

// CheckClass refuses a class that home does not have, has closed, or encrypts. A device lacks home's data keys, so it
// would keep plaintext that home cannot shred.
func (l *Lane) CheckClass(ctx context.Context, name string) error {
	policy, _ := l.Mirror.Policy()
	if name != "" && !slices.Contains(policy.Classes, name) {
		return fmt.Errorf("%w: class %q: home's policy allows only %q", base.ErrInvalid, name, policy.Classes)
	}
	rules, err := l.homeRules(ctx)
	if err != nil {
		return err
	}
	switch c := rules.Class(cmp.Or(name, record.DefaultGenesis().Class)); {
	case c.Closed:
		return fmt.Errorf("%w: class %q is closed at home, and takes no more values", base.ErrDenied, c.Name)
	case c.Encrypt:
		return fmt.Errorf("%w: class %q is encrypted, and a lane does not have home's data keys; write this value at home", base.ErrInvalid, c.Name)
	}
	return nil
}
