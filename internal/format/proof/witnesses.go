package proof

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/record"
)

// MaxWitnesses is how many a vault's document may name. The cosignatures of all fit in a note.
const MaxWitnesses = 64

// ParseQuorum is [ParsePolicy] for who asks only which witnesses are enough: the file need
// not have a log.
func ParseQuorum(text []byte) (*Policy, error) { return parsePolicy(text, false) }

// QuorumOf reads the policy in the document of a witness record, which has no log, and holds
// the rest of the document against it. Errors are those of [ParsePolicy].
func QuorumOf(doc *record.Witnesses) (*Policy, error) {
	p, err := ParseQuorum([]byte(strings.Join(doc.Policy, "\n") + "\n"))
	if err != nil {
		return nil, err
	}
	all := p.Witnesses()
	switch {
	case len(p.logs) > 0:
		return nil, fmt.Errorf("%w witnesses: remove the `log` line: the vault's authority already names the log's key", ErrFormat)
	case len(all) > MaxWitnesses:
		return nil, fmt.Errorf("%w witnesses: %d witnesses, expected at most %d", ErrFormat, len(all), MaxWitnesses)
	case doc.Wait > 0 && p.quorum == noQuorum:
		return nil, fmt.Errorf("%w witnesses: receipts cannot wait for `quorum none`; name a witness or a group as the quorum", ErrFormat)
	}
	for _, name := range doc.Mirrors {
		if !slices.ContainsFunc(all, func(w PolicyWitness) bool { return w.Name == name && w.URL != "" }) {
			return nil, fmt.Errorf("%w witnesses: mirror %s, expected the NAME from a `witness NAME VKEY URL` line", ErrFormat, clip([]byte(name)))
		}
	}
	return p, nil
}

// Met returns an error that wraps ErrQuorum, and says who is missing, unless the signatures under
// a checkpoint are those of a quorum. It goes by their names: the caller has verified them.
func (p *Policy) Met(c Checkpoint, sigs []NoteSignature) error { return p.check(Note{Sigs: sigs}, c) }

// Cosignatures picks the good cosignatures of c out of a note, one for each witness of the policy
// at most. What is no note has none.
func (p *Policy) Cosignatures(c Checkpoint, note []byte) (good []NoteSignature) {
	n, _ := ParseNote(note)
	for _, w := range p.Witnesses() {
		if i := slices.IndexFunc(n.Sigs, func(s NoteSignature) bool { return w.Key.CheckCosignature(c, s) == nil }); i >= 0 {
			good = append(good, n.Sigs[i])
		}
	}
	return good
}

// JoinSignatures returns, in a new slice, the signatures of both lists; of a key that is in both,
// the one in newer.
func JoinSignatures(older, newer []NoteSignature) []NoteSignature {
	return append(slices.DeleteFunc(slices.Clone(older), func(o NoteSignature) bool {
		return slices.ContainsFunc(newer, func(n NoteSignature) bool { return n.Name == o.Name && n.ID == o.ID })
	}), newer...)
}
