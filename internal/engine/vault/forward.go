package vault

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/signingkeys"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// A transaction that came to a replica which does not lead goes on to the leader as a line of
// JSON, its request lines, and the frames of its values, in the order of its ops:
//
//	{"actor":…,"id":…,"class":…,"sig":…,"ops":2,"absentOK":[…],"staged":{…}}\n
//	{"op":"put","key":…}\n
//	{"op":"delete","key":…}\n
//	sha256:… 5\n
//	hello\n

// forwarded is the first line.
type forwarded struct {
	Actor    string                 `json:"actor"`
	ID       string                 `json:"id,omitempty"`
	Class    string                 `json:"class,omitempty"`
	Sig      *record.Sig            `json:"sig,omitempty"`
	Ops      int                    `json:"ops"`
	AbsentOK []int                  `json:"absentOK,omitempty"` // ops that may delete what is absent
	Staged   map[int]block.Uploaded `json:"staged,omitempty"`   // values that went ahead, by op

	Retention bool             `json:"retention,omitempty"`
	DataKeys  []retain.DataKey `json:"bindings,omitempty"`
	Shared    []sharedBatch    `json:"shared,omitempty"`
	Fence     string           `json:"fence,omitempty"`
	Inherited inheritance      `json:"inherited,omitzero"`
}

// forward lets the leader commit a request, and waits until this replica has it. unanswered says that this
// call has already made an attempt, so a record that exists may be its own.
func (rep *replication) forward(ctx context.Context, r *Request, unanswered bool) (*Receipt, error) {
	head := forwarded{Actor: r.actor, ID: r.id, Class: r.class, Sig: r.sig, Ops: len(r.Ops), Retention: r.retention, DataKeys: r.dataKeys, Shared: r.shared, Fence: r.fence, Inherited: r.inherited}
	var blocks []record.Block
	for i := range r.Ops {
		if r.absentOK[i] {
			head.AbsentOK = append(head.AbsentOK, i)
		}
		if up := r.Contents[i].upload; up != nil {
			if head.Staged == nil {
				head.Staged = map[int]block.Uploaded{}
			}
			head.Staged[i] = *up
			if !up.Known || rep.ledger.Blocks.Where(up.Block.ID) != block.Evicted { // the leader knows it too, and a write must not need the archive
				blocks = append(blocks, up.Block)
			}
		}
	}
	text, err := json.Marshal(head)
	if err != nil {
		return nil, err
	}
	text = append(text, '\n')
	for _, line := range r.lines {
		text = append(append(text, line...), '\n')
	}
	for i := range r.Contents {
		if c := &r.Contents[i]; c.bytes != nil {
			text = block.AppendFrame(text, block.Artifact{ID: c.id, Bytes: c.bytes})
		}
	}
	ctx, replayed := WatchReplay(ctx)
	for {
		seq, err := rep.shared.Forward(ctx, text, blocks, rep.ledger.Blocks.OpenFile)
		if errors.Is(err, base.ErrUnknown) && r.id != "" && ctx.Err() == nil {
			unanswered = true
			continue // the id sees to it that it happens once
		}
		if err != nil {
			return nil, err
		}
		receipt, err := rep.receiptOf(ctx, seq)
		if err == nil {
			receipt.Replayed = replayed.Load() && !unanswered
		}
		return receipt, err
	}
}

// receiptOf waits until this replica has a record that the leader has committed.
func (rep *replication) receiptOf(ctx context.Context, seq uint64) (*Receipt, error) {
	if _, err := rep.vault.Await(ctx, seq); err != nil {
		return nil, fmt.Errorf("record %d was committed, but this replica does not have it yet: %w: %w", seq, base.ErrUnknown, err)
	}
	receipt, err := firstReceipt(rep.ledger.View(), seq)
	if err != nil {
		return nil, err
	}
	receipt.Replayed = false
	return receipt, nil
}

