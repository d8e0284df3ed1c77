package prove

import (
	"bytes"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Key makes the proof of the version of key that is in force in this view,
// or that the key is absent: a file that [proof.Verifier] checks without the
// vault. In the newest view that is a proof of present or absent. In an older one
// it is a proof of the past, from what the newest state says of the key: at a
// position, or at the time that the view was asked for.
func Key(w *ledger.View, key []byte) ([]byte, error) {
	if !w.IsNewest() {
		return provePast(w, key, false)
	}
	p, err := keyProof(w, key)
	if err != nil {
		return nil, err
	}
	if p.Path, err = inclusion(w, w.Head().Size-1); err != nil {
		return nil, err
	}
	return p.Encode()
}

// keyProof is a proof of a key under the newest commit, without the path of that.
func keyProof(w *ledger.View, key []byte) (p proof.KeyProof, err error) {
	if len(key) == 0 {
		return p, fmt.Errorf("%w: a key must not be empty", base.ErrInvalid)
	}
	if len(key) > record.MaxKey {
		return p, &base.LimitError{Field: "key", Value: uint64(len(key)), Limit: record.MaxKey}
	}
	stored := w.Stored(key)
	p = proof.KeyProof{Space: w.Space(), Key: key, Commit: w.CommitText(), Checkpoint: w.Note()}
	if p.State, err = w.State().Prove(stored); err != nil {
		return p, w.Ledger().Damaged(err)
	}
	if leaf := p.State.Leaf; leaf != nil && bytes.Equal(leaf.Key, stored) {
		p.Op, err = w.OpLine(stored, leaf.Seq, leaf.Digest)
	}
	return p, err
}

// Record makes the C2SP tlog-proof that record seq is in the log, with
// the record's bytes in its extra line.
func Record(w *ledger.View, seq uint64) ([]byte, error) {
	line, err := w.Record(seq)
	if err != nil {
		return nil, err
	}
	path, err := inclusion(w, seq)
	if err != nil {
		return nil, err
	}
	return proof.EncodeRecordProof(line, seq, path, w.Note()), nil
}

// Op makes the proof of one op of the transaction in record seq, counted from
// 0, without the others of a wide transaction.
func Op(w *ledger.View, seq, number uint64) ([]byte, error) {
	_, tx, err := w.Transaction(seq)
	if err != nil {
		return nil, err
	}
	count := uint64(len(tx.Ops))
	if tx.Wide != nil {
		count = tx.Wide.Count
	}
	if number >= count {
		return nil, fmt.Errorf("op %d of record %d: %w: the record has %d ops", number, seq, base.ErrNotFound, count)
	}
	p := proof.OpProof{Number: number, Checkpoint: w.Note()}
	if p.Evidence, err = evidence(w, seq, number); err != nil {
		return nil, err
	}
	if p.Path, err = inclusion(w, seq); err != nil {
		return nil, err
	}
	return p.Encode(seq), nil
}

// Signed makes the proof that the transaction in record seq carries its
// actor's signature, with all that the signature is of: [proof.Result.CheckActor]
// verifies it. It holds every op of a wide transaction.
func Signed(w *ledger.View, seq uint64) ([]byte, error) {
	line, tx, err := w.Transaction(seq)
	if err != nil {
		return nil, err
	}
	if tx.Sig == nil {
		return nil, fmt.Errorf("%w: the transaction in record %d is not signed, so there is no signature to prove", base.ErrNotFound, seq)
	}
	p := proof.SignedProof{Record: line, Checkpoint: w.Note()}
	if tx.Wide != nil {
		if tx.Wide.Size > proof.MaxFile/2 {
			return nil, &base.LimitError{Field: "op lines in one proof", Value: tx.Wide.Size, Limit: proof.MaxFile / 2}
		}
		if p.Ops, err = w.OpLines(seq); err != nil {
			return nil, err
		}
	}
	if len(w.Authority().Predecessors()) > 0 {
		if p.Handover, err = Handover(w); err != nil {
			return nil, err
		}
	}
	if p.Genesis, err = w.Record(0); err != nil {
		return nil, err
	}
	if p.Path, err = merkle.MultiProof([]uint64{0, seq}, w.Head().Size, w.Hashes()); err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	return p.Encode(seq), nil
}

// Consistency makes the proof that the log's first oldSize records are still
// what they were: with an older checkpoint in hand anybody sees that the log only
// grew.
func Consistency(w *ledger.View, oldSize uint64) ([]byte, error) {
	if oldSize == 0 || oldSize > w.Head().Size {
		return nil, fmt.Errorf("size %d: %w: expected 1 to %d", oldSize, base.ErrNotFound, w.Head().Size)
	}
	p := proof.ConsistencyProof{Size: oldSize, Checkpoint: w.Note()}
	var err error
	if p.Root, err = merkle.RootFrom(oldSize, w.Hashes()); err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	if p.Path, err = merkle.ConsistencyProof(oldSize, w.Head().Size, w.Hashes()); err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	return p.Encode(), nil
}

// inclusion is the audit path of a record in the view's tree. A damaged tile
// under it is made again from the log: tiles are derived.
func inclusion(w *ledger.View, seq uint64) ([]merkle.Hash, error) {
	path, err := merkle.InclusionProof(seq, w.Head().Size, w.Hashes())
	if err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	return path, nil
}

// Resource is what a client of the C2SP tlog-tiles protocol fetches, exactly as
// it goes over the wire: "checkpoint", "tile/<L>/<N>[.p/<W>]",
// "tile/entries/<N>[.p/<W>]"; and, which is none of it, "handover": see ProveHandover. A path that is not in the canonical form, or that
// the view's size does not reach, is [base.ErrNotFound]. Where others cosign the vault's
// checkpoints, the checkpoint is the newest that they have signed: see [vault.Vault.Endorse].
func Resource(w *ledger.View, path string) (body []byte, contentType string, err error) {
	if path == "checkpoint" {
		return w.Served().Checkpoint(), "text/plain; charset=utf-8", nil
	}
	if path == "handover" {
		body, err = Handover(w)
		return body, "text/plain; charset=utf-8", err
	}
	const binary = "application/octet-stream"
	tile, width, entries, err := merkle.ParseTilePath(path)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w: %w", path, base.ErrNotFound, err)
	}
	have := merkle.PartialWidth(tile.Level, w.Head().Size)
	if full := w.Head().Size >> (merkle.TileHeight * (uint(tile.Level) + 1)); tile.Index < full {
		have = merkle.TileWidth
	} else if tile.Index > full {
		have = 0
	}
	if width > have {
		return nil, "", fmt.Errorf("%s: %w: at size %d the tile has only %d hashes", path, base.ErrNotFound, w.Head().Size, have)
	}
	if entries {
		body, err = bundle(w, tile.Index*merkle.TileWidth, width)
		return body, binary, err
	}
	ids := make([]merkle.NodeID, width)
	for i := range ids {
		ids[i] = merkle.NodeID{Level: tile.Level * merkle.TileHeight, Index: tile.Index*merkle.TileWidth + uint64(i)}
	}
	hashes, err := w.Hashes().ReadHashes(ids)
	if err != nil {
		return nil, "", w.Ledger().Damaged(err)
	}
	return merkle.TileBytes(hashes), binary, nil
}

