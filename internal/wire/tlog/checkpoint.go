package tlog

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

// ErrFormat: a body is not what the specification wants.
var ErrFormat = errors.New("tlog: malformed")

// The names and types of C2SP.
const (
	AddCheckpointPath = "/add-checkpoint"
	SizeType          = "text/x.tlog.size" // of an answer 409: a size, decimal, and a line feed
)

// maxPath is how many hashes a consistency proof has at most, as C2SP counts.
const maxPath = 63

// MaxSubmission bounds the body of add-checkpoint in bytes.
const MaxSubmission = proof.MaxNote + 64 + maxPath*45

// Submission is the body of add-checkpoint:
//
//	old <size>                  decimal: what the witness has cosigned last
//	<base64>                    hashes of RFC 6962 §2.1.2 from there to the checkpoint, 0 to 63
//	                            an empty line
//	<signed checkpoint>
type Submission struct {
	Old  uint64
	Path []merkle.Hash
	Note []byte
}

// Encode returns the body.
func (s Submission) Encode() []byte {
	return appendPath(fmt.Appendf(nil, "old %d\n", s.Old), s.Path, s.Note)
}

// appendPath appends the hashes of a proof, and the note behind them.
func appendPath(dst []byte, path []merkle.Hash, note []byte) []byte {
	for _, h := range path {
		dst = append(h.Append(dst), '\n')
	}
	return append(append(dst, '\n'), note...)
}

// ParseSubmission parses the body. The note is not looked at. Errors wrap ErrFormat.
func ParseSubmission(body []byte) (s Submission, err error) {
	line, rest, ok := bytes.Cut(body, []byte{'\n'})
	size, isOld := bytes.CutPrefix(line, []byte("old "))
	if !ok || !isOld {
		return s, fmt.Errorf("%w: a submission begins with %.40q, expected `old <size>`", ErrFormat, line)
	}
	if s.Old, err = ParseSize(size); err != nil {
		return s, err
	}
	s.Path, s.Note, err = cutPath(rest)
	return s, err
}

// cutPath parts the hashes of a proof from the note behind them.
func cutPath(rest []byte) (path []merkle.Hash, note []byte, err error) {
	for {
		line, behind, ok := bytes.Cut(rest, []byte{'\n'})
		if !ok {
			return nil, nil, fmt.Errorf("%w: no empty line after %d hashes", ErrFormat, len(path))
		}
		rest = behind
		if len(line) == 0 {
			return path, rest, nil
		}
		if len(path) == maxPath {
			return nil, nil, fmt.Errorf("%w: more than %d hashes", ErrFormat, maxPath)
		}
		h, err := merkle.ParseHash(string(line))
		if err != nil {
			return nil, nil, fmt.Errorf("%w: hash %d, %.60q: %w", ErrFormat, len(path)+1, line, err)
		}
		path = append(path, h)
	}
}

// ParseSize parses a size as C2SP writes it: decimal, without leading zeros, at most
// [proof.MaxSize]. Errors wrap ErrFormat.
func ParseSize(text []byte) (uint64, error) {
	n, err := strconv.ParseUint(string(text), 10, 63)
	if err != nil || strconv.FormatUint(n, 10) != string(text) {
		return 0, fmt.Errorf("%w: size %.40q, expected a decimal number up to %d", ErrFormat, text, uint64(proof.MaxSize))
	}
	return n, nil
}
