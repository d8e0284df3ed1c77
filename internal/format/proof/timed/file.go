package timed

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

const (
	headerStem = "graven-time-proof "
	header     = headerStem + "1"
)

// File is the content of a time proof. It has a stamp, an anchor or both.
type File struct {
	Proof         []byte
	Stamp, Anchor *Part
}

// Part ties the proof to one dated checkpoint.
type Part struct {
	// Evidence is an RFC 4998 evidence record in DER for a stamp, and a C2SP tlog-proof for an anchor.
	Evidence []byte
	// Checkpoint is what the evidence is about: the text of the dated checkpoint for a stamp, its signed note for an anchor.
	Checkpoint []byte
	// Path is the RFC 6962 consistency proof from the dated checkpoint to that of the proof.
	Path []merkle.Hash
	// Support is the proof that [Need.Support] names, or nil.
	Support []byte
	// Handover is the log's handover under the proof's checkpoint, if the dated checkpoint has an earlier origin.
	Handover []byte
}

// Is reports whether a file begins like a time proof of any version.
func Is(file []byte) bool { return bytes.HasPrefix(file, []byte(headerStem)) }

// Encode returns the file. It checks nothing.
func (f *File) Encode() []byte {
	out := appendField([]byte(header+"\n"), "proof", f.Proof)
	out = f.Stamp.append(out, "stamp")
	out = f.Anchor.append(out, "anchor")
	sum := sha256.Sum256(out)
	return fmt.Appendf(out, "sum %x\n", sum[:8])
}

func (p *Part) append(out []byte, kind string) []byte {
	if p == nil {
		return out
	}
	out = appendField(out, kind, p.Evidence)
	out = appendField(out, "checkpoint", p.Checkpoint)
	out = appendField(out, "path", merkle.TileBytes(p.Path))
	out = appendField(out, "support", p.Support)
	return appendField(out, "handover", p.Handover)
}

func appendField(out []byte, name string, value []byte) []byte {
	if len(value) == 0 {
		return out
	}
	return append(base64.StdEncoding.AppendEncode(append(out, name+" "...), value), '\n')
}

// Parse reads a time proof, and verifies nothing. Errors wrap [proof.ErrFormat] or [proof.ErrUnknownVersion].
func Parse(file []byte) (*File, error) {
	if len(file) > proof.MaxFile {
		return nil, fmt.Errorf("%w time proof: %w: %d bytes, expected at most %d", proof.ErrFormat, proof.ErrTooLarge, len(file), proof.MaxFile)
	}
	first, rest, _ := bytes.Cut(file, []byte("\n"))
	if string(first) != header {
		if version, ok := strings.CutPrefix(string(first), headerStem); ok && version != "" && strings.Trim(version, "0123456789") == "" {
			return nil, fmt.Errorf("%w: the file begins with %.40q, but only %q is supported", proof.ErrUnknownVersion, first, header)
		}
		return nil, fmt.Errorf("%w time proof: line 1: %.40q, expected %q", proof.ErrFormat, first, header)
	}
	r := fields{rest: rest, line: 2}
	f := &File{Proof: r.required("proof"), Stamp: r.part("stamp"), Anchor: r.part("anchor")}
	switch {
	case r.err != nil:
	case !bytes.HasPrefix(r.rest, []byte("sum ")) || f.Stamp == nil && f.Anchor == nil:
		r.fail("the line is missing, or is not expected here")
	case !bytes.Equal(f.Encode(), file):
		r.fail("the checksum does not match, or other text follows it")
	}
	if r.err != nil {
		return nil, r.err
	}
	return f, nil
}

// fields reads lines, and keeps the first error.
type fields struct {
	rest []byte
	line int // the number of the next line
	err  error
}

func (r *fields) fail(why string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w time proof: line %d: %s; the file was changed or is incomplete, so get the original", proof.ErrFormat, r.line, why)
	}
}

// optional returns the value of the next line if it has the name, and otherwise nil.
func (r *fields) optional(name string) []byte {
	line, rest, _ := bytes.Cut(r.rest, []byte("\n"))
	text, ok := bytes.CutPrefix(line, []byte(name+" "))
	if !ok || r.err != nil {
		return nil
	}
	value, err := base64.StdEncoding.Strict().AppendDecode(nil, text)
	if err != nil || len(value) == 0 {
		r.fail("the " + name + " is not complete base64")
		return nil
	}
	r.rest, r.line = rest, r.line+1
	return value
}

func (r *fields) required(name string) []byte {
	value := r.optional(name)
	if value == nil {
		r.fail("expected the " + name)
	}
	return value
}

func (r *fields) part(kind string) *Part {
	evidence := r.optional(kind)
	if evidence == nil {
		return nil
	}
	p := &Part{Evidence: evidence, Checkpoint: r.required("checkpoint")}
	// A rest that is not a whole hash fails the comparison with the encoding.
	for path := r.optional("path"); len(path) >= merkle.HashSize; path = path[merkle.HashSize:] {
		p.Path = append(p.Path, merkle.Hash(path))
	}
	p.Support, p.Handover = r.optional("support"), r.optional("handover")
	return p
}
