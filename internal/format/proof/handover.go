package proof

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// A proof of who speaks for a log now, for those who know an older key of it
// (docs/format.md §10.10):
//
//	graven-proof 1
//	claim handover
//	subject {"number":N}           of the newest authority document that is shown
//	record {"v":1,"kind":"genesis",…}
//	document {"v":1,"kind":"authority",…}
//	record …, document …           each later one, see Succession
//	sum <16 hex>
//	<b64>                          the hashes that lead from these records to the root
//	                               (an empty line)
//	<checkpoint>                   signed by the log's key of the newest document

// HandoverProof is the content of such a proof.
type HandoverProof struct {
	Succession
	Path       []merkle.Hash
	Checkpoint []byte
}

const claimHandover = "handover"

// Handover: these keys speak for the log since record Seq.
type Handover struct {
	// Number and Seq are those of the newest authority document that is shown, 0 of
	// genesis.
	Number, Seq uint64
	// Authority is that document; LogKey is the log's verifier key in it.
	Authority record.Authority
	LogKey    string
	// Predecessors are the log's earlier origins, the first one first.
	Predecessors []record.Predecessor
}

func (Handover) isClaim() {}

// Encode returns the proof file.
func (p HandoverProof) Encode() []byte {
	out := fmt.Appendf(nil, "%s\nclaim %s\nsubject {\"number\":%d}\n", keyHeader, claimHandover, len(p.Records)-1)
	return appendEnd(p.Append(out), p.Path, p.Checkpoint)
}

func parseHandover(file []byte) (p HandoverProof, err error) {
	r := lineReader{rest: file}
	if err := r.header(keyHeader); err != nil {
		return p, err
	}
	if _, err := r.claim(); err != nil {
		return p, err
	}
	text, _ := r.field("subject ")
	number, isObject := strings.CutSuffix(strings.TrimPrefix(string(text), `{"number":`), "}")
	if _, ok := parseDecimal([]byte(number), MaxSize); !ok || !isObject {
		return p, r.fail("subject %s, expected {\"number\":N}", clip(text))
	}
	if p.Succession, err = r.succession(); err != nil {
		return p, err
	}
	if err := r.sum(file); err != nil {
		return p, err
	}
	if p.Path, p.Checkpoint, err = r.tail(len(p.Records) * maxSiblings); err != nil {
		return p, err
	}
	if !bytes.Equal(p.Encode(), file) {
		return p, fmt.Errorf("%w proof file: it is not in canonical form", ErrFormat)
	}
	return p, nil
}

func (v *Verifier) verifyHandover(file []byte) (*Result, error) {
	r, _, err := v.handover(file)
	return r, err
}

// Follow returns a verifier that knows the log by the key that it has now, which a proof
// of a handover shows to who knows an older one. The old key counts for nothing any more,
// whoever has it: of what it has signed only [Verifier.OpenKept] takes something. Keys of
// other logs and of cosigners stay. Errors are those of Verify, and ErrSubject for a proof
// of something else. If the log has a new origin, the error is a [*NewOriginError].
func (v *Verifier) Follow(file []byte) (*Verifier, error) {
	_, next, err := v.handover(file)
	return next, err
}

// handover verifies such a proof, and makes the verifier that follows it.
func (v *Verifier) handover(file []byte) (*Result, *Verifier, error) {
	if first, _, _ := cutLine(file); string(first) != keyHeader && string(first) != recordHeader {
		return nil, nil, headerError(first)
	}
	if !bytes.HasPrefix(file, []byte(keyHeader+"\nclaim "+claimHandover+"\n")) {
		return nil, nil, fmt.Errorf("%w: the file is not a handover proof", ErrSubject)
	}
	p, err := parseHandover(bytes.Clone(file))
	if err != nil {
		return nil, nil, err
	}
	s, err := p.Verify()
	if errors.Is(err, ErrDamaged) { // nothing has shown yet that these records are the log's: anybody can write them
		err = fmt.Errorf("%w succession: %s", ErrFormat, strings.Replace(err.Error(), ErrDamaged.Error(), "record", 1))
	}
	if err != nil {
		return nil, nil, err
	}
	if e := v.ended(s); e != nil {
		return nil, nil, v.stopAt(e, file)
	}
	next, err := v.follow(s)
	if err != nil {
		return nil, nil, err
	}
	r, err := next.open(p.Checkpoint)
	if err != nil {
		return nil, nil, err
	}
	if r.checkpoint.Origin != s.Origin {
		return nil, nil, fmt.Errorf("%w: the succession is for %q, but the checkpoint is for %q", ErrOrigin, s.Origin, r.checkpoint.Origin)
	}
	records := recordSet{}
	for i := range s.Reigns {
		records[s.Reigns[i].Seq] = p.Records[i]
	}
	if _, err := records.prove(p.Path, r.checkpoint); err != nil {
		return nil, nil, err
	}
	if err := s.checkRecovered(&p, r.checkpoint); err != nil {
		return nil, nil, err
	}
	newest := s.Newest()
	r.claim = Handover{Number: uint64(len(s.Reigns) - 1), Seq: newest.Seq, Authority: newest.Authority, LogKey: KeysOf(&newest.Authority, record.RoleLog)[0], Predecessors: s.Predecessors}
	return &r, next, nil
}

// follow puts the log's key of now in the place of those that it had before.
func (v *Verifier) follow(s *Succeeded) (*Verifier, error) {
	next := *v
	next.keys, next.kept = nil, slices.Clone(v.kept)
	why := fmt.Errorf("%w: the handover is for %q, expected %s", ErrOrigin, s.Origin, logNames(v.keys))
	followed := false
	for _, k := range v.keys {
		if k.typ != TypeEd25519 || k.name != s.Origin {
			next.keys = append(next.keys, k)
			continue
		}
		now, err := s.LogKey(k.String())
		if err != nil {
			why = err // unless it is known by another one too
			continue
		}
		key, err := ParseVKey(now)
		if err != nil {
			return nil, err
		}
		followed = true
		if !slices.ContainsFunc(next.keys, key.equal) {
			next.keys = append(next.keys, key)
		}
	}
	if !followed {
		return nil, why
	}
	for i := range s.Reigns {
		for _, text := range KeysOf(&s.Reigns[i].Authority, record.RoleLog) {
			key, err := ParseVKey(text)
			if err == nil && !slices.ContainsFunc(slices.Concat(next.keys, next.kept), key.equal) {
				next.kept = append(next.kept, key)
			}
		}
	}
	next.last, next.followed = new(goodNotes), s
	return &next, nil
}

// LogKeys are the verifier keys of logs that the verifier knows.
func (v *Verifier) LogKeys() (vkeys []string) { return logKeys(v.keys) }

// FormerKeys are those that the logs had before, as far as [Verifier.Follow] was shown.
func (v *Verifier) FormerKeys() []string { return logKeys(v.kept) }

func logKeys(keys []VKey) (vkeys []string) {
	for _, k := range keys {
		if k.typ == TypeEd25519 {
			vkeys = append(vkeys, k.String())
		}
	}
	return vkeys
}

// OpenKept opens a checkpoint that the caller himself accepted once and has kept since: of
// a log whose key changed, it may bear an older one. Never take what somebody
// else shows for one: who stole an old key can sign anything with it.
func (v *Verifier) OpenKept(note []byte) (Checkpoint, error) {
	return OpenCheckpoint(note, slices.Concat(v.keys, v.kept)...)
}

func handoverSubject(number uint64) string {
	return claimHandover + ":" + strconv.FormatUint(number, 10)
}
