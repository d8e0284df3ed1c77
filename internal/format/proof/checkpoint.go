package proof

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// MaxSize is the greatest size of a checkpoint: a size is at most 2^63-1 in C2SP.
const MaxSize = math.MaxInt64

// Checkpoint is what a log says about itself at one size:
//
//	example.com/log                                  origin
//	1234                                             size, decimal
//	CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=      root, base64
//
// There are no extension lines.
type Checkpoint struct {
	// Origin names the log; see ValidOrigin.
	Origin string
	// Size is the number of records, 0 … MaxSize.
	Size uint64
	// Root is the RFC 6962 root over the first Size records; merkle.EmptyRoot at
	// size 0.
	Root merkle.Hash
}

// Text returns the three lines that a log's key signs. It does not check the
// fields.
func (c Checkpoint) Text() []byte {
	out := append(append(make([]byte, 0, len(c.Origin)+67), c.Origin...), '\n')
	out = strconv.AppendUint(out, c.Size, 10)
	out = append(out, '\n')
	return append(c.Root.Append(out), '\n')
}

// check reports the first rule that the checkpoint breaks, or "".
func (c Checkpoint) check() string {
	if err := record.CheckOrigin(c.Origin); err != nil {
		return err.Error()
	}
	if c.Size > MaxSize {
		return fmt.Sprintf("size %d, expected at most %d", c.Size, uint64(MaxSize))
	}
	return c.checkEmpty()
}

// checkEmpty is the one rule that is about the tree and not about how it is spelled.
func (c Checkpoint) checkEmpty() string {
	if empty := merkle.EmptyRoot(); c.Size == 0 && c.Root != empty {
		return fmt.Sprintf("size 0 with root %s, expected %s", c.Root, empty)
	}
	return ""
}

// ParseCheckpointText parses the three lines of a checkpoint, and nothing else.
// Errors wrap ErrFormat.
func ParseCheckpointText(text []byte) (Checkpoint, error) {
	c, extension, err := CutCheckpointText(text)
	if err != nil {
		return Checkpoint{}, err
	}
	if len(extension) > 0 {
		return Checkpoint{}, fmt.Errorf("%w checkpoint: unexpected text %s after the third line", ErrFormat, clip(extension))
	}
	if wrong := c.checkEmpty(); wrong != "" {
		return Checkpoint{}, fmt.Errorf("%w checkpoint: %s", ErrFormat, wrong)
	}
	return c, nil
}

// CutCheckpointText parses the text of a checkpoint that any log may have made: C2SP
// lets other programs put extension lines behind the three, each not empty. They are
// signed with the others, except by keys of type 6. An empty tree may have any root here: that
// is no matter of spelling, and a log that signs one is to hear so. Errors wrap ErrFormat.
func CutCheckpointText(text []byte) (c Checkpoint, extension []byte, err error) {
	var lines [3][]byte
	rest, ok := text, false
	for i := range lines {
		if lines[i], rest, ok = cutLine(rest); !ok {
			return Checkpoint{}, nil, fmt.Errorf("%w checkpoint: %d lines, expected 3: origin, size, root", ErrFormat, i)
		}
	}
	size, ok := parseDecimal(lines[1], MaxSize)
	if !ok {
		return Checkpoint{}, nil, fmt.Errorf("%w checkpoint: size %s, expected a decimal number up to %d", ErrFormat, clip(lines[1]), uint64(MaxSize))
	}
	root, err := merkle.ParseHash(string(lines[2]))
	if err != nil {
		return Checkpoint{}, nil, fmt.Errorf("%w checkpoint: root %s: %s", ErrFormat, clip(lines[2]), err)
	}
	c = Checkpoint{Origin: string(lines[0]), Size: size, Root: root}
	if err := record.CheckOrigin(c.Origin); err != nil {
		return Checkpoint{}, nil, fmt.Errorf("%w checkpoint: %w", ErrFormat, err)
	}
	if len(rest) > 0 && (rest[0] == '\n' || rest[len(rest)-1] != '\n' || bytes.Contains(rest, []byte("\n\n"))) {
		return Checkpoint{}, nil, fmt.Errorf("%w checkpoint: %s after the third line, expected non-empty lines", ErrFormat, clip(rest))
	}
	return c, rest, nil
}

// Signer signs checkpoints with a log's Ed25519 key. It is safe for concurrent
// use.
//
// It signs whatever it is given. That a log never signs two roots for one size,
// nor a size that a crash could undo, is the caller's part.
type Signer struct {
	key *secret
}

// NewSigner parses a log's signing key (Ed25519). Errors wrap ErrFormat or
// ErrUnknownVersion and never quote the key.
func NewSigner(skey string) (*Signer, error) {
	key, err := parseSecret(skey, TypeEd25519)
	if err != nil {
		return nil, err
	}
	return &Signer{key: key}, nil
}

// VKey returns the text of the verifier key.
func (s *Signer) VKey() string { return s.key.vkey.String() }

// Origin returns the key's name, the only origin that it signs for.
func (s *Signer) Origin() string { return s.key.vkey.name }

// SignCheckpoint returns the checkpoint as a signed note with one signature. The
// same checkpoint gives the same bytes. It fails with ErrInvalid if c is no valid
// checkpoint, or with ErrOrigin if it is of another origin.
func (s *Signer) SignCheckpoint(c Checkpoint) ([]byte, error) {
	if wrong := c.check(); wrong != "" {
		return nil, fmt.Errorf("%w checkpoint: %s", ErrInvalid, wrong)
	}
	if c.Origin != s.Origin() {
		return nil, fmt.Errorf("%w: the signing key is for %q, but the checkpoint is for %q", ErrOrigin, s.Origin(), c.Origin)
	}
	text := c.Text()
	raw, err := s.key.signEd25519(text)
	if err != nil {
		return nil, err
	}
	sig := NoteSignature{Name: s.Origin(), ID: s.key.vkey.id, Sig: raw}
	return Note{Text: text, Sigs: []NoteSignature{sig}}.Bytes(), nil
}

