package lanes

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Origin says which lane wrote a version of a key.
type Origin struct {
	Name, Key string // of the lane
	Seq       uint64 // home's record
	Resolved  bool   // the write was a conflict, and a person took the lane's side
	Op        proof.OpProven
	// Proof proves Op under the lane's key. [proof.Verifier] checks it without home or the device.
	Proof []byte
}

func readReceipt(w Reader, lane string, seq uint64) (*receipt, error) {
	e, err := w.Get(keyFor(receiptsFolder, lane, seq))
	if err != nil {
		return nil, err
	}
	r := &receipt{}
	if err := load(w, e, r); err != nil {
		return nil, err
	}
	if IDOf(r.Key) != lane {
		return nil, fmt.Errorf("%w: the receipt %s has the key of another lane", base.ErrDamaged, e.Key)
	}
	return r, nil
}

// verify checks the receipt's proof against the lane's key.
func (r *receipt) verify() (*proof.Result, proof.RecordProven, error) {
	return verifyAs[proof.RecordProven](r.Key, []byte(r.Proof))
}

func verifyAs[C proof.Claim](vkey string, file []byte) (result *proof.Result, claim C, err error) {
	verifier, err := proof.NewVerifier(vkey)
	if err == nil {
		result, err = verifier.Verify(file)
	}
	if err != nil {
		return nil, claim, err
	}
	claim, ok := result.Claim().(C)
	if !ok {
		return nil, claim, fmt.Errorf("%w: a lane's proof is about %s", proof.ErrSubject, result.Subject())
	}
	return result, claim, nil
}

// OriginOf returns the verified origin of a key's newest version, which may be a delete. If no lane wrote that version,
// the error is [base.ErrNotFound].
func OriginOf(w Reader, key []byte) (*Origin, error) {
	e, err := newest(w.History(key))
	if err != nil {
		return nil, err
	}
	if e.Seq == 0 {
		return nil, fmt.Errorf("key %q: %w", key, base.ErrNotFound)
	}
	if e.Seq >= Provisional {
		return nil, fmt.Errorf("the merge of key %q: %w: its newest version is provisional", key, base.ErrNotFound)
	}
	return OriginOfVersion(w, e)
}

// OriginOfVersion is [OriginOf] for any version in home's log.
func OriginOfVersion(w Reader, e ledger.Entry) (*Origin, error) {
	key := e.Key
	ops, err := w.Ops(e.Seq)
	if err != nil {
		return nil, err
	}
	last := ops[len(ops)-1].Key
	lane, seq, merged := parseKey(receiptsFolder, last)
	resolved := false
	if !merged {
		lane, seq, resolved = parseKey(resolvedFolder, last)
	}
	if !merged && !resolved || Reserved(key) {
		return nil, fmt.Errorf("the lane of key %q: %w: record %d was written at home", key, base.ErrNotFound, e.Seq)
	}
	r, err := readReceipt(w, lane, seq)
	if err != nil {
		return nil, err
	}
	o := &Origin{Name: r.Name, Key: r.Key, Seq: e.Seq, Resolved: resolved}
	if o.Proof, err = r.proveWrite(key); err != nil {
		return nil, err
	}
	if _, o.Op, err = verifyAs[proof.OpProven](r.Key, o.Proof); err != nil {
		return nil, err
	}
	if same, err := wrote(w, &o.Op.Op, e); err != nil {
		return nil, err
	} else if !same || o.Op.Seq != seq {
		return nil, fmt.Errorf("%w: record %d claims to come from lane %s, but the lane signed another write of key %q", proof.ErrValue, e.Seq, r.Name, key)
	}
	return o, nil
}

// wrote reports whether a version of home is what an op of a lane wrote.
func wrote(w Reader, op *record.Op, e ledger.Entry) (bool, error) {
	if !e.Live || !op.HasValue() || e.Value == op.Value {
		return e.Live == op.HasValue(), nil
	}
	r, err := stream(w.Open(e)) // home may have encrypted it
	if err != nil {
		return false, err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, r)
	return record.ID(sum.Sum(nil)) == op.Value, err
}

// proveWrite turns the proof of a transaction into the proof of its op that writes a key.
func (r *receipt) proveWrite(key []byte) ([]byte, error) {
	result, rec, err := r.verify()
	if err != nil {
		return nil, err
	}
	lines, err := record.InlineOps(rec.Line)
	if r.Ops != "" {
		lines, err = record.WideOps([]byte(r.Ops))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the ops in a lane's receipt: %w", base.ErrDamaged, err)
	}
	i := slices.IndexFunc(lines, func(line []byte) bool {
		op, err := record.ParseOp(line)
		return err == nil && op.Kind.WritesKey() && op.Space == record.SpaceUser && bytes.Equal(op.Key, key)
	})
	if i < 0 {
		return nil, fmt.Errorf("%w: record %d of lane %s does not write key %q", proof.ErrSubject, rec.Seq, r.Name, key)
	}
	p := proof.OpProof{Number: uint64(i), Evidence: proof.Evidence{Record: rec.Line}, Checkpoint: result.Note()}
	// In a C2SP tlog-proof, the lines before the first empty one that are hashes make up the path.
	head, _, _ := strings.Cut(r.Proof, "\n\n")
	for line := range strings.SplitSeq(head, "\n") {
		if hash, err := merkle.ParseHash(line); err == nil {
			p.Path = append(p.Path, hash)
		}
	}
	if r.Ops != "" {
		digests := leaves(merkle.LeafHashes(lines))
		p.Evidence.Op, p.Evidence.Number = lines[i], p.Number
		if p.Evidence.Siblings, err = merkle.InclusionProof(p.Number, uint64(len(lines)), digests); err != nil {
			return nil, err
		}
	}
	return p.Encode(rec.Seq), nil
}

// leaves is a Merkle tree in memory.
type leaves []merkle.Hash

// ReadHashes implements [merkle.HashReader].
func (l leaves) ReadHashes(ids []merkle.NodeID) (hashes []merkle.Hash, err error) {
	for _, id := range ids {
		hashes = append(hashes, merkle.RootOf(l[id.Index<<id.Level:(id.Index+1)<<id.Level]))
	}
	return hashes, nil
}