// bundle is the entry bundle of width records from first on.
func bundle(w *ledger.View, first uint64, width int) ([]byte, error) {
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

// Handover makes the proof of the key that the log has now, for those who know it by
// an older one: see [proof.Verifier.Follow].
func Handover(w *ledger.View) ([]byte, error) {
	if w.Authority().Lacks != "" {
		return nil, fmt.Errorf("%w: %s", base.ErrUnsupported, w.Authority().Lacks)
	}
	p := proof.HandoverProof{Succession: w.Authority().Succession(), Checkpoint: w.Note()}
	var seqs []uint64
	for a := w.Authority(); a != nil; a = a.Before {
		seqs = append(seqs, a.Seq)
	}
	var err error
	if p.Path, err = together(w.WithoutTime(), seqs...); err != nil {
		return nil, err
	}
	return p.Encode(), nil
}

// Version returns a live entry of a view as its proof describes it.
func Version(w *ledger.View, e ledger.Entry) (proof.Version, error) {
	var lines [][]byte
	stored := w.Stored(e.Key)
	path, err := w.State().Prove(stored)
	if err != nil {
		return proof.Version{}, w.Ledger().Damaged(err)
	}
	if leaf := path.Leaf; leaf != nil && leaf.Seq == e.Seq { // it need not read all of a wide transaction
		lines = make([][]byte, 1)
		lines[0], err = w.OpLine(stored, leaf.Seq, leaf.Digest)
	} else {
		lines, err = w.OpLines(e.Seq)
	}
	if err != nil {
		return proof.Version{}, err
	}
	for _, line := range lines {
		if op, err := record.ParseOp(line); err == nil && op.Kind == record.OpPut && op.Space == w.Space() && bytes.Equal(op.Key, e.Key) {
			return proof.Version{Seq: e.Seq, N: e.N, Live: true, Value: op.Value, Size: op.Size, Type: op.Type, Enc: op.Enc, Op: bytes.Clone(line)}, nil
		}
	}
	return proof.Version{}, fmt.Errorf("%w: record %d does not put key %s", base.ErrDamaged, e.Seq, base.KeyText(e.Key))
}
