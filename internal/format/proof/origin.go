package proof

// A log that has lost signed records cannot grow under its origin without signing a second history. It continues the
// same tree under a new origin instead, with an authority document that has a [record.Predecessor]. No verifier follows
// across that document: it must be given a key of the new origin.

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// MaxPredecessors is how often a log can take a new origin.
const MaxPredecessors = 100

// NewOriginError says that the log of a known key has ended, and continues under another origin. It matches [ErrOrigin].
type NewOriginError struct {
	// Loss is the statement that ended the known origin.
	Loss record.Predecessor
	// LogKey is the verifier key that the log has now.
	LogKey string
	// Proven is set if signatures lead from the known key to the statement. They do not if that key was lost, or came from
	// a rotation that was lost. Anyone can make a statement that is not proven.
	Proven bool
	// Handover is the verified proof of a proven statement, if the error is about a proof file.
	Handover *Result
}

func (e *NewOriginError) Error() string {
	if !e.Proven {
		return fmt.Sprintf("the log claims to continue under a new origin after a loss, but your key has not signed that claim: %v. To follow it, get the new verifier key from the log's operator, and use it in place of the old one", e.Loss)
	}
	return fmt.Sprintf("the log continues under a new origin after a loss: %v. To follow it, use this verifier key in place of the old one: %s", e.Loss, e.LogKey)
}

// Is reports whether target is [ErrOrigin].
func (e *NewOriginError) Is(target error) bool { return target == ErrOrigin }

// OriginAfter returns the origin of a log after the authority document in record seq. origin is the one in force before
// it, and earlier are the log's predecessors so far. A caller that has the log's tree must also call [CheckRecovered].
// Errors wrap ErrInvalid.
func OriginAfter(origin string, earlier []record.Predecessor, next *record.Authority, seq uint64) (string, error) {
	p, keys := next.Predecessor, KeysOf(next, record.RoleLog)
	if p == nil || len(keys) == 0 { // CheckAuthority refuses the second
		return origin, nil
	}
	name, _, _ := strings.Cut(keys[0], "+")
	switch {
	case p.Origin != origin || p.Size != seq:
		return "", fmt.Errorf("%w authority: it continues %q at size %d, but the log is %q at size %d", ErrInvalid, p.Origin, p.Size, origin, seq)
	case name == origin || LossOf(earlier, name) != nil:
		return "", fmt.Errorf("%w authority: the log has used the origin %q already; choose another one", ErrInvalid, name)
	case len(earlier) >= MaxPredecessors:
		return "", fmt.Errorf("%w authority: a log can take at most %d new origins", ErrInvalid, MaxPredecessors)
	}
	return name, nil
}

// CheckRecovered requires that a document with a predecessor names the root of all records before its own. The error
// wraps ErrInvalid.
func CheckRecovered(next *record.Authority, before merkle.Hash) error {
	if p := next.Predecessor; p != nil && p.Root != before {
		return fmt.Errorf("%w authority: it continues from root %v, but the first %d records have root %v", ErrInvalid, p.Root, p.Size, before)
	}
	return nil
}

// LossOf returns the statement that ended an origin, or nil.
func LossOf(predecessors []record.Predecessor, origin string) *record.Predecessor {
	if i := slices.IndexFunc(predecessors, func(p record.Predecessor) bool { return p.Origin == origin }); i >= 0 {
		return &predecessors[i]
	}
	return nil
}

// checkRecovered applies [CheckRecovered] to the records of a handover, which are proven to be in the log.
func (s *Succeeded) checkRecovered(p *HandoverProof, c Checkpoint) error {
	if len(s.Predecessors) == 0 {
		return nil
	}
	seqs, leaves := make([]uint64, len(s.Reigns)), make([]merkle.Hash, len(s.Reigns))
	for i := range s.Reigns {
		seqs[i], leaves[i] = s.Reigns[i].Seq, merkle.LeafHash(p.Records[i])
	}
	roots, err := merkle.MultiPrefixRoots(seqs, c.Size, leaves, p.Path)
	for i := 0; err == nil && i < len(roots); i++ {
		err = CheckRecovered(&s.Reigns[i].Authority, roots[i])
	}
	if err != nil {
		return fmt.Errorf("%w: %v", ErrProof, err)
	}
	return nil
}

// ended returns the error for a verifier that knows the log only by earlier origins, and otherwise nil.
func (v *Verifier) ended(s *Succeeded) (e *NewOriginError) {
	for _, k := range v.keys {
		switch {
		case k.typ != TypeEd25519:
		case k.name == s.Origin:
			return nil
		case LossOf(s.Predecessors, k.name) != nil && (e == nil || !e.Proven):
			e = s.ended(k.String())
		}
	}
	return e
}

// ended returns the error for a key of an earlier origin, and otherwise nil.
func (s *Succeeded) ended(known string) *NewOriginError {
	name, _, _ := strings.Cut(known, "+")
	loss := LossOf(s.Predecessors, name)
	if loss == nil {
		return nil
	}
	_, err := s.successor(known)
	return &NewOriginError{Loss: *loss, LogKey: KeysOf(&s.Newest().Authority, record.RoleLog)[0], Proven: err == nil}
}

// stopAt verifies the rest of a handover that leaves the verifier's origin. It returns e if the file is valid.
func (v *Verifier) stopAt(e *NewOriginError, file []byte) error {
	key, err := ParseVKey(e.LogKey)
	if err != nil {
		return err
	}
	with := *v
	with.keys, with.minSize, with.last = append(slices.Clone(v.keys), key), 0, new(goodNotes) // the log may be shorter now
	r, _, err := with.handover(file)
	if err != nil {
		return err
	}
	if e.Proven {
		e.Handover = r
	}
	return e
}

// Predecessors returns the earlier origins of the log with the checkpoint c. handover is a handover proof under that
// checkpoint. Errors are those of [Verifier.Follow].
func (v *Verifier) Predecessors(handover []byte, c Checkpoint) ([]record.Predecessor, error) {
	r, _, err := v.handover(handover)
	if err != nil {
		return nil, fmt.Errorf("handover: %w", err)
	}
	if r.checkpoint != c {
		return nil, fmt.Errorf("%w: the handover has another checkpoint than the proof", ErrProof)
	}
	return r.claim.(Handover).Predecessors, nil
}
