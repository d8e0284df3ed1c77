package library

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"graven/internal/format/errvalue"
	"graven/internal/format/record"
)

// Tx is a transaction under construction: puts, deletes and appends that happen together or not at all. A key may
// occur in it only once. Build it in one goroutine. The zero value is empty. Its methods copy their keys.
type Tx struct {
	// Actor says who writes to an embedded vault, in up to 256 bytes. A server records the owner of the token, so a
	// client refuses a transaction that has an Actor or a Sign.
	Actor string
	// Sign signs the request for Actor, and may be nil. The commit calls it once, with the vault's id and the request's
	// digest; see [proof.MessageSigner]. The vault's policy says who must sign, and with which keys.
	Sign func(vault record.VaultID, req record.ID) (record.Sig, error)

	// ID is an idempotency id: committing the same request with it again returns the first receipt. If it is empty and a
	// client's commit ends with ErrUnknown, the random id of that commit is here until a retry has succeeded.
	ID string
	// Reason says why the transaction is written, and may be empty. It becomes the last op.
	Reason string
	// ClaimedActor names the person for whom the writer acts, in up to 256 bytes, and may be empty. It is the writer's claim,
	// recorded beside the actor. It becomes an op before the reason, and is kept and erased like that.
	ClaimedActor string
	// Class is the retention class of the values. Empty means that of each value's binding, or else the vault's default.
	Class string
	// DataSubject names the person whom the values are about, so that a shred can erase them. The class must be
	// encrypted. The ledger stores only a pseudonym of the name.
	DataSubject string

	ops     []Op
	retryID string // the ID that NoteOutcome has set
}

// PutOptions are the optional parts of a put.
type PutOptions struct {
	Type string       // the media type, in up to 255 bytes
	If   *record.Cond // must hold when the transaction commits
}

// DeleteOptions are the optional parts of a delete.
type DeleteOptions struct {
	AllowAbsent bool         // do not fail if the key is absent
	If          *record.Cond // must hold when the transaction commits
}

// Put sets a key to a value, and returns t.
func (t *Tx) Put(key []byte, c Content, o PutOptions) *Tx {
	return t.add(Op{Kind: Put, Key: key, Content: c, Type: o.Type, If: o.If})
}

// Delete makes a key absent, and returns t. The key's history stays.
func (t *Tx) Delete(key []byte, o DeleteOptions) *Tx {
	return t.add(Op{Kind: Delete, Key: key, AllowAbsent: o.AllowAbsent, If: o.If})
}

// Append records a value without a key, and returns t.
func (t *Tx) Append(c Content, mediaType string) *Tx {
	return t.add(Op{Kind: Append, Content: c, Type: mediaType})
}

// Require makes the transaction depend on a key that it does not write, and returns t. If c does not hold at the commit,
// the error is ErrConflict. The condition is stored in the record.
func (t *Tx) Require(key []byte, c record.Cond) *Tx {
	return t.add(Op{Kind: Require, Key: key, If: &c})
}

// RequireUnchanged makes the transaction depend on all keys in [from, to), also on those that do not exist yet, and
// returns t. If one was written after the record since, the error is ErrConflict. An empty bound is open.
func (t *Tx) RequireUnchanged(from, to []byte, since uint64) *Tx {
	return t.add(Op{Kind: RequireUnchanged, Key: from, To: bytes.Clone(to), Since: since})
}

// Len returns the number of ops.
func (t *Tx) Len() int { return len(t.ops) }

// Grow reserves memory for n more ops.
func (t *Tx) Grow(n int) { t.ops = slices.Grow(t.ops, n) }

func (t *Tx) add(op Op) *Tx {
	if n := len(t.ops); n == cap(t.ops) && n >= 256 {
		t.Grow(n) // ops are large, and append would copy each about five times
	}
	op.Key = bytes.Clone(op.Key)
	t.ops = append(t.ops, op)
	return t
}

// Kind names the method of [Tx] that added an op.
type Kind uint8

// The kinds of ops.
const (
	Put Kind = iota
	Delete
	Append
	Require
	RequireUnchanged
)

// Op has the arguments of one call of a method of [Tx].
type Op struct {
	Kind        Kind
	AllowAbsent bool
	Key, To     []byte // Key is also the start of a range
	Since       uint64
	Content     Content
	Type        string
	If          *record.Cond
}

// Ops returns the ops of a transaction, for a library whose staged values have the type C. It refuses a value that the
// other library has staged, and what a request to a server could not carry unchanged.
func Ops[C any](t *Tx) ([]Op, error) {
	if t == nil {
		return nil, fmt.Errorf("%w: the transaction is nil", errvalue.ErrInvalid)
	}
	for _, text := range [...]string{t.ID, t.Class, t.DataSubject} {
		if !utf8.ValidString(text) {
			return nil, fmt.Errorf("%w: the transaction's ID, Class and DataSubject must be UTF-8", errvalue.ErrInvalid)
		}
	}
	for i := range t.ops {
		if fault := faultOf[C](&t.ops[i]); fault != "" {
			return nil, fmt.Errorf("%w: op %d: %s", errvalue.ErrInvalid, i, fault)
		}
	}
	return t.ops, nil
}

func faultOf[C any](op *Op) string {
	switch _, own := stagedAs[C](op.Content); {
	case op.Content.staged != nil && !own:
		return "its value was staged for another vault; stage it where it is committed"
	case !utf8.ValidString(op.Type) || !utf8.ValidString(op.Content.subject):
		return "its media type and data subject must be UTF-8"
	case len(op.To) > 0 && bytes.Compare(op.Key, op.To) >= 0:
		return "its range has no keys, because it does not end after its start"
	case op.If == nil:
	case op.If.Kind < record.Absent || op.If.Kind > record.HasValue:
		return "its condition needs a Kind, such as record.Absent"
	case op.If.Kind != record.AtSeq && op.If.Seq != 0, op.If.Kind != record.HasValue && op.If.Value != record.ID{}:
		return "its condition may have a Seq only with record.AtSeq, and a Value only with record.HasValue"
	}
	return ""
}

// NoteOutcome keeps the id that a client has made for a commit, but only while the outcome is unknown. So committing the
// transaction again is a retry until then, and afterwards a new write, as in an embedded vault.
func NoteOutcome(t *Tx, id string, err error) {
	switch {
	case t.ID == "" && errors.Is(err, errvalue.ErrUnknown):
		t.ID, t.retryID = id, id
	case t.retryID != "" && t.ID == t.retryID && err == nil:
		t.ID, t.retryID = "", ""
	}
}
