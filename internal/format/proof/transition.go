package proof

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// A proof that a group leads from one state to the next (docs/format.md §10.11):
//
//	graven-proof 1
//	claim transition
//	subject {"size":N}             so many records stand before the group
//	before {"v":1,"kind":"commit",…}   the last of them; missing if there are none
//	record {"v":1,…}               each record of the group, its commit last
//	op C D …                       behind a wide transaction: each of its op lines, shortened as in a list
//	tree <b64>                     what the group needs of the state before it: state.Partial;
//	                               missing if it writes no key
//	space <hex> <b64> <n> <n>      the spaces of which it writes no key
//	sum <16 hex>
//	<b64>                          the hashes that lead from all these records to the root
//	                               (an empty line)
//	<checkpoint>

// TransitionProof is the content of such a proof. A maker does not have to look whether the
// group keeps the rules: of one that does not the file is evidence, see [Transition].
type TransitionProof struct {
	Size   uint64 // records before the group
	Before []byte // the last of them, a commit line; nil if there are none
	Group  []GroupRecord
	State  state.Partial // of the state before the group, for the keys that GroupKeys gives
	Path   []merkle.Hash // merkle.MultiProof of Before and the group
	// Checkpoint is the signed note.
	Checkpoint []byte
}

// GroupRecord is a record of a group, and the op lines of a wide transaction.
type GroupRecord struct {
	Line []byte
	Ops  [][]byte // nil of any other record
}

const claimTransition = "transition"

// Transition: the records from Size up to the one of [Result.Commit] are a group, and lead
// from the state root From to the one of that commit. Each version that they wrote says of
// the one before it what is so; the chain of commits, the hashes and the times fit. So who
// has seen this of every group has seen the state computed, without ever having it.
//
// Of a log that broke a rule there is no such claim: the file is refused with ErrDamaged, and
// the message says what the log says and what follows. That is evidence against the log which
// anybody can verify; a file that is bad itself gives any other error.
type Transition struct {
	Size     uint64 // records before the group
	Records  uint64 // in it
	Versions uint64 // of keys that it wrote
	From     merkle.Hash
	// Before is the commit line behind which the group stands, nil for the first group, Line
	// the one that ends it.
	Before, Line []byte
}

func (Transition) isClaim() {}

func transitionSubject(size uint64) string {
	return claimTransition + ":" + strconv.FormatUint(size, 10)
}

// Encode returns the proof file.
func (p TransitionProof) Encode() []byte {
	out := fmt.Appendf(nil, "%s\nclaim %s\nsubject {\"size\":%d}\n", keyHeader, claimTransition, p.Size)
	add := func(word string, text []byte) { out = append(append(append(out, word...), text...), '\n') }
	if p.Before != nil {
		add("before ", p.Before)
	}
	var last []byte
	for _, r := range p.Group {
		add("record ", r.Line)
		for _, op := range r.Ops {
			out = append(appendShared(append(out, "op "...), last, op), '\n')
			last = op
		}
	}
	if len(p.State.Tree) > 0 {
		add("tree ", b64.AppendEncode(nil, p.State.Tree))
	}
	for _, s := range p.State.Spaces {
		add("space ", s.Append(nil))
	}
	return appendEnd(out, p.Path, p.Checkpoint)
}

// TransitionGroup returns the records in a transition proof, with the op lines of wide transactions. It verifies
// nothing: pass a file that [Verifier.Verify] has accepted. Errors wrap [ErrFormat] or [ErrUnknownVersion].
func TransitionGroup(file []byte) ([]GroupRecord, error) {
	p, err := parseTransition(file)
	return p.Group, err
}

func parseTransition(file []byte) (p TransitionProof, err error) {
	r := lineReader{rest: file}
	if err := r.header(keyHeader); err != nil {
		return p, err
	}
	if _, err := r.claim(); err != nil {
		return p, err
	}
	text, _ := r.field("subject ")
	number, isObject := strings.CutSuffix(strings.TrimPrefix(string(text), `{"size":`), "}")
	var ok bool
	if p.Size, ok = parseDecimal([]byte(number), MaxSize); !ok || !isObject {
		return p, r.fail("subject %s, expected {\"size\":N}", clip(text))
	}
	if p.Before, ok = r.field("before "); ok != (p.Size > 0) {
		return p, r.fail("expected the next line to be `before {…}` if and only if there are records before the group")
	}
	if err := p.parseGroup(&r); err != nil {
		return p, err
	}
	if text, ok := r.field("tree "); ok {
		if p.State.Tree, ok = decodeB64(text); !ok || len(text) == 0 {
			return p, r.fail("`tree` is not canonical base64 of at least one byte")
		}
	}
	if p.State.Spaces, err = r.spaces(); err != nil {
		return p, err
	}
	if err := r.sum(file); err != nil {
		return p, err
	}
	if p.Path, p.Checkpoint, err = r.tail(2 * maxSiblings); err != nil {
		return p, err
	}
	if !bytes.Equal(p.Encode(), file) {
		return p, fmt.Errorf("%w proof file: it is not in canonical form", ErrFormat)
	}
	return p, nil
}

// parseGroup reads the lines `record` and `op`.
func (p *TransitionProof) parseGroup(r *lineReader) error {
	var last []byte
	unfolded := 0
	for {
		if text, ok := r.field("op "); ok && len(p.Group) > 0 {
			line, ok := readShared(last, text)
			if !ok {
				return r.fail("expected `op`, the lengths of the prefix and suffix shared with the previous op line, and the remaining text")
			}
			if unfolded += len(line); unfolded > MaxListed {
				return r.fail("the op lines expand to more than %d bytes", MaxListed)
			}
			of := &p.Group[len(p.Group)-1]
			of.Ops, last = append(of.Ops, line), line
			continue
		}
		line, ok := r.field("record ")
		if !ok {
			break
		}
		p.Group = append(p.Group, GroupRecord{Line: line})
	}
	if len(p.Group) == 0 {
		return r.fail("expected the next line to be `record {…}`")
	}
	return nil
}

// opsOf returns the ops of the transaction that a line holds, and their lines: its own, or
// those that stand beside it if they are the ones that it names. The hashes are their digests.
func opsOf(line []byte, seq uint64, tx *record.Tx, beside [][]byte) ([]record.Op, [][]byte, []merkle.Hash, error) {
	if tx.Wide == nil {
		if len(beside) > 0 {
			return nil, nil, nil, fmt.Errorf("%w proof file: op lines are given for record %d, which contains its own ops", ErrFormat, seq)
		}
		lines, err := record.InlineOps(line)
		return tx.Ops, lines, merkle.LeafHashes(lines), err
	}
	artifact := append(bytes.Join(beside, []byte{'\n'}), '\n')
	ops, lines, digests, err := tx.Wide.OpenWithDigests(artifact)
	if err != nil && record.IDOf(artifact) == tx.Wide.Lines {
		return nil, nil, nil, fmt.Errorf("%w %d: its op lines: %w", ErrDamaged, seq, err)
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("%w: the op lines of record %d: %w", ErrProof, seq, err)
	}
	return ops, lines, digests, nil
}