// CommitForwarded commits a transaction that came to another replica, and returns its record.
// Errors are those of [Vault.Commit]; [base.ErrNotLeader]: it must go somewhere else.
func (v *Vault) CommitForwarded(ctx context.Context, text []byte) (seq uint64, err error) {
	if err := v.Writable(); err != nil {
		return 0, err
	}
	if !v.replica.leads() {
		return 0, fmt.Errorf("vault %q: %w", v.ledger.Name, base.ErrNotLeader)
	}
	if len(v.Head()) == 0 {
		return 0, fmt.Errorf("vault %q: %w: %w", v.ledger.Name, base.ErrRefused, signingkeys.ErrSignerAhead)
	}
	if bytes.HasPrefix(text, []byte(DocumentPrefix)) {
		return v.replica.enactForwarded(ctx, text)
	}
	if bytes.HasPrefix(text, []byte(sealRequest)) {
		return v.sealForwarded(ctx, text)
	}
	var head forwarded
	tx, err := v.replica.unforward(text, &head)
	if err != nil {
		return 0, fmt.Errorf("a transaction from another replica: %w: %w", base.ErrInvalid, err)
	}
	r, err := v.prepare(tx, head.Inherited)
	if err != nil {
		return 0, err
	}
	r.fence = head.Fence
	receipt, err := v.committer.transact(ctx, r, nil)
	if err != nil {
		return 0, err
	}
	NoteReplay(ctx, receipt.Replayed)
	return receipt.Seq, nil
}

// unforward reads what forward wrote.
func (r *replication) unforward(text []byte, head *forwarded) (*Tx, error) {
	first, rest, _ := bytes.Cut(text, []byte{'\n'})
	if err := json.Unmarshal(first, head); err != nil {
		return nil, err
	}
	tx := &Tx{Actor: head.Actor, ID: head.ID, Class: head.Class, retention: head.Retention, dataKeys: head.DataKeys, shared: head.Shared}
	if head.Sig != nil {
		tx.Sign = func(record.VaultID, record.ID) (record.Sig, error) { return *head.Sig, nil }
	}
	for i := range head.Ops {
		line, after, ok := bytes.Cut(rest, []byte{'\n'})
		if !ok {
			return nil, fmt.Errorf("%d ops, expected %d", i, head.Ops)
		}
		op, err := record.ParseRequest(line)
		if err != nil {
			return nil, fmt.Errorf("op %d: %w", i, err)
		}
		tx.Add(op, Content{}, false)
		rest = after
	}
	for _, i := range head.AbsentOK {
		if i < 0 || i >= len(tx.ops) {
			return nil, fmt.Errorf("absentOK: there is no op %d", i)
		}
		tx.absentOK[i] = true
	}
	for i := range tx.ops {
		op := &tx.ops[i]
		if !op.HasValue() {
			continue
		}
		if up, ok := head.Staged[i]; ok {
			// That the block is here, and is what it says, its admission shows.
			if op.Chunks == nil || *op.Chunks != up.List || op.Value != up.Whole || op.Size != up.Size {
				return nil, fmt.Errorf("op %d refers to a different value than the one that was staged", i)
			}
			tx.contents[i] = Content{id: up.Whole, size: up.Size, upload: &up, vault: r.vault}
			continue
		}
		id, size, n, err := block.ParseFrameHeader(rest)
		if err != nil {
			return nil, fmt.Errorf("value of op %d: %w", i, err)
		}
		if size >= int64(len(rest)-n) || id != op.Value {
			return nil, fmt.Errorf("value of op %d: %d bytes of %v, expected all of %v", i, len(rest)-n, id, op.Value)
		}
		value := rest[n : n+int(size) : n+int(size)]
		if record.IDOf(value) != id {
			return nil, fmt.Errorf("value of op %d does not match its hash", i)
		}
		tx.contents[i] = Content{id: id, size: uint64(size), bytes: value}
		rest = rest[n+int(size)+1:]
	}
	return tx, nil
}
