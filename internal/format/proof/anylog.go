package proof

import (
	"bytes"
	"fmt"
	"slices"

	"graven/internal/format/merkle"
)

// The origin of a vault is also the name of its key. C2SP tlog-checkpoint only recommends that: an
// origin is any non-empty line, and the log's key may have any name. The functions in this file are
// for such logs, so their callers say which keys sign for which origin.

// CutAnyCheckpointText is [CutCheckpointText] for any non-empty origin.
func CutAnyCheckpointText(text []byte) (c Checkpoint, extension []byte, err error) {
	origin, _, _ := bytes.Cut(text, []byte{'\n'})
	if len(origin) == 0 {
		return Checkpoint{}, nil, fmt.Errorf("%w checkpoint: the origin is empty", ErrFormat)
	}
	// All lines after the origin follow the same rules as a vault's.
	if c, extension, err = CutCheckpointText(slices.Concat([]byte("origin"), text[len(origin):])); err != nil {
		return Checkpoint{}, nil, err
	}
	c.Origin = string(origin)
	return c, extension, nil
}

// ParseAnyCheckpoint parses the signed checkpoint of any log, and verifies nothing. Errors wrap
// ErrFormat.
func ParseAnyCheckpoint(note []byte) (Checkpoint, Note, error) {
	n, err := ParseNote(note)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	c, _, err := CutAnyCheckpointText(n.Text)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	return c, n, nil
}

// OpenLog is [OpenForeign] for the log with the given origin, which each Ed25519 key among vkeys signs
// for, whatever its name. Errors wrap ErrFormat, ErrOrigin, ErrSignature or ErrProof.
func OpenLog(note []byte, origin string, vkeys ...VKey) (Checkpoint, Note, error) {
	c, n, err := ParseAnyCheckpoint(note)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	if c.Origin != origin {
		return Checkpoint{}, Note{}, fmt.Errorf("%w: the checkpoint is for %.300q, expected %.300q", ErrOrigin, c.Origin, origin)
	}
	var names []string // of the log's keys, for the message
	signed := false
	for _, k := range vkeys {
		has, err := n.signedBy(c, k)
		if err != nil {
			return Checkpoint{}, Note{}, err
		}
		if k.typ == TypeEd25519 {
			names, signed = append(names, k.KeyName()), signed || has
		}
	}
	if !signed {
		return Checkpoint{}, Note{}, fmt.Errorf("%w: the checkpoint of %.300q has no signature by the log's key %s", ErrSignature, c.Origin, someOf(names, " or "))
	}
	if wrong := c.checkEmpty(); wrong != "" {
		return Checkpoint{}, Note{}, fmt.Errorf("%w: the checkpoint of %.300q has %s", ErrProof, c.Origin, wrong)
	}
	return c, n, nil
}

// OpenWitnessedLog is [OpenLog], and also requires the policy's quorum. Too few cosignatures are
// ErrQuorum.
func (p *Policy) OpenWitnessedLog(note []byte, origin string, log ...VKey) (Checkpoint, error) {
	keys := slices.Clone(log)
	for _, w := range p.Witnesses() {
		keys = append(keys, w.Key)
	}
	c, n, err := OpenLog(note, origin, keys...)
	if err == nil {
		err = p.check(n, c)
	}
	if err != nil {
		return Checkpoint{}, err
	}
	return c, nil
}

// OpenAnyCosigned is [OpenCosigned] for any origin.
func OpenAnyCosigned(note []byte, vkeys ...VKey) (c Checkpoint, seconds uint64, err error) {
	c, n, err := ParseAnyCheckpoint(note)
	if err != nil {
		return Checkpoint{}, 0, err
	}
	signed := false
	for _, k := range vkeys {
		has, err := n.signedBy(c, k)
		if err != nil {
			return Checkpoint{}, 0, err
		}
		if has && k.cosigns() {
			i := slices.IndexFunc(n.Sigs, func(s NoteSignature) bool { return s.Name == k.name && s.ID == k.id })
			at, _, _ := cutCosignature(n.Sigs[i].Sig)
			signed, seconds = true, max(seconds, at)
		}
	}
	if !signed {
		return Checkpoint{}, 0, fmt.Errorf("%w: none of the %d known cosigners has signed the checkpoint of %.300q at size %d", ErrSignature, len(vkeys), c.Origin, c.Size)
	}
	return c, seconds, nil
}

// MaxCosignedOrigin is the longest origin, in bytes, that an ML-DSA-44 cosignature can cover.
const MaxCosignedOrigin = 255

// SignAny is [Cosigner.SignForeign] for any origin of up to [MaxCosignedOrigin] bytes.
func (s *Cosigner) SignAny(text []byte, seconds uint64) (NoteSignature, error) {
	c, _, err := CutAnyCheckpointText(text)
	if err != nil {
		return NoteSignature{}, err
	}
	if len(c.Origin) > MaxCosignedOrigin {
		return NoteSignature{}, fmt.Errorf("%w checkpoint: an origin of %d bytes, expected at most %d", ErrInvalid, len(c.Origin), MaxCosignedOrigin)
	}
	if wrong := c.checkEmpty(); wrong != "" {
		return NoteSignature{}, fmt.Errorf("%w checkpoint: %s", ErrInvalid, wrong)
	}
	return s.signText(text, c, seconds)
}

// ShowsFork reports whether a consistency proof file and an older signed checkpoint show that key has
// signed two histories for one origin. Unlike a [Verifier], it takes checkpoints with any origin and
// with extension lines.
func ShowsFork(file, older []byte, key VKey) bool {
	p, err := parseConsistency(file)
	if err != nil {
		return false
	}
	origin, _, _ := bytes.Cut(older, []byte{'\n'})
	old, _, err := OpenLog(older, string(origin), key)
	if err != nil {
		return false
	}
	head, _, err := OpenLog(p.Checkpoint, old.Origin, key)
	return err == nil && old.Size == p.Size && old.Root != p.Root &&
		merkle.VerifyConsistency(p.Size, head.Size, p.Root, head.Root, p.Path) == nil
}
