package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"sort"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/library"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/signedwire"
)

// Tx is a transaction under construction: what happens together or not at all. It is for one
// goroutine at a time.
type Tx struct {
	// ID is the idempotency id. Empty: the client makes one.
	ID string
	// Class is the retention class of the values; empty means that of each value's binding, or else the vault's default.
	// Stage values with [Client.StageFor].
	Class string
	// DataSubject names the person whom the values are about, so that [Retention.Shred] can erase them. The class must
	// be encrypted. The ledger has only a pseudonym, so a receipt proves that the values are encrypted, but not for whom.
	DataSubject string
	// Reason says why the transaction is written, and may be empty. It becomes the last op, so it is verified and signed
	// with the others; see [record.TypeReason].
	Reason string
	// ClaimedActor names the person for whom the caller acts, and may be empty. It becomes an op before the reason.
	ClaimedActor string

	ops      []record.Op
	contents []Content // of each op
	sent     []*ledgerpb.Op
	staged   []Content // uploads
}

// The optional parts of a put and of a delete.
type (
	PutOptions    = library.PutOptions
	DeleteOptions = library.DeleteOptions
)

// Len is the number of ops.
func (t *Tx) Len() int { return len(t.ops) }

func (t *Tx) add(op record.Op, v Content, sent *ledgerpb.Op) *Tx {
	op.Value, op.Size, op.Chunks = v.id, v.size, v.chunks
	if v.upload != "" {
		t.staged = append(t.staged, v)
	}
	t.ops, t.sent, t.contents = append(t.ops, op), append(t.sent, sent), append(t.contents, v)
	return t
}

// Put sets a key to a value, and returns t.
func (t *Tx) Put(key []byte, v Content, o PutOptions) *Tx {
	put := &ledgerpb.Put{Key64: key, Value: &ledgerpb.Put_Bytes{Bytes: v.bytes}, Type: o.Type, If: condOf(o.If), DataSubject: v.subject}
	if v.upload != "" {
		put.Value = &ledgerpb.Put_Upload{Upload: path.Base(v.upload)}
	}
	return t.add(record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: key, Type: o.Type, If: o.If}, v, &ledgerpb.Op{Op: &ledgerpb.Op_Put{Put: put}})
}

// Delete ends the life of a key, and returns t.
func (t *Tx) Delete(key []byte, o DeleteOptions) *Tx {
	return t.add(record.Op{Kind: record.OpDelete, Space: record.SpaceUser, Key: key, If: o.If}, Content{},
		&ledgerpb.Op{Op: &ledgerpb.Op_Delete{Delete: &ledgerpb.Delete{Key64: key, If: condOf(o.If), AllowAbsent: o.AllowAbsent}}})
}

// Append records a value without a key, and returns t.
func (t *Tx) Append(v Content, mediaType string) *Tx {
	a := &ledgerpb.Append{Value: &ledgerpb.Append_Bytes{Bytes: v.bytes}, Type: mediaType, DataSubject: v.subject}
	if v.upload != "" {
		a.Value = &ledgerpb.Append_Upload{Upload: path.Base(v.upload)}
	}
	return t.add(record.Op{Kind: record.OpAppend, Type: mediaType}, v, &ledgerpb.Op{Op: &ledgerpb.Op_Append{Append: a}})
}

// Require makes the transaction depend on a key that it does not write, and returns t.
func (t *Tx) Require(key []byte, c record.Cond) *Tx {
	return t.require(record.Op{Kind: record.OpIf, Space: record.SpaceUser, Key: key, If: &c},
		&ledgerpb.Op{Op: &ledgerpb.Op_Require{Require: &ledgerpb.Require{Key64: key, If: condOf(&c)}}})
}

// RequireUnchanged makes the transaction depend on all keys of [from, to), also those that do
// not exist yet: none may have changed after record since. It returns t.
func (t *Tx) RequireUnchanged(from, to []byte, since uint64) *Tx {
	return t.require(record.Op{Kind: record.OpIf, Space: record.SpaceUser, From: from, To: to, Since: since},
		&ledgerpb.Op{Op: &ledgerpb.Op_RequireUnchanged{RequireUnchanged: &ledgerpb.RequireUnchanged{From64: from, To64: to, Since: since}}})
}