// OpenCheckpoint parses a signed note and returns the checkpoint in it if its log
// has signed it: one of the Ed25519 keys among vkeys that are named by the
// checkpoint's origin. A caller knows a log by one such key, or by several if it
// changed them. vkeys may also hold keys of cosigners, of types 4 and 6; their
// signatures are checked, and no cosignature replaces the log's.
//
// Signatures of unknown keys are ignored. A signature of a known key (by name and
// id) that does not verify spoils the whole note, and so does a second signature
// of a known key. Errors wrap ErrFormat, ErrOrigin or ErrSignature.
func OpenCheckpoint(note []byte, vkeys ...VKey) (Checkpoint, error) {
	c, _, err := openCheckpoint(note, vkeys)
	return c, err
}

// OpenForeign is OpenCheckpoint for logs of all programs: the text may have extension
// lines. It returns the note as well; each signature in it of a key among vkeys is
// verified. If the log has signed another root for size 0 than that of nothing, the error
// wraps ErrProof.
func OpenForeign(note []byte, vkeys ...VKey) (Checkpoint, Note, error) {
	n, err := ParseNote(note)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	c, _, err := CutCheckpointText(n.Text)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	if err := n.checkLog(c, vkeys); err != nil {
		return Checkpoint{}, Note{}, err
	}
	if wrong := c.checkEmpty(); wrong != "" {
		return Checkpoint{}, Note{}, fmt.Errorf("%w: the checkpoint of %q has %s", ErrProof, c.Origin, wrong)
	}
	return c, n, nil
}

// OpenCosigned returns the checkpoint of any log in a signed note that at least one of these
// keys, of types 4 and 6, has cosigned. It is for who finds again what he has cosigned himself:
// whether the log has signed it is not looked at. The second result is the newest time of these
// cosignatures in POSIX seconds. Errors are those of OpenCheckpoint.
func OpenCosigned(note []byte, vkeys ...VKey) (c Checkpoint, seconds uint64, err error) {
	n, err := ParseNote(note)
	if err != nil {
		return Checkpoint{}, 0, err
	}
	if c, _, err = CutCheckpointText(n.Text); err != nil {
		return Checkpoint{}, 0, err
	}
	for _, k := range vkeys {
		if _, err := n.signedBy(c, k); err != nil {
			return Checkpoint{}, 0, err
		}
	}
	signed := false
	for _, s := range n.Sigs {
		if slices.ContainsFunc(vkeys, func(k VKey) bool { return k.cosigns() && s.Name == k.name && s.ID == k.id }) {
			at, _, _ := cutCosignature(s.Sig)
			signed, seconds = true, max(seconds, at)
		}
	}
	if !signed {
		return Checkpoint{}, 0, fmt.Errorf("%w: none of the %d known cosigners has signed the checkpoint of %q at size %d", ErrSignature, len(vkeys), c.Origin, c.Size)
	}
	return c, seconds, nil
}

// openCheckpoint is OpenCheckpoint, and returns the parsed note as well. Each
// signature in it of a key among vkeys is verified.
func openCheckpoint(note []byte, vkeys []VKey) (Checkpoint, Note, error) {
	n, err := ParseNote(note)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	c, err := ParseCheckpointText(n.Text)
	if err != nil {
		return Checkpoint{}, Note{}, err
	}
	if err := n.checkLog(c, vkeys); err != nil {
		return Checkpoint{}, Note{}, err
	}
	return c, n, nil
}

// checkLog demands that the log of a checkpoint, which is the note's text, has signed it, and
// that no signature of a key among vkeys is bad.
func (n Note) checkLog(c Checkpoint, vkeys []VKey) error {
	var wanted []string // the log's keys, for the message
	signed := false
	for i, k := range vkeys {
		if slices.ContainsFunc(vkeys[:i], k.equal) {
			continue
		}
		has, err := n.signedBy(c, k)
		if err != nil {
			return err
		}
		if k.typ == TypeEd25519 && k.name == c.Origin {
			wanted = append(wanted, k.KeyName())
			signed = signed || has
		}
	}
	if len(wanted) == 0 {
		return fmt.Errorf("%w: the checkpoint is for %q, expected %s", ErrOrigin, c.Origin, logNames(vkeys))
	}
	if !signed {
		return fmt.Errorf("%w: no signature by the log's key %s", ErrSignature, someOf(wanted, " or "))
	}
	return nil
}

// logNames lists the origins that the keys stand for.
func logNames(vkeys []VKey) string {
	var names []string
	for _, k := range vkeys {
		if name := strconv.Quote(k.name); k.typ == TypeEd25519 && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return "a log with a known Ed25519 verifier key, but no such key was given"
	}
	return someOf(names, " or ")
}

// signedBy reports whether k has signed the note, whose text is c. It is an error
// if k's signature does not verify or stands there twice.
func (n Note) signedBy(c Checkpoint, k VKey) (bool, error) {
	signed := false
	for _, s := range n.Sigs {
		if s.Name != k.name || s.ID != k.id {
			continue
		}
		if signed {
			return false, fmt.Errorf("%w note: two signatures by %s", ErrFormat, k.KeyName())
		}
		if !k.verify(n.Text, c, s.Sig) {
			return false, fmt.Errorf("%w: the signature by %s does not match the checkpoint of %q at size %d", ErrSignature, k.KeyName(), c.Origin, c.Size)
		}
		signed = true
	}
	return signed, nil
}
