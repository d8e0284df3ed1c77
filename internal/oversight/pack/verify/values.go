package verify

import (
	"bytes"
	"crypto/cipher"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/util/iox"
)

// maxRow is the largest row of a table in bytes; the vault reads no larger value at once.
const maxRow = 256 << 20

// readValue checks the files of an entry, and fills in what it has checked.
func (t *trail) readValue(s *step, e *entry, claimed *claims) error {
	if e.File = claimed.File; !e.MayHaveFile(e.File) {
		return wrong(layout.TrailJSONL, "line %d names the file %.200q, expected %s with a safe extension", e.line.number, claimed.File, e.Place.File(e.Version, e.Label(), "*"))
	}
	var row bytes.Buffer
	copyTo, inCSV := io.Discard, e.Kind == layout.KindRow && e.Latest && t.current[e.Table]
	isChange := e.Kind == layout.KindRow && t.plan.HasChanges()
	if inCSV || isChange || e.Explains(e.Op) || t.plan.Searches(e.Entry) {
		copyTo = iox.KeepFirst(&row, int64(min(e.Op.Size, maxRow))) // a file that is too long fails by its hash
	}
	stored, err := t.readFiles(s, e, claimed.ValueKey, copyTo)
	if err != nil {
		return err
	}
	if isChange {
		e.row = append([]byte{}, row.Bytes()...) // not nil, which is a delete
	}
	if t.plan.Searches(e.Entry) {
		s.Then(func() error { return t.search(e, row.Bytes()) })
	}
	if e.Explains(e.Op) {
		s.Then(func() error {
			t.plan.Explain(&t.proven, e.Op, &e.Selected, row.Bytes())
			return nil
		})
	}
	if inCSV {
		line, err := e.Table.Line(e.Version, row.Bytes())
		if err != nil {
			return wrong(e.File, "it is not a row: %v", err)
		}
		element := t.rowElement(e.Table)
		element.Write(line)
		s.Then(func() error {
			t.rows.add(element.Sum(nil))
			return nil
		})
	}
	if claimed.Stamped != "" {
		return t.readEvidence(s, e, stored)
	}
	if len(t.options.Roots) > 0 {
		return wrong(e.File, "it has no time stamp; the vault must stamp record %d before the package is written", e.Record)
	}
	return nil
}

// readFiles checks the file of a value, and the ciphertext if it is encrypted. It copies the first to w, and returns
// the name of the one that has the stored bytes.
func (t *trail) readFiles(s *step, e *entry, valueKey string, w io.Writer) (stored string, err error) {
	dataKey, err := encryption.ParseName(e.Op.Enc)
	if err != nil {
		return e.File, t.readStored(s, e, e.File, w)
	}
	if layout.IsShared(e.Op) {
		if err := t.readShared(s, e, w); err != nil {
			return "", err
		}
		return e.Stored(), t.readStored(s, e, e.Stored(), io.Discard)
	}
	key, err := encryption.ParseValueKey(valueKey)
	if err != nil || key.KeyID != dataKey || key.HasLines() {
		return "", wrong(layout.TrailJSONL, "line %d lacks the key of its encrypted value", e.line.number)
	}
	encrypted := sha256.New()
	encrypted.Write(key.AppendHeader(nil))
	if _, _, err := t.files.copyIn(s, e.File, io.MultiWriter(w, cipher.StreamWriter{S: key.Stream(0), W: encrypted})); err != nil {
		return "", err
	}
	if record.ID(encrypted.Sum(nil)) != e.Op.Value {
		return "", wrong(e.File, "it is not the plaintext of the value in record %d, or its value key is wrong", e.Record)
	}
	e.ValueKey = key.Text()
	return e.Stored(), t.readStored(s, e, e.Stored(), io.Discard)
}

func (t *trail) readStored(s *step, e *entry, name string, w io.Writer) error {
	id, size, err := t.files.copyIn(s, name, w)
	if err == nil && (id != e.Op.Value || size != e.Op.Size) {
		return wrong(name, "it is not the value that record %d names: it has %d bytes and the hash %v, expected %d and %v", e.Record, size, id, e.Op.Size, e.Op.Value)
	}
	return err
}

// readEvidence verifies the evidence record of an entry, whose stored bytes are in a file that was checked.
func (t *trail) readEvidence(s *step, e *entry, stored string) error {
	name := e.Evidence()
	der, err := t.files.readIn(s, name)
	if err != nil {
		return err
	}
	ers, err := evidence.Parse(der)
	if err != nil {
		return refusedEvidence(name, err)
	}
	data, err := t.files.stream(s.Ctx, stored)
	if err != nil {
		return err
	}
	defer data.file.Close()
	if s.Scratch.evidence == nil {
		s.Scratch.evidence = t.newEvidenceVerifier()
	}
	proven, err := s.Scratch.evidence.Verify(ers, data)
	if errors.Is(err, evidence.ErrEvidence) {
		return refusedEvidence(name, err)
	}
	if err != nil {
		return err
	}
	if data.id() != e.Op.Value {
		return wrong(stored, "the file changed while it was being verified")
	}
	e.Stamped = proven.Time.UTC().Format(pack.TimeLayout)
	first, expires, lapsed := proven.Time, proven.Expires, !proven.Lapsed.IsZero() || t.options.Now.After(proven.Expires)
	s.Then(func() error {
		t.result.addStamp(first, expires, lapsed)
		return nil
	})
	return nil
}

func (r *Result) addStamp(at, expires time.Time, lapsed bool) {
	first := r.Expires.IsZero()
	if lapsed {
		r.Lapsed++
	}
	if first || at.Before(r.FirstStamp) {
		r.FirstStamp = at
	}
	if first || at.After(r.LastStamp) {
		r.LastStamp = at
	}
	if first || expires.Before(r.Expires) {
		r.Expires = expires
	}
}

// refusedEvidence returns the error for an evidence record that does not verify.
func refusedEvidence(name string, err error) error {
	if errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("%s: %w: %w", name, proof.ErrUnknownVersion, err)
	}
	return fmt.Errorf("%s: %w: %w", name, proof.ErrProof, err)
}