// require adds a condition, which stands before all that is written.
func (t *Tx) require(op record.Op, sent *ledgerpb.Op) *Tx {
	at := sort.Search(len(t.ops), func(i int) bool { return t.ops[i].Kind != record.OpIf })
	t.ops, t.sent = slices.Insert(t.ops, at, op), slices.Insert(t.sent, at, sent)
	t.contents = slices.Insert(t.contents, at, Content{})
	return t
}

func condOf(c *record.Cond) *ledgerpb.Condition {
	if c == nil {
		return nil
	}
	switch c.Kind {
	case record.Absent:
		return &ledgerpb.Condition{Condition: &ledgerpb.Condition_Absent{Absent: true}}
	case record.Present:
		return &ledgerpb.Condition{Condition: &ledgerpb.Condition_Present{Present: true}}
	case record.AtSeq:
		return &ledgerpb.Condition{Condition: &ledgerpb.Condition_Seq{Seq: c.Seq}}
	}
	return &ledgerpb.Condition{Condition: &ledgerpb.Condition_Value{Value: c.Value.String()}}
}

// Receipt says where a transaction stands in the log. Of one whose ops take more than 4 KiB
// the record names their number and the digest of the request; that they are in it shows, key
// by key, what [Client.Get] returns.
type Receipt struct {
	Seq  uint64
	Time time.Time
	// Checkpoint covers the transaction, and Note is it as the log has signed it.
	Checkpoint proof.Checkpoint
	Note       []byte
	// Replayed: the server says that this is the first receipt again, or the client knew the record already.
	Replayed bool
	// Proof is the file that shows it to others.
	Proof []byte
	// Ops are those in the record. A wide transaction has none there.
	Ops []record.Op
	// Warnings name values that have less protection than the previous version of their key, or than the default class
	// or the default retention gives. They are the server's claim, and are not verified.
	Warnings []string
}

// Commit commits a transaction, and returns when it is proven that it is in the log. What may
// have been lost on the way is sent again, and happens once. After an [*UnconfirmedError],
// which may wrap that of ctx, it may have happened: commit the same Tx again to know.
// If the server has lost a staged value meanwhile, and the id is in the log, it says in which
// record, as a [*errvalue.ConflictError].
//
// Concurrent commits share a stream if the server can be reached over HTTP/2. They remain
// independent transactions, and no commit waits for others to join it.
func (c *Client) Commit(ctx context.Context, t *Tx) (*Receipt, error) {
	for i := range t.ops {
		inline := max(len(t.sent[i].GetPut().GetBytes()), len(t.sent[i].GetAppend().GetBytes()))
		if inline > MaxInline { // the server may cut it, and a wide record does not say how
			return nil, &classifiedError{fmt.Errorf("client: op %d: an inline value has %d bytes, but the limit is %d; stage larger values before the commit", i, inline, MaxInline), errvalue.ErrLimit}
		}
	}
	if err := t.checkStaging(); err != nil {
		return nil, err
	}
	if t.ID == "" {
		t.ID = rand.Text()
	}
	t, err := t.withAuthorship()
	if err != nil {
		return nil, err
	}
	known, err := c.beforeCommit(ctx)
	if err != nil {
		return nil, errors.Join(err, ctx.Err())
	}
	expecting := signedwire.Expect(ctx, signedwire.Expected{ID: &t.ID, Class: t.Class, Accepts: t.isDraft})
	a, err := c.sendCommit(expecting, &ledgerpb.CommitRequest{Vault: c.vault, Id: t.ID, Ops: t.sent, Prove: true, KnownSize: known, Class: t.Class, DataSubject: t.DataSubject})
	if err != nil {
		return nil, c.commitError(ctx, t.ID, err)
	}
	r, err := c.receipt(ctx, t, known, a.Msg)
	if err != nil {
		return nil, &UnconfirmedError{t.ID, err} // and the server keeps what was staged, for who commits it again
	}
	for _, v := range t.staged {
		_ = c.Discard(ctx, v) // the transaction has it; what the server does not hear it finds out in an hour
	}
	return r, nil
}

// withAuthorship returns the transaction with its claimed actor and its reason as the last ops. It leaves t unchanged, for
// another attempt.
func (t *Tx) withAuthorship() (*Tx, error) {
	if t.Len() == 0 {
		return t, nil
	}
	if err := record.CheckAuthorship(t.ClaimedActor, t.Reason); err != nil {
		return nil, classify(connect.NewError(connect.CodeInvalidArgument, err))
	}
	full := *t
	full.ops, full.contents, full.sent = slices.Clip(t.ops), slices.Clip(t.contents), slices.Clip(t.sent)
	if t.ClaimedActor != "" {
		full.Append(Bytes([]byte(t.ClaimedActor)), record.TypeClaimedActor)
	}
	if t.Reason != "" {
		full.Append(Bytes([]byte(t.Reason)), record.TypeReason)
	}
	return &full, nil
}

