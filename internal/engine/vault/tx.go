package vault

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/signingkeys"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// MaxInline is how many bytes the values inside one transaction may have in
// sum, and how many its op lines. Values above the vault's value limit are
// staged ahead and do not count.
const MaxInline = 64 << 20

// Content is a value on its way into a transaction: its bytes, or, if it was
// too large to travel with its group, the chunk block that already holds it.
type Content struct {
	id     record.ID
	size   uint64
	bytes  []byte          // nil if staged in a chunk block
	upload *block.Uploaded // nil if the bytes travel with the transaction
	vault  *Vault          // the vault that staged it; nil for Bytes
	use    *block.Use      // of upload; shared by all copies of the Content
	secret *secret         // nil unless it has a class or a data subject of its own, or was staged encrypted

	fingerprint block.Fingerprint // of id and bytes, taken when they were hashed
}

// TakeContents takes the staged values of a request, or none.
func (r *Request) TakeContents() error {
	for i := range r.Contents {
		if u := r.Contents[i].use; u != nil && !u.Take() {
			r.Contents[:i].release(false)
			return &base.OpError{Op: i, Err: fmt.Errorf("%w: the value was discarded", base.ErrInvalid)}
		}
	}
	return nil
}

// contents are the values of a transaction's ops.
type contents []Content

// repeats reports whether value i travels with the transaction and equals the one before it,
// as the empty values of an SQL index do.
func (c contents) repeats(i int) bool {
	return i > 0 && c[i].id == c[i-1].id && c[i].bytes != nil && c[i-1].bytes != nil
}

// release lets the staged ones go: their transaction is durable, or refused.
func (c contents) release(durable bool) {
	for i := range c {
		if u := c[i].use; u != nil && u.Release(durable) {
			c[i].remove()
		}
	}
}

func (c Content) remove() { c.vault.ledger.Blocks.DropUpload(*c.upload) } // what stays is swept at the next open

// Bytes makes a Content of b, which must not be changed until the transaction
// is committed. A value above the vault's value limit must be staged instead.
func Bytes(b []byte) Content {
	if b == nil {
		b = []byte{}
	}
	return hashed(b, record.IDOf(b))
}

func hashed(b []byte, id record.ID) Content {
	return Content{id: id, size: uint64(len(b)), bytes: b, fingerprint: block.FingerprintOf(id, b)}
}

// artifact returns a value that travels with its transaction as it enters a block.
func (c *Content) artifact() block.Artifact {
	return block.Artifact{ID: c.id, Bytes: c.bytes, Fingerprint: c.fingerprint}
}

// Mislabeled returns the value under an id and a size that need not be its own. Tests forge records with it.
func (c Content) Mislabeled(id record.ID, size uint64) Content {
	c.id, c.size = id, size
	return c
}

// ID is the SHA-256 of the value.
func (c Content) ID() record.ID {
	if c.stagedKey() != nil {
		return c.secret.plainID
	}
	return c.id
}

// Size is the length of the value in bytes.
func (c Content) Size() uint64 {
	if c.stagedKey() != nil {
		return c.secret.plainSize
	}
	return c.size
}

// Chunks is the id of the list of the value's chunks; nil: it is in one piece.
func (c Content) Chunks() *record.ID {
	if c.upload == nil {
		return nil
	}
	list := c.upload.List
	if c.provisional() {
		list = *c.secret.plainChunks
	}
	return &list
}

