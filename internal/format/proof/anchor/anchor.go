// Package anchor verifies that another transparency log contains a vault's signed checkpoint.
//
// # Model
//
// The evidence is a C2SP tlog-proof of the other log, whose extra line holds the entry. The entry is one of two things:
//
//	the signed checkpoint itself       in a log that accepts any entry, such as one built with Tessera
//	a transaction that puts its [Key]  in another Graven vault
//
// Inclusion alone proves no time. A time comes from the cosignatures of witnesses that the verifier trusts, or from the
// other vault's record if the verifier trusts that vault's clock. docs/format.md §30 has the formats.
//
// # Example
//
//	result, err := anchor.Verify(receipt, checkpoint, anchor.Trust{Logs: []proof.VKey{key}})
package anchor

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// MaxReceipt bounds a tlog-proof in bytes.
const MaxReceipt = 1 << 20

// KeyPrefix begins the keys under which a vault keeps the checkpoints of other vaults.
const KeyPrefix = "anchors/"

// Key returns the key under which another vault keeps a signed checkpoint. It ends with the hash of the note, so it
// commits to the checkpoint also in a vault that encrypts its values.
func Key(c proof.Checkpoint, note []byte) string {
	return fmt.Sprintf("%s%s/%019d/%x", KeyPrefix, c.Origin, c.Size, sha256.Sum256(note))
}

// Trust says which logs a verifier accepts, and whose time.
type Trust struct {
	// Logs are Ed25519 keys, of which one must have signed the other log's checkpoint.
	Logs []proof.VKey
	// Witnesses may be nil. Otherwise its quorum must have cosigned that checkpoint, and its logs are accepted too.
	Witnesses *proof.Policy
	// Clock states that the logs are Graven vaults whose clocks are trusted. Never set it for a log that accepts any
	// entry: anyone can submit to such a log what looks like a record, with any time in it.
	Clock bool
}

// Result is what an anchor proves.
type Result struct {
	// Anchored is the vault's checkpoint. Log is that of the other log, which has it at Index.
	Anchored, Log proof.Checkpoint
	Index         uint64
	// Record reports whether the entry has the form of a Graven record.
	Record bool
	// Recorded is the time of that record. It is zero without [Trust.Clock].
	Recorded time.Time
	// Witnessed is the earliest time by which the quorum had cosigned, by the clocks of Witnesses. It is zero without a
	// quorum, or if the quorum depends on cosignatures that state no time.
	Witnessed time.Time
	Witnesses []string
}

// Verify checks that receipt proves a signed checkpoint to be in a trusted log. It does not check the signature of that
// checkpoint, whose key may have been replaced since: compare [Result.Anchored] with a log that you have verified.
// Errors wrap those of package proof.
func Verify(receipt, note []byte, t Trust) (*Result, error) {
	anchored, _, err := proof.ParseAnyCheckpoint(note)
	if err != nil {
		return nil, fmt.Errorf("the anchored checkpoint: %w", err)
	}
	p, err := parse(receipt)
	if err != nil {
		return nil, err
	}
	r := &Result{Anchored: anchored, Index: p.index}
	if err := r.open(p.note, t); err != nil {
		return nil, err
	}
	if err := merkle.VerifyInclusion(p.index, r.Log.Size, merkle.LeafHash(p.entry), r.Log.Root, p.path); err != nil {
		return nil, fmt.Errorf("%w: the entry is not at index %d of the log %.300q: %w", proof.ErrProof, p.index, r.Log.Origin, err)
	}
	if bytes.Equal(p.entry, note) {
		return r, nil
	}
	rec, err := record.Parse(p.entry)
	if err != nil || rec.Seq != p.index || !puts(rec, Key(anchored, note)) {
		return nil, fmt.Errorf("%w: entry %d of the log %.300q is not the anchored checkpoint", proof.ErrProof, p.index, r.Log.Origin)
	}
	if r.Record = true; t.Clock {
		r.Recorded = rec.Time.UTC()
	}
	return r, nil
}

