package saved

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"graven/internal/format/proof"
	"graven/internal/util/textfile"
)

// Limits on files, in bytes of UTF-8 before line endings are converted. They leave room for what
// saving adds to the largest content that package proof accepts.
const (
	MaxProof      = 96 << 20 // a proof of [proof.MaxFile] bytes, armored and quoted
	MaxCheckpoint = 1 << 20
	MaxKeys       = 1 << 20
	MaxPolicy     = 2 * proof.MaxPolicy
	MaxProposal   = 8 << 20 // its document has at most 4 MiB
)

const byteOrderMark = "\ufeff"

// file is text that was decoded to UTF-8.
type file struct {
	text   []byte
	marked bool // it began with the byte order mark of UTF-8
	open   bool // its last line has no line ending
}

func read(r io.Reader, limit int) (file, error) {
	in := bufio.NewReader(r)
	head, err := in.Peek(len(byteOrderMark))
	if err != nil && !errors.Is(err, io.EOF) {
		return file{}, err
	}
	f := file{marked: string(head) == byteOrderMark}
	f.text, err = textfile.Decode(in, limit)
	if long := (*textfile.LimitError)(nil); errors.As(err, &long) || errors.Is(err, textfile.ErrEncoding) {
		return file{}, &unreadableError{err}
	}
	f.open = !bytes.ContainsAny(f.text[len(bytes.TrimRight(f.text, " \t\r\n")):], "\r\n")
	return f, err
}

// unreadableError is an error of package textfile that also matches [proof.ErrFormat].
type unreadableError struct{ error }

func (e *unreadableError) Unwrap() []error { return []error{e.error, proof.ErrFormat} }

// Is reports whether target is [proof.ErrTooLarge] and the file exceeds its limit.
func (e *unreadableError) Is(target error) bool {
	return target == proof.ErrTooLarge && errors.As(e.error, new(*textfile.LimitError))
}

// ReadProof reads a proof of any kind, plain or armored, and returns what verify returns for its exact
// bytes. Usually verify is [proof.Verifier.Verify], or [proof.Verifier.Follow] for a handover. For a
// proof of SQL rows, pass a function that calls Verify of package graven/internal/sql/proven. verify may be
// called twice, and must copy the bytes if it keeps them after an error.
func ReadProof[T any](r io.Reader, verify func(file []byte) (T, error)) (T, error) {
	var none T
	f, err := read(r, MaxProof)
	if err != nil {
		return none, err
	}
	if header.Match(f.text) && bytes.Contains(f.text, []byte("\r\n")) {
		// The first line was not converted, so the carriage return may belong to a signed record.
		exact := f.text
		if bytes.HasSuffix(exact, []byte("\n\n")) { // psql adds one line feed
			exact = exact[:len(exact)-1]
		}
		if result, err := verify(exact); err == nil || errors.Is(err, proof.ErrDamaged) {
			return result, err
		}
	}
	text := textfile.Normalize(f.text)
	if block, found, err := findArmor(text); err != nil {
		return none, err
	} else if found {
		result, err := verify(block.proof)
		return result, block.explain(text, err)
	}
	if f.open && endsInsideSignature(text) {
		return none, truncated.at(text, len(text)-1)
	}
	result, err := verify(text)
	// A damaged second line would pass for a claim of another kind, or of a newer version.
	if mayBeDamage(err) || err != nil && (bytes.Count(text, []byte("\n")) == 2 || bytes.HasPrefix(text, []byte("graven-proof 1\n\n"))) {
		err = cmp.Or(inspectProof(text), locateInRows(text, err))
	}
	return result, err
}

// ReadCheckpoint reads a signed checkpoint and returns what open returns for its exact bytes. Usually
// open is [proof.Verifier.OpenCheckpoint] or [proof.Verifier.OpenKept]. It may be called twice.
func ReadCheckpoint[T any](r io.Reader, open func(note []byte) (T, error)) (T, error) {
	var none T
	f, err := read(r, MaxCheckpoint)
	if err != nil {
		return none, err
	}
	text := textfile.Normalize(f.text)
	if f.open && endsInsideSignature(text) {
		return none, truncated.at(text, len(text)-1)
	}
	result, err := open(text)
	if err != nil && f.marked { // an origin may begin with U+FEFF
		if result, err := open(append([]byte(byteOrderMark), text...)); err == nil {
			return result, nil
		}
	}
	if mayBeDamage(err) {
		err = cmp.Or(inspectCheckpoint(text), err)
	}
	return result, err
}

// ReadProposal reads a proposal. See [proof.ParseProposal].
func ReadProposal(r io.Reader) (*proof.Proposal, error) {
	f, err := read(r, MaxProposal)
	if err != nil {
		return nil, err
	}
	text := textfile.Normalize(f.text)
	p, err := proof.ParseProposal(text)
	if errors.Is(err, proof.ErrUnknownVersion) && header.Match(text) {
		return nil, err
	}
	// The parser does not look into the document or the signatures, and nobody should sign half a document.
	if err == nil && json.Valid(p.Text) && (!f.open || !endsInsideSignature(text)) {
		return p, nil
	}
	if err == nil || errors.Is(err, proof.ErrUnknownVersion) && headerIndex(text) >= 0 {
		err = reformatted.at(text, len(text)-1)
	}
	return nil, cmp.Or(inspectOther(text), err)
}

// locateInRows says where the two proofs inside a proof of SQL rows begin, because their errors count
// lines from there.
func locateInRows(text []byte, err error) error {
	schema, rows := bytes.Index(text, []byte("\nschema ")), bytes.Index(text, []byte("\nrows "))
	if !bytes.HasPrefix(text, []byte("graven-rows ")) || !errors.Is(err, proof.ErrFormat) || schema < 0 || rows < 0 {
		return err
	}
	return fmt.Errorf("%w (the proofs of schema and rows count their own lines, and begin on lines %d and %d of the file)", err, lineAt(text, schema)+2, lineAt(text, rows)+2)
}