// Tx is a transaction under construction: puts, deletes and appends that happen
// together or not at all. A key occurs in it at most once. Build it in one
// goroutine, commit it once.
type Tx struct {
	Actor string // who; up to 256 bytes
	ID    string // idempotency id: committing the same request again gives the first receipt
	Class string // retention class of the values; empty: the vault's default

	// Sign, if it is set, signs the request for Actor: Commit calls it once, with
	// the vault's id and the request's digest (see proof.MessageSigner). The vault's
	// policy says whose requests must be signed, and by which keys.
	Sign func(vault record.VaultID, req record.ID) (record.Sig, error)

	// DataSubject is whom the values are about, if their class is encrypted.
	DataSubject string

	// Queued, if it is set, is called when the transaction is in the committer's queue.
	Queued func()

	// ClaimedActor and Reason become the last ops, unless they are empty.
	ClaimedActor, Reason string

	// FixedClass keeps Class in the record, also if all values are bound to another one.
	FixedClass bool

	retention bool             // see AllowFacts
	encrypts  bool             // a value asks for encryption
	own       bool             // the vault's own bookkeeping, which the committer writes
	dataKeys  []retain.DataKey // the data keys of the ops, each once
	shared    []sharedBatch

	ops      []record.Op
	contents contents // of ops[i]; the zero Content for deletes and conditions
	absentOK []bool   // of ops[i]: a delete may meet an absent key
	space    *byte    // of the keys of what is added next; nil: users'
	keys     []byte   // see keep
	invalid  error    // why it cannot be committed
}

// PutOptions are the optional parts of a put.
type PutOptions struct {
	Type string       // media type, up to 255 bytes
	If   *record.Cond // must hold when the transaction commits
}

// DeleteOptions are the optional parts of a delete.
type DeleteOptions struct {
	AllowAbsent bool         // do not fail if the key is absent
	If          *record.Cond // must hold when the transaction commits
}

// Len is the number of ops.
func (t *Tx) Len() int { return len(t.ops) }

func (t *Tx) Add(op record.Op, c Content, absentOK bool) {
	if n := len(t.ops); n == cap(t.ops) && n >= 4 {
		t.Grow(min(3*n, max(n/4, 4096))) // ops are large, and append would copy each about five times
	}
	t.ops = append(t.ops, op)
	t.contents = append(t.contents, c)
	t.absentOK = append(t.absentOK, absentOK)
	t.encrypts = t.encrypts || c.secret != nil
}

// In lets what is added from now on be about keys of another space than users', such as
// [record.SpaceSystem].
func (t *Tx) In(space byte) { t.space = &space }

// AllowFacts lets the transaction write retention facts, and switch the feature on.
func (t *Tx) AllowFacts() { t.retention = true }

func (t *Tx) spaceNow() byte {
	if t.space != nil {
		return *t.space
	}
	return record.SpaceUser
}

// Put sets key to the value c.
func (t *Tx) Put(key []byte, c Content, o PutOptions) {
	t.Add(ValueOp(record.Op{Kind: record.OpPut, Space: t.spaceNow(), Key: t.keep(key), Type: o.Type, If: o.If}, c), c, false)
}

// Append records the value c without a key.
func (t *Tx) Append(c Content, mediaType string) {
	t.Add(ValueOp(record.Op{Kind: record.OpAppend, Type: mediaType}, c), c, false)
}

