package custody

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"graven/internal/format/proof"
	"graven/internal/format/record/encryption"
)

const (
	headerStem = "graven-custody "
	header     = headerStem + "1"
)

// Limits of a chain.
const (
	MaxLinks = 64
	MaxFile  = 8 << 20 // bytes
)

// ReferenceType is the media type of a value that is a custody record, stored in place of the value that it is about.
const ReferenceType = "application/vnd.graven.reference"

// RecordTypePrefix begins the media type of every custody record that accompanies a value.
const RecordTypePrefix = "application/vnd.graven.custody; key="

// RecordType returns the media type of the append that stores the custody record of a key. It ties the record to that
// key, because one transaction may write several.
func RecordType(key []byte) string { return fmt.Sprintf("%s%x", RecordTypePrefix, sha256.Sum256(key)) }

// Chain is the content of a custody file. Its first link is the origin.
type Chain []Link

// Link is the evidence from one vault.
type Link struct {
	// VKey is the verifier key that is said to have signed the proofs.
	VKey string
	// Handover leads from the log's earlier keys to VKey. It is nil if the log has had no other.
	Handover []byte
	// Proof shows a version of a key: that it is present, or as the only entry of a list.
	Proof []byte
	// ValueKey encrypts the value to the bytes that Proof is about. It is nil for a value in clear text, and may be nil
	// for an origin that nobody has read.
	ValueKey *encryption.ValueKey
	// Record shows the op that appended the custody record. It is nil for the origin and for a reference.
	Record []byte
	// RecordKey is to Record what ValueKey is to Proof.
	RecordKey *encryption.ValueKey
}

// Is reports whether a file begins like a custody file of any version.
func Is(file []byte) bool { return bytes.HasPrefix(file, []byte(headerStem)) }

// Encode returns the file. It checks nothing.
func (c Chain) Encode() []byte {
	out := []byte(header + "\n")
	for _, l := range c {
		out = fmt.Appendf(out, "link %s\n", l.VKey)
		out = appendBytes(out, "handover", l.Handover)
		out = appendBytes(out, "proof", l.Proof)
		out = appendKey(out, "value-key", l.ValueKey)
		out = appendBytes(out, "record", l.Record)
		out = appendKey(out, "record-key", l.RecordKey)
	}
	sum := sha256.Sum256(out)
	return fmt.Appendf(out, "sum %x\n", sum[:8])
}

func appendBytes(out []byte, name string, value []byte) []byte {
	if len(value) == 0 {
		return out
	}
	return append(base64.StdEncoding.AppendEncode(append(out, name+" "...), value), '\n')
}

func appendKey(out []byte, name string, key *encryption.ValueKey) []byte {
	if key == nil {
		return out
	}
	return fmt.Appendf(out, "%s %s\n", name, key.Text())
}

// Parse reads a custody file, and verifies nothing. The result shares no memory with file. Errors wrap
// [proof.ErrFormat] or [proof.ErrUnknownVersion].
func Parse(file []byte) (Chain, error) {
	if len(file) > MaxFile {
		return nil, fmt.Errorf("%w chain of custody: %w: %d bytes, expected at most %d", proof.ErrFormat, proof.ErrTooLarge, len(file), MaxFile)
	}
	first, rest, _ := strings.Cut(string(file), "\n")
	r := &fields{file: file, rest: rest, line: 1}
	if first != header {
		if version, ok := strings.CutPrefix(first, headerStem); ok && version != "" && strings.Trim(version, "0123456789") == "" {
			return nil, fmt.Errorf("%w: the file begins with %.40q, but only %q is supported", proof.ErrUnknownVersion, first, header)
		}
		r.fail(0, fmt.Sprintf("%.40q, expected %q", first, header))
	}
	var c Chain
	for vkey, ok := r.text("link"); ok; vkey, ok = r.text("link") {
		if _, err := proof.NewVerifier(vkey); err != nil {
			r.fail(0, "expected the verifier key of a log")
		} else if len(c) == MaxLinks {
			r.fail(0, fmt.Sprintf("there are more than %d links", MaxLinks))
		}
		l := Link{VKey: vkey, Handover: r.bytes("handover"), Proof: r.bytes("proof")}
		if l.Proof == nil {
			r.fail(1, "expected the proof")
		}
		l.ValueKey = r.key("value-key")
		if len(c) > 0 {
			l.Record = r.bytes("record")
		}
		if l.Record != nil {
			l.RecordKey = r.key("record-key")
		}
		c = append(c, l)
	}
	if _, ok := r.text("sum"); !ok || len(c) == 0 {
		r.fail(1, "the line is missing, or is not expected here")
	} else if !bytes.Equal(c.Encode(), file) {
		r.fail(0, "the checksum does not match, or other text follows it")
	}
	if r.err != nil {
		return nil, r.err
	}
	return c, nil
}

// fields reads lines, and keeps the first error.
type fields struct {
	file []byte
	rest string
	line int // the number of the line that was read last
	err  error
}

// fail blames the line that was read last, or with ahead 1 the next one.
func (r *fields) fail(ahead int, why string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w chain of custody: line %d: %s; %s, so get the original, or an armored copy if it travels by mail",
			proof.ErrFormat, r.line+ahead, why, likelyCause(r.file))
	}
}

// likelyCause says what seems to have happened to a file that does not parse.
func likelyCause(file []byte) string {
	switch {
	case !Is(file):
		return "the file is something else, or has other text before its lines"
	case bytes.Contains(file, []byte("\r")):
		return "the line endings were changed"
	case bytes.Contains(file, []byte(" \n")) || bytes.Contains(file, []byte("\t\n")):
		return "lines end with white space"
	case !bytes.Contains(file, []byte("\nsum ")):
		return "the file is truncated"
	case bytes.Count(file, []byte("\n")) > bytes.Count(file, []byte(" ")): // every line has one space
		return "lines were wrapped or added"
	}
	return "the file was changed"
}

// text returns the value of the next line if that line has the name.
func (r *fields) text(name string) (string, bool) {
	line, rest, _ := strings.Cut(r.rest, "\n")
	value, ok := strings.CutPrefix(line, name+" ")
	if !ok || r.err != nil {
		return "", false
	}
	r.rest, r.line = rest, r.line+1
	return value, true
}

func (r *fields) bytes(name string) []byte {
	text, ok := r.text(name)
	if !ok {
		return nil
	}
	value, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || len(value) == 0 {
		r.fail(0, "the "+name+" is not complete base64")
	}
	return value
}

func (r *fields) key(name string) *encryption.ValueKey {
	text, ok := r.text(name)
	if !ok {
		return nil
	}
	key, err := encryption.ParseValueKey(text)
	if err != nil {
		r.fail(0, "the "+name+" is malformed")
	}
	return &key
}