func puts(rec *record.Record, key string) bool {
	tx, ok := rec.Body.(*record.Tx)
	return ok && slices.ContainsFunc(tx.Ops, func(op record.Op) bool {
		return op.Kind == record.OpPut && op.Space == record.SpaceUser && string(op.Key) == key
	})
}

// open verifies the other log's checkpoint.
func (r *Result) open(note []byte, t Trust) error {
	c, n, err := proof.ParseAnyCheckpoint(note)
	if err != nil {
		return fmt.Errorf("the checkpoint of the anchor's log: %w", err)
	}
	if t.Witnesses == nil {
		r.Log, _, err = proof.OpenLog(note, c.Origin, t.Logs...)
		return err
	}
	logs := slices.Clone(t.Logs)
	for _, l := range t.Witnesses.Logs() {
		logs = append(logs, l.Key)
	}
	if r.Log, err = t.Witnesses.OpenWitnessedLog(note, c.Origin, logs...); err != nil {
		return err
	}
	if _, required := t.Witnesses.Quorum(); required {
		r.findWitnessed(n, t.Witnesses, logs)
	}
	return nil
}

// endOfTime is the first second that RFC 3339 cannot write.
const endOfTime = 253_402_300_800

// findWitnessed adds the cosignatures of a verified note in the order of their times, until they meet the quorum. So one
// witness with an early clock cannot move the time unless it is a quorum by itself.
func (r *Result) findWitnessed(n proof.Note, policy *proof.Policy, logs []proof.VKey) {
	type cosignature struct {
		proof.NoteSignature
		witness string
		seconds uint64
	}
	var timed []cosignature
	part := proof.Note{Text: n.Text}
	for _, s := range n.Sigs {
		by := func(k proof.VKey) bool { return k.Name() == s.Name && k.ID() == s.ID }
		if slices.ContainsFunc(logs, by) {
			part.Sigs = append(part.Sigs, s)
		}
		for _, w := range policy.Witnesses() {
			if !by(w.Key) || !w.Counts {
				continue
			}
			if seconds := binary.BigEndian.Uint64(s.Sig); seconds > 0 && seconds < endOfTime {
				timed = append(timed, cosignature{s, w.Name, seconds})
			}
		}
	}
	slices.SortStableFunc(timed, func(a, b cosignature) int { return cmp.Compare(a.seconds, b.seconds) })
	var names []string
	for _, s := range timed {
		part.Sigs, names = append(part.Sigs, s.NoteSignature), append(names, s.witness)
		if _, err := policy.OpenWitnessedLog(part.Bytes(), r.Log.Origin, logs...); err == nil {
			r.Witnessed, r.Witnesses = time.Unix(int64(s.seconds), 0).UTC(), names
			return
		}
	}
}

// inclusion is the content of a tlog-proof.
type inclusion struct {
	entry, note []byte
	index       uint64
	path        []merkle.Hash
}

// parse accepts exactly what [proof.EncodeRecordProof] writes.
func parse(file []byte) (p inclusion, err error) {
	malformed := fmt.Errorf("%w anchor: it is not a C2SP tlog-proof with its entry in the extra line", proof.ErrFormat)
	head, note, _ := bytes.Cut(file, []byte("\n\n"))
	if len(file) > MaxReceipt {
		return p, malformed
	}
	lines := strings.Split(string(head), "\n")
	if len(lines) < 3 {
		return p, malformed
	}
	// What fails to decode also fails to encode to the same bytes.
	p.entry, _ = base64.StdEncoding.DecodeString(strings.TrimPrefix(lines[1], "extra "))
	p.index, _ = strconv.ParseUint(strings.TrimPrefix(lines[2], "index "), 10, 63)
	for _, line := range lines[3:] {
		h, _ := merkle.ParseHash(line)
		p.path = append(p.path, h)
	}
	if p.note = note; !bytes.Equal(proof.EncodeRecordProof(p.entry, p.index, p.path, note), file) {
		return p, malformed
	}
	return p, nil
}