// explained returns the transaction with its claimed actor and its reason as ops. It leaves t, which may be nil, unchanged.
func (t *Tx) explained() *Tx {
	if t == nil || t.Reason == "" && t.ClaimedActor == "" || len(t.ops) == 0 {
		return t
	}
	tx := *t
	if err := record.CheckAuthorship(t.ClaimedActor, t.Reason); err != nil {
		tx.invalid = fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	tx.ClaimedActor, tx.Reason = "", ""
	tx.ops, tx.contents, tx.absentOK = slices.Clip(t.ops), slices.Clip(t.contents), slices.Clip(t.absentOK)
	if t.ClaimedActor != "" {
		tx.Append(Bytes([]byte(t.ClaimedActor)), record.TypeClaimedActor)
	}
	if t.Reason != "" {
		tx.Append(Bytes([]byte(t.Reason)), record.TypeReason)
	}
	return &tx
}

// Delete ends the life of key. Its history stays.
func (t *Tx) Delete(key []byte, o DeleteOptions) {
	t.Add(record.Op{Kind: record.OpDelete, Space: t.spaceNow(), Key: t.keep(key), If: o.If}, Content{}, o.AllowAbsent)
}

// Require makes the transaction depend on a key that it does not write: c must
// hold when it commits, or the error is a [*base.ConflictError]. The condition is kept
// in the record.
func (t *Tx) Require(key []byte, c record.Cond) {
	t.condition(record.Op{Kind: record.OpIf, Space: t.spaceNow(), Key: bytes.Clone(key), If: &c})
}

// RequireUnchanged makes the transaction depend on all keys of [from, to), also
// those that do not exist yet: none may have a version whose record is behind
// since, or the error is a [*base.ConflictError]. Empty bounds are the ends of all keys.
func (t *Tx) RequireUnchanged(from, to []byte, since uint64) {
	t.condition(record.Op{Kind: record.OpIf, Space: t.spaceNow(), From: bytes.Clone(from), To: bytes.Clone(to), Since: since})
}

// condition adds an op of kind if, which stands before all of other kinds.
func (t *Tx) condition(op record.Op) {
	at := sort.Search(len(t.ops), func(i int) bool { return t.ops[i].Kind != record.OpIf })
	t.ops = slices.Insert(t.ops, at, op)
	t.contents = slices.Insert(t.contents, at, Content{})
	t.absentOK = slices.Insert(t.absentOK, at, false)
}

func ValueOp(op record.Op, c Content) record.Op {
	op.Value, op.Size, op.Chunks = c.id, c.size, c.Chunks()
	if c.provisional() {
		op.Value, op.Size = c.ID(), c.Size()
	}
	return op
}

// Request is a transaction as the committer takes it: checked, encoded, hashed
// and digested in the caller's goroutine, so that the one committer only adds
// what it alone knows.
type Request struct {
	actor    string
	id       string
	class    string // as in the record: empty for the default
	req      record.ID
	sig      *record.Sig   // the actor's, of req; nil: none
	judged   *rules.Policy // that was asked whether it allows it
	denied   error         // what it said, if it does not
	policy   *rules.Policy // instead of all this: a new policy
	errand   *Errand       // or what a snapshot needs of the committer
	Ops      []record.Op
	lines    [][]byte // request lines of the ops: without prev, skip, n
	guessed  *opLines // see finishAhead; may be nil
	Contents contents
	absentOK []bool
	bytes    int // of request lines and inline values

	// absent says of which contents the class had no artifact when the caller looked, at a
	// time when block.Store.Forgotten was forgotten.
	absent    []bool
	forgotten uint64

	own, retention bool // as in its Tx
	dataKeys       []retain.DataKey
	shared         []sharedBatch
	inherited      inheritance

	tableMarkers []string        // that must precede it; set by the committer
	dated        time.Time       // when the committer judged its facts; zero without any
	verdict      *retain.Verdict // on what it destroys; nil: the committer reads the values

	fence string // the token of the locks that it relies on, if any
	unpin func() // lets them be released; set by the committer

	claimed atomic.Bool      // who sets it owns the request: the committer, or a caller that gave up
	Done    chan requestDone // buffered 1

	authority *rules.Authority     // or a new authority
	handover  signingkeys.Handover // with its keys, on a replica
	witnesses *rules.Witnesses     // or new witnesses
	sigs      []record.Sig         // of a new document, by keys that are not here
}

type requestDone struct {
	Receipt *Receipt
	Err     error
}

// lookedFor says when the caller looked for a content in vain, see
// block.Store.MentionedSince; 0: it did not look, or found it.
func (r *Request) lookedFor(content int) (forgotten uint64) {
	if content < len(r.absent) && r.absent[content] {
		return r.forgotten
	}
	return 0
}

// draftError is the error of a [Tx.Sign] whose key is elsewhere. The key's holder must see the request lines first.
type draftError interface {
	error
	SetDraft(lines [][]byte)
}

// Encode checks a transaction against the limits and makes a request of it.
func (v *Vault) Encode(tx *Tx) (*Request, error) {
	if tx == nil || len(tx.ops) == 0 {
		return nil, fmt.Errorf("%w: a transaction needs at least one op", base.ErrInvalid)
	}
	if tx.invalid != nil {
		return nil, tx.invalid
	}
	r := &Request{
		actor: tx.Actor, id: tx.ID, class: tx.Class,
		Ops: tx.ops, Contents: tx.contents, absentOK: tx.absentOK,
		own: tx.own, retention: tx.retention, dataKeys: tx.dataKeys, shared: tx.shared,
		Done: make(chan requestDone, 1),
	}
	if r.class == v.ledger.Genesis.Class {
		r.class = "" // the default is never written
	}
	if err := v.checkLimits(r); err != nil {
		return nil, err
	}
	if err := record.VerifyOps(r.Ops); err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	digest := record.NewReq(r.actor, r.id, r.class, len(r.Ops))
	r.lines = make([][]byte, len(r.Ops))
	const line = 160 // bytes that most take besides their key
	room := 0
	for i := range r.Ops {
		room += line + len(r.Ops[i].Key) + 2*len(r.Ops[i].Enc)
	}
	buf := make([]byte, 0, min(room, MaxInline))
	for i := range r.Ops {
		start := len(buf)
		var err error
		if buf, err = r.Ops[i].AppendRequest(buf); err != nil {
			return nil, &base.OpError{Op: i, Err: fmt.Errorf("%w: %w", base.ErrInvalid, err)}
		}
		r.lines[i] = buf[start:len(buf):len(buf)]
		digest.Op(r.lines[i])
		r.bytes += len(r.lines[i])
		if len(buf) > MaxInline {
			return nil, &base.LimitError{Field: "op lines of the transaction", Value: uint64(len(buf)), Limit: MaxInline}
		}
	}
	r.req = digest.Sum()
	if tx.Sign != nil {
		sig, err := tx.Sign(v.ledger.Genesis.Vault, r.req)
		if remote, is := errors.AsType[draftError](err); is {
			remote.SetDraft(r.lines)
		}
		if err != nil {
			return nil, fmt.Errorf("signing the request of actor %q: %w", r.actor, err)
		}
		sig.Sig = bytes.Clone(sig.Sig) // the signer's buffer is its own
		r.sig = &sig
	}
	if r.own {
		return r, nil // the committer asks the policy at its tip
	}
	r.judged = v.View().Policy()
	r.denied = r.judged.Allows(v.ledger.Genesis.Vault, r.actor, r.class, r.req, r.sig, r.Ops)
	if r.denied == nil {
		r.denied = r.judged.AllowsOnce(r.Ops, nil)
	}
	if op := &r.Ops[0]; r.denied != nil && r.actor == "" && op.Kind == record.OpPut && op.Space == record.SpaceSystem {
		// A server writes these in the background, where nobody may be waiting for the error.
		v.ledger.Options.Logger.Warn("the policy refused a system record without an actor", "vault", v.ledger.Name, "key", string(op.Key), "err", r.denied)
	}
	if r.denied != nil && r.id == "" { // with an id it may be a retry of what is written
		return nil, r.denied
	}
	return r, nil
}

// Admits says whether the vault would take a transaction: whether it keeps the
// limits, the policy lets its actor write, with this signature, and no write-once
// key in it is taken. Nothing is written, and conditions are not looked at. Write-once
// keys are not checked if the id was used already, since that may be a retry. A vault
// that was opened for reading is asked as if it could be written.
func (v *Vault) Admits(tx *Tx) error {
	tx = tx.explained()
	if !v.ledger.Options.ReadOnly {
		if err := v.Writable(); err != nil {
			return err
		}
	}
	r, err := v.Encode(v.withoutBoundValues(tx))
	if err == nil {
		err = v.checkEvents(tx)
	}
	if err == nil && slices.ContainsFunc(tx.ops, func(op record.Op) bool { return retain.IsUsers(&op) }) {
		_, err = v.CheckFiling(tx)
	}
	if err != nil {
		return err
	}
	if r.denied != nil || len(r.judged.Once) == 0 {
		return r.denied
	}
	if r.id != "" {
		if _, used, err := v.Used(r.actor, r.id); err != nil || used {
			return err
		}
	}
	w := v.View()
	chain := make([]rules.Link, len(r.Ops))
	for i := range r.Ops {
		if !r.Ops[i].Kind.WritesKey() {
			continue
		}
		last, _, err := w.NewestVersion(r.Ops[i].StoredKey(), w.Seq())
		if err != nil {
			return v.ledger.Damaged(err)
		}
		chain[i] = rules.Link{Prev: last.Seq, N: last.N + 1}
	}
	return r.judged.AllowsOnce(r.Ops, chain)
}

// checkLimits names the field, its value and the limit.
func (v *Vault) checkLimits(r *Request) error {
	over := func(field string, value, limit int) error {
		if value > limit {
			return &base.LimitError{Field: field, Value: uint64(value), Limit: uint64(limit)}
		}
		return nil
	}
	if err := over("actor", len(r.actor), record.MaxName); err != nil {
		return err
	}
	if err := over("id", len(r.id), record.MaxName); err != nil {
		return err
	}
	if err := over("ops", len(r.Ops), record.MaxOps); err != nil {
		return err
	}
	if !utf8.ValidString(r.actor) || !utf8.ValidString(r.id) {
		return fmt.Errorf("%w: actor %q, id %q: both must be valid UTF-8", base.ErrInvalid, r.actor, r.id)
	}
	inline := 0
	for i := range r.Ops {
		op, c := &r.Ops[i], &r.Contents[i]
		if op.Kind.WritesKey() {
			if len(op.Key) == 0 {
				return &base.OpError{Op: i, Err: fmt.Errorf("%w: a key must not be empty", base.ErrInvalid)}
			}
			if err := over("key", len(op.Key), record.MaxKey); err != nil {
				return err
			}
		}
		if op.Kind != record.OpPut && op.Kind != record.OpAppend {
			continue
		}
		if c.vault != nil && c.vault != v {
			return &base.OpError{Op: i, Err: fmt.Errorf("%w: the value was staged in vault %q, not in %q", base.ErrInvalid, c.vault.ledger.Name, v.ledger.Name)}
		}
		if c.upload == nil && c.bytes == nil {
			return &base.OpError{Op: i, Err: fmt.Errorf("%w: the op has no value", base.ErrInvalid)}
		}
		if c.upload == nil && c.size > v.ledger.Genesis.ValueLimit {
			return &base.OpError{Op: i, Err: &base.LimitError{Field: "value inside a transaction (stage larger ones)", Value: c.size, Limit: v.ledger.Genesis.ValueLimit}}
		}
		if c.upload != nil && c.upload.Class != v.ledger.ClassName(r.class) {
			return &base.OpError{Op: i, Err: fmt.Errorf("%w: the value was staged for class %q, but the transaction has class %q", base.ErrInvalid, c.upload.Class, v.ledger.ClassName(r.class))}
		}
		if op.Enc == "" {
			if err := v.refuseCiphertext(c.bytes); err != nil {
				return &base.OpError{Op: i, Err: err}
			}
		}
		inline += len(c.bytes)
	}
	r.bytes += inline
	return over("values inside the transaction", inline, MaxInline)
}

// Upload returns the chunk block of a staged value, or nil if the bytes travel with the transaction.
func (c *Content) Upload() *block.Uploaded { return c.upload }

// Ops returns the transaction's ops. Do not change them.
func (t *Tx) Ops() []record.Op { return t.ops }

// Contents returns the value of each op; it is the zero value for deletes and conditions.
func (t *Tx) Contents() contents { return t.contents }