// receipt verifies that the log has the transaction, as it was asked for.
func (c *Client) receipt(ctx context.Context, t *Tx, size uint64, a *ledgerpb.CommitResponse) (*Receipt, error) {
	r, err := c.proven(ctx, size, a.Proof, a.Consistency)
	if err != nil {
		return nil, err
	}
	claim, ok := r.Claim().(proof.RecordProven)
	if !ok {
		return nil, lie(fmt.Errorf("the proof is for %s, expected a proof of a transaction", r.Subject()))
	}
	tx, ok := claim.Record.Body.(*record.Tx)
	if !ok || tx.ID != t.ID {
		return nil, lie(fmt.Errorf("record %d is not the transaction with id %q", claim.Seq, t.ID))
	}
	if a.BoundClass && t.Class == "" && tx.Class != "" {
		err = c.checkBoundClass(ctx, claim.Seq, t.ops, tx.Class)
	} else {
		err = c.checkClass(ctx, claim.Seq, t.Class, tx.Class)
	}
	if err != nil {
		return nil, err
	}
	ops, err := c.storedOps(ctx, t, claim.Seq, a.Encrypted)
	if err != nil {
		return nil, err
	}
	if err := t.sameOps(&claim, tx, ops); err != nil {
		return nil, err
	}
	out := &Receipt{Seq: claim.Seq, Time: claim.Record.Time, Checkpoint: r.Checkpoint(), Note: r.Note(), Replayed: a.Replayed || claim.Seq < size, Proof: []byte(a.Proof), Ops: tx.Ops, Warnings: a.Warnings}
	if !a.Replayed {
		return out, nil
	}
	first, err := c.memory.verifier.Load().OpenCheckpoint([]byte(a.Checkpoint))
	if err == nil && first.Size <= claim.Seq {
		err = fmt.Errorf("a checkpoint over %d records does not cover record %d", first.Size, claim.Seq)
	}
	if err != nil {
		return nil, lie(err)
	}
	out.Checkpoint, out.Note = first, []byte(a.Checkpoint)
	if err := c.accept(ctx, known{first, out.Note}, ""); err != nil {
		return nil, err
	}
	return out, nil
}

// sameOps refuses a record that has other ops than the transaction that was sent. ops are those as they must be stored.
func (t *Tx) sameOps(claim *proof.RecordProven, tx *record.Tx, ops []record.Op) error {
	digest := record.NewReq(tx.Actor, t.ID, tx.Class, len(ops)) // the class was checked
	for i, op := range ops {
		if i < len(tx.Ops) { // the vault may cut values that are shorter
			op.Chunks = tx.Ops[i].Chunks
		}
		line, err := op.AppendRequest(nil)
		if err != nil {
			return fmt.Errorf("client: op %d: %w", i, err)
		}
		digest.Op(line)
	}
	if req := digest.Sum(); tx.Req != req {
		return lie(fmt.Errorf("record %d has the request hash %v, but the request sent has %v", claim.Seq, tx.Req, req))
	}
	if tx.Wide != nil && tx.Wide.Count != uint64(len(t.ops)) {
		return lie(fmt.Errorf("record %d has %d ops, but %d were sent", claim.Seq, tx.Wide.Count, len(t.ops)))
	}
	if tx.Wide == nil {
		lines, err := record.InlineOps(claim.Line)
		if err == nil {
			err = tx.VerifyReq(lines)
		}
		if err != nil {
			return lie(fmt.Errorf("the ops of record %d do not match its request: %w", claim.Seq, err))
		}
	}
	return nil
}

// isDraft reports whether a server asks for a signature on exactly this transaction.
func (t *Tx) isDraft(draft []record.Op) bool {
	return slices.EqualFunc(t.ops, draft, func(own, drafted record.Op) bool {
		own.Chunks = drafted.Chunks // the vault may cut values that are shorter
		want, err1 := own.AppendRequest(nil)
		got, err2 := drafted.AppendRequest(nil)
		return err1 == nil && err2 == nil && slices.Equal(got, want)
	})
}
