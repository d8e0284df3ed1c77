package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/server/filing"
	"graven/internal/server/routes"
	"graven/internal/server/uploads"
	"graven/internal/wire/ledgerpb"
)

func (l *ledgerService) Commit(ctx context.Context, r *connect.Request[ledgerpb.CommitRequest]) (*connect.Response[ledgerpb.CommitResponse], error) {
	if id := r.Header().Get(routes.IdempotencyHeader); id != "" {
		if r.Msg.Id != "" && r.Msg.Id != id {
			return nil, invalid("the header %s is %.100q, but the field id is %.100q; set only one of them", routes.IdempotencyHeader, id, r.Msg.Id)
		}
		r.Msg.Id = id
	}
	out, err := l.commit(ctx, r.Msg)
	return connect.NewResponse(out), err
}

// opMemory is about what an op takes in memory, however short it is on the line.
const opMemory = 256

func (l *ledgerService) commit(ctx context.Context, r *ledgerpb.CommitRequest) (*ledgerpb.CommitResponse, error) {
	c, err := l.transact(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.receipt, c.addProofs(c.view(), r.KnownSize)
}

// committed is a durable transaction whose receipt has no proofs yet.
type committed struct {
	receipt   *ledgerpb.CommitResponse
	prove     bool
	vault     *vault.Vault
	witnessed *ledger.View // nil if receipts do not wait for witnesses
}

// view returns the newest view under which the transaction may be proven.
func (c *committed) view() *ledger.View {
	if c.witnessed != nil {
		return c.witnessed
	}
	return c.vault.View()
}

// addProofs completes the receipt for a caller that knows a size of the log.
func (c *committed) addProofs(w *ledger.View, known uint64) (err error) {
	// The proof is of nothing but what the caller wrote.
	c.receipt.Proof, c.receipt.Consistency, err = proofIf(c.prove, w, known, func() ([]byte, error) { return prove.Record(w, c.receipt.Seq) })
	return err
}

// transact commits a transaction, and waits for witnesses if the vault requires that.
func (l *ledgerService) transact(ctx context.Context, r *ledgerpb.CommitRequest) (*committed, error) {
	d, err := l.s.desk(ctx, r.Vault)
	if err != nil {
		return nil, err
	}
	v, err := d.May(write, d.Scope(write)) // conditions alone are a record too
	if err != nil {
		return nil, err
	}
	ops := int64(len(r.Ops)) * opMemory
	if err := l.s.hold(d.who, ops); err != nil {
		return nil, err
	}
	defer l.s.charge(d.who, -ops)
	by := d.author(ctx)
	b := &builder{s: l.s, desk: d, vault: v, tx: &vault.Tx{Actor: by.Actor, Sign: by.Sign, ID: r.Id, Class: r.Class, DataSubject: r.DataSubject}}
	b.retains = retains(v)
	defer b.dropCopies()
	receipt, err := b.commit(context.WithValue(ctx, knownSizeKey{}, r.KnownSize), r)
	if errors.Is(err, uploads.ErrEnded) {
		err = b.happened(err)
	}
	if err != nil {
		for _, c := range b.staged {
			c.Discard() // does nothing if the transaction took it
		}
		return nil, d.Hush(err)
	}
	b.taken(ctx)
	receipt, w, err := l.s.confirmReceipt(ctx, v, receipt, r.KnownSize)
	if err != nil {
		return nil, err
	}
	out := &ledgerpb.CommitResponse{
		Seq: receipt.Seq, Size: receipt.Size, Root: receipt.Root.String(), Time: timestamppb.New(receipt.Time),
		Checkpoint: string(receipt.Checkpoint), Replayed: receipt.Replayed, Warnings: receipt.Warnings,
	}
	if r.Prove {
		out.BoundClass = !b.tx.FixedClass
		out.Encrypted, err = l.s.encryptedOps(ctx, v, receipt.Seq)
	}
	return &committed{receipt: out, prove: r.Prove, vault: v, witnessed: w}, err
}

// builder makes a transaction of messages.
type builder struct {
	vault  *vault.Vault
	s      *Server
	desk   *desk
	tx     *vault.Tx
	staged []vault.Content
	sent   []*uploads.Upload
	copies map[string]vault.Content // of uploads on other nodes, by id

	batches map[string][]eventfiling.Batch // the puts under the prefix of each stream

	// These are set only in a vault with retention. The last three say which kinds of values there are, companions aside.
	retains, encrypted, clear, unbound bool
}

func (b *builder) commit(ctx context.Context, r *ledgerpb.CommitRequest) (*vault.Receipt, error) {
	if r.Class != "" && slices.ContainsFunc(r.Ops, func(op *ledgerpb.Op) bool { return op.GetPut() != nil || op.GetAppend() != nil }) {
		if _, err := b.vault.CheckFiling(b.tx); err != nil { // before a value is staged
			return nil, err
		}
	}
	ops, ranges := r.Ops, 0
	for i, op := range ops {
		if op.GetRequireUnchanged() != nil {
			ranges++
		}
		if ranges > maxRanges {
			return nil, errreason.RequestOp.Errorf("ops[%d]: %w", i, &base.LimitError{Field: "requireUnchanged", Value: uint64(ranges), Limit: maxRanges})
		}
		if err := b.add(ctx, op, concludes(ops, i)); err != nil {
			return nil, errreason.RequestOp.Errorf("ops[%d]: %w", i, err)
		}
	}
	if b.tx.Len() == 0 {
		return nil, invalid("ops: at least one op is required")
	}
	b.tx.FixedClass = b.tx.Sign != nil || r.Prove && !b.verifiesBindings(ctx)
	if isProbe(ops) {
		if err := b.vault.Admits(b.tx); err != nil {
			return nil, err
		}
	}
	receipt, err := b.s.transact(ctx, b.vault, b.tx) // each op was allowed
	if err == nil && !receipt.Replayed {
		b.reportBatches(ctx, receipt.Seq)
	}
	return receipt, err
}

// verifiesBindings reports whether the record may get a bound class that a verifying client has not asked for. That costs
// the client a read, so it is only for clear text, which nothing but the disposal of its blocks can remove.
func (b *builder) verifiesBindings(ctx context.Context) bool {
	if !b.clear || b.encrypted || !routes.Prefers(bodyOf(ctx).request.Header, routes.PreferBoundClass) {
		return false
	}
	if b.unbound && b.tx.Class == "" { // its class could only be inherited, unless this is a retry from the time of a binding
		if _, retried, _ := b.vault.Used(b.tx.Actor, b.tx.ID); !retried { // the commit reports an error
			return false
		}
	}
	_, refused := b.desk.May(read, nil)
	_, needsPurpose := b.vault.Reads()
	return refused == nil && !needsPurpose
}

// isProbe reports whether a transaction begins with a put whose condition can never hold. A client
// sends one to learn what else would refuse the transaction, so the failed condition must not hide
// a write-once key that is taken.
func isProbe(ops []*ledgerpb.Op) bool {
	return ops[0].GetPut().GetIf().GetSeq() == record.MaxInt
}

// happened says of a transaction whose upload is gone that its id is in the log. Who sends it
// again because he heard no answer must not take it for one that never happened.
func (b *builder) happened(gone error) error {
	if b.tx.ID == "" {
		return gone
	}
	seq, used, err := b.vault.Used(b.tx.Actor, b.tx.ID)
	if err != nil || !used {
		return errors.Join(err, gone)
	}
	return &happenedError{base.ConflictError{ID: b.tx.ID, Seq: seq}}
}

type happenedError struct{ conflict base.ConflictError }

func (e *happenedError) Error() string {
	return fmt.Sprintf("id %q was used in record %d; the upload is gone, so the server cannot tell whether this is the same request", e.conflict.ID, e.conflict.Seq)
}

func (e *happenedError) Unwrap() error { return &e.conflict }

// valued is a message with a value.
type valued interface {
	proto.Message
	GetText() string
	GetBytes() []byte
	GetUpload() string
	GetDataSubject() string
	GetType() string
}

// content is the value of a message, which goes into a vault. key is nil for an append.
func (b *builder) content(ctx context.Context, v *vault.Vault, key []byte, m valued) (vault.Content, error) {
	subject := cmp.Or(m.GetDataSubject(), b.tx.DataSubject)
	// A companion is filed with the values that it describes, which only the commit knows.
	byKey := b.retains && (key != nil || !retain.KindOf(&record.Op{Kind: record.OpAppend, Type: m.GetType()}).IsCompanion())
	if byKey {
		encrypted, err := filing.Check(v, vault.Tx{Actor: b.tx.Actor, ID: b.tx.ID, Class: b.tx.Class, DataSubject: subject}, key)
		if err != nil {
			return vault.Content{}, err
		}
		bound, err := v.View().KeyBinding(key)
		if err != nil {
			return vault.Content{}, err
		}
		b.encrypted, b.clear, b.unbound = b.encrypted || encrypted, b.clear || !encrypted, b.unbound || bound.Class == ""
	}
	fields := m.ProtoReflect()
	switch one := fields.WhichOneof(fields.Descriptor().Oneofs().ByName("value")); {
	case one == nil: // a slip of the pen must not empty a key
		return vault.Content{}, invalid("expected a value in the field text, bytes or upload")
	case one.Name() == "upload":
		content, err := b.uploaded(ctx, m.GetUpload())
		if err != nil {
			return vault.Content{}, err
		}
		if subject := m.GetDataSubject(); subject != "" {
			return content.Encrypted("", subject), nil
		}
		return content, nil
	}
	value := m.GetBytes()
	if text := m.GetText(); text != "" {
		value = []byte(text)
	}
	if subject != "" {
		// The commit encrypts it or refuses it. Staging it for a class without encryption would write it to the disk.
		return vault.Bytes(value).Encrypted("", subject), nil
	}
	if byKey && len(value) > largeInline {
		return b.keep(v.StageKey(ctx, bytes.NewReader(value), b.tx.Class, key))
	}
	return b.keep(v.StageBytes(ctx, value, b.tx.Class))
}

// largeInline is the usual size above which a value is staged on disk. For a smaller one, StageKey would only copy it.
const largeInline = 256 << 10

// keep notes a staged value, so that it is discarded if the commit fails.
func (b *builder) keep(c vault.Content, err error) (vault.Content, error) {
	if err == nil {
		b.staged = append(b.staged, c)
	}
	return c, err
}

// target is a key that an op writes or depends on, which the caller may do to it, and the
// condition on it.
func (b *builder) target(a action, text string, raw []byte, c *ledgerpb.Condition) (v *vault.Vault, key []byte, cond *record.Cond, err error) {
	if key, err = keyOf(text, raw); err != nil {
		return nil, nil, nil, err
	}
	if v, err = b.desk.May(a, key); err != nil {
		return nil, nil, nil, err
	}
	cond, err = condOf(c)
	return v, key, cond, err
}

// add adds an op to the transaction. See [concludes] for its last argument.
func (b *builder) add(ctx context.Context, op *ledgerpb.Op, concludes bool) error {
	tx := b.tx
	switch op := op.GetOp().(type) {
	case *ledgerpb.Op_Put:
		v, key, cond, err := b.target(write, op.Put.Key, op.Put.Key64, op.Put.If)
		if err != nil {
			return err
		}
		content, err := b.content(ctx, v, key, op.Put)
		if err != nil {
			return err
		}
		tx.Put(key, content, vault.PutOptions{Type: op.Put.Type, If: cond})
		b.noteBatch(key, op.Put)
	case *ledgerpb.Op_Delete:
		_, key, cond, err := b.target(write, op.Delete.Key, op.Delete.Key64, op.Delete.If)
		if err != nil {
			return err
		}
		tx.Delete(key, vault.DeleteOptions{If: cond, AllowAbsent: op.Delete.AllowAbsent})
	case *ledgerpb.Op_Append:
		v, err := b.mayAppend(op.Append, concludes)
		if err != nil {
			return err
		}
		content, err := b.content(ctx, v, nil, op.Append)
		if err != nil {
			return err
		}
		tx.Append(content, op.Append.Type)
	case *ledgerpb.Op_Require:
		_, key, cond, err := b.target(read, op.Require.Key, op.Require.Key64, op.Require.If)
		if err == nil && cond == nil {
			err = invalid("expected a condition in the field if")
		}
		if err != nil {
			return err
		}
		tx.Require(key, *cond)
	case *ledgerpb.Op_RequireUnchanged:
		from, to := op.RequireUnchanged.From64, op.RequireUnchanged.To64
		if _, err := b.desk.May(read, within(from, to)); err != nil {
			return err
		}
		if len(to) > 0 && bytes.Compare(from, to) >= 0 { // this always holds, and was meant to say something
			return invalid("requireUnchanged: from64 %q does not come before to64 %q", from, to)
		}
		tx.RequireUnchanged(from, to, op.RequireUnchanged.Since)
	default:
		return invalid("expected one of put, delete, append, require and requireUnchanged")
	}
	return nil
}

// within is what all keys of [from, to) begin with, as far as that follows from the bounds.
func within(from, to []byte) []byte {
	n := 0
	for n < len(from) && n < len(to) && from[n] == to[n] {
		n++
	}
	if len(to) == n+1 && len(from) > n && from[n]+1 == to[n] { // [a/, a0) are the keys that begin with a/
		n++
	}
	return from[:n]
}

// condOf is a condition, nil if there is none.
func condOf(c *ledgerpb.Condition) (*record.Cond, error) {
	if c == nil {
		return nil, nil
	}
	switch c := c.Condition.(type) {
	case *ledgerpb.Condition_Absent:
		if c.Absent {
			return &record.Cond{Kind: record.Absent}, nil
		}
	case *ledgerpb.Condition_Present:
		if c.Present {
			return &record.Cond{Kind: record.Present}, nil
		}
	case *ledgerpb.Condition_Seq:
		return &record.Cond{Kind: record.AtSeq, Seq: c.Seq}, nil
	case *ledgerpb.Condition_Value:
		id, err := record.ParseID(c.Value)
		if err != nil {
			return nil, invalid("if.value: %v", err)
		}
		return &record.Cond{Kind: record.HasValue, Value: id}, nil
	}
	return nil, invalid("if: expected absent: true, present: true, seq, or value")
}
