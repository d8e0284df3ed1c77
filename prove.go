package graven

import (
	"fmt"

	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// ProveKey makes the proof of the version of key that is in force in this view,
// or that the key is absent: a file that [proof.Verifier] checks without the
// vault. In the newest view that is a proof of present or absent. In an older one
// it is a proof of the past, from what the newest state says of the key: at a
// position, or at the time that the view was asked for.
func (w *View) ProveKey(key []byte) ([]byte, error) {
	if !w.newest {
		return w.provePast(key, false)
	}
	p, err := w.keyProof(key)
	if err != nil {
		return nil, err
	}
	if p.Path, err = w.inclusion(w.head.Size - 1); err != nil {
		return nil, err
	}
	return p.Encode()
}

// keyProof is a proof of a key under the newest commit, without the path of that.
func (w *View) keyProof(key []byte) (p proof.KeyProof, err error) {
	if len(key) == 0 {
		return p, fmt.Errorf("%w: a key must not be empty", ErrInvalid)
	}
	if len(key) > record.MaxKey {
		return p, &LimitError{Field: "key", Value: uint64(len(key)), Limit: record.MaxKey}
	}
	stored := w.stored(key)
	p = proof.KeyProof{Space: w.space, Key: key, Commit: w.commit, Checkpoint: w.note}
	if p.State, err = w.state.Prove(stored); err != nil {
		return p, w.ledger.damaged(err)
	}
	leaf, ok, err := w.state.Get(stored)
	if err != nil || !ok {
		return p, w.ledger.damaged(err)
	}
	p.Op, err = w.opLine(stored, leaf.Seq, leaf.Digest)
	return p, err
}

// ProveRecord makes the C2SP tlog-proof that record seq is in the log, with
// the record's bytes in its extra line.
func (w *View) ProveRecord(seq uint64) ([]byte, error) {
	line, err := w.Record(seq)
	if err != nil {
		return nil, err
	}
	path, err := w.inclusion(seq)
	if err != nil {
		return nil, err
	}
	return proof.EncodeRecordProof(line, seq, path, w.note), nil
}

// ProveOp makes the proof of one op of the transaction in record seq, counted from
// 0, without the others of a wide transaction.
func (w *View) ProveOp(seq, number uint64) ([]byte, error) {
	_, tx, err := w.transaction(seq)
	if err != nil {
		return nil, err
	}
	count := uint64(len(tx.Ops))
	if tx.Wide != nil {
		count = tx.Wide.Count
	}
	if number >= count {
		return nil, fmt.Errorf("op %d of record %d: %w: the record has %d ops", number, seq, ErrNotFound, count)
	}
	p := proof.OpProof{Number: number, Checkpoint: w.note}
	if p.Evidence, err = w.evidence(seq, number); err != nil {
		return nil, err
	}
	if p.Path, err = w.inclusion(seq); err != nil {
		return nil, err
	}
	return p.Encode(seq), nil
}

// ProveSigned makes the proof that the transaction in record seq carries its
// actor's signature, with all that the signature is of: [proof.Result.CheckActor]
// verifies it. It holds every op of a wide transaction.
func (w *View) ProveSigned(seq uint64) ([]byte, error) {
	line, tx, err := w.transaction(seq)
	if err != nil {
		return nil, err
	}
	if tx.Sig == nil {
		return nil, fmt.Errorf("%w: the transaction in record %d is not signed, so there is no signature to prove", ErrNotFound, seq)
	}
	p := proof.SignedProof{Record: line, Checkpoint: w.note}
	if tx.Wide != nil {
		if tx.Wide.Size > proof.MaxFile/2 {
			return nil, &LimitError{Field: "op lines in one proof", Value: tx.Wide.Size, Limit: proof.MaxFile / 2}
		}
		if p.Ops, err = w.opLines(seq); err != nil {
			return nil, err
		}
	}
	if p.Genesis, err = w.Record(0); err != nil {
		return nil, err
	}
	if p.Path, err = merkle.MultiProof([]uint64{0, seq}, w.head.Size, w.hashes()); err != nil {
		return nil, w.ledger.damaged(err)
	}
	return p.Encode(seq), nil
}

// ProveConsistency makes the proof that the log's first oldSize records are still
// what they were: with an older checkpoint in hand anybody sees that the log only
// grew.
func (w *View) ProveConsistency(oldSize uint64) ([]byte, error) {
	if oldSize == 0 || oldSize > w.head.Size {
		return nil, fmt.Errorf("size %d: %w: expected 1 to %d", oldSize, ErrNotFound, w.head.Size)
	}
	p := proof.ConsistencyProof{Size: oldSize, Checkpoint: w.note}
	var err error
	if p.Root, err = merkle.RootFrom(oldSize, w.hashes()); err != nil {
		return nil, w.ledger.damaged(err)
	}
	if p.Path, err = merkle.ConsistencyProof(oldSize, w.head.Size, w.hashes()); err != nil {
		return nil, w.ledger.damaged(err)
	}
	return p.Encode(), nil
}

// inclusion is the audit path of a record in the view's tree. A damaged tile
// under it is made again from the log: tiles are derived.
func (w *View) inclusion(seq uint64) ([]merkle.Hash, error) {
	path, err := merkle.InclusionProof(seq, w.head.Size, w.hashes())
	if err != nil {
		return nil, w.ledger.damaged(err)
	}
	return path, nil
}

// firstReceipt is the receipt that the transaction of record seq got when it
// became durable: against the commit that ended its group.
func (w *View) firstReceipt(seq uint64) (*Receipt, error) {
	at, err := w.timeOf(seq)
	if err != nil {
		return nil, err
	}
	for s := seq + 1; s < w.head.Size; s++ {
		line, err := w.Record(s)
		if err != nil {
			return nil, err
		}
		f, err := record.ParseFrame(line)
		if err != nil {
			return nil, fmt.Errorf("%w: record %d: %w", ErrDamaged, s, err)
		}
		if f.Kind != "commit" {
			continue
		}
		then, err := w.signedAt(f, line)
		if err != nil {
			return nil, err
		}
		return &Receipt{
			Seq: seq, Size: s + 1, Root: then.head.Root, Time: at, Commit: line, Checkpoint: then.note, Replayed: true, view: then,
		}, nil
	}
	return nil, fmt.Errorf("%w: no commit follows record %d", ErrDamaged, seq)
}

// Resource is what a client of the C2SP tlog-tiles protocol fetches, exactly as
// it goes over the wire: "checkpoint", "tile/<L>/<N>[.p/<W>]",
// "tile/entries/<N>[.p/<W>]"; and, which is none of it, "handover": see ProveHandover. A path that is not in the canonical form, or that
// the view's size does not reach, is [ErrNotFound]. Where others cosign the vault's
// checkpoints, the checkpoint is the newest that they have signed: see [Vault.Endorse].
func (w *View) Resource(path string) (body []byte, contentType string, err error) {
	if path == "checkpoint" {
		return w.served().Checkpoint(), "text/plain; charset=utf-8", nil
	}
	if path == "handover" {
		body, err = w.ProveHandover()
		return body, "text/plain; charset=utf-8", err
	}
	const binary = "application/octet-stream"
	tile, width, entries, err := merkle.ParseTilePath(path)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w: %w", path, ErrNotFound, err)
	}
	have := merkle.PartialWidth(tile.Level, w.head.Size)
	if full := w.head.Size >> (merkle.TileHeight * (uint(tile.Level) + 1)); tile.Index < full {
		have = merkle.TileWidth
	} else if tile.Index > full {
		have = 0
	}
	if width > have {
		return nil, "", fmt.Errorf("%s: %w: at size %d the tile has only %d hashes", path, ErrNotFound, w.head.Size, have)
	}
	if entries {
		body, err = w.bundle(tile.Index*merkle.TileWidth, width)
		return body, binary, err
	}
	ids := make([]merkle.NodeID, width)
	for i := range ids {
		ids[i] = merkle.NodeID{Level: tile.Level * merkle.TileHeight, Index: tile.Index*merkle.TileWidth + uint64(i)}
	}
	hashes, err := w.hashes().ReadHashes(ids)
	if err != nil {
		return nil, "", w.ledger.damaged(err)
	}
	return merkle.TileBytes(hashes), binary, nil
}

// bundle is the entry bundle of width records from first on.
func (w *View) bundle(first uint64, width int) ([]byte, error) {
	var out []byte
	for seq := first; seq < first+uint64(width); seq++ {
		line, err := w.Record(seq)
		if err != nil {
			return nil, err
		}
		out = append(out, byte(len(line)>>8), byte(len(line)))
		out = append(out, line...)
	}
	return out, nil
}
