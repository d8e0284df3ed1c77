// Package timeproof adds a vault's time stamps and anchors to its proofs. Package [graven/internal/format/proof/timed] describes and
// verifies the result.
//
//	w := vault.View()
//	file, err := timeproof.Make(ctx, w, vault.VKeys()[0], "contracts/17", timeproof.Options{Stamped: true})
package timeproof

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/timed"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/timestamps"
	"graven/internal/wire/tlog"
)

// Options say what a time proof carries. At least one must be set.
type Options struct{ Stamped, Anchored bool }

// Make returns the time proof of a subject, as [prove.Subject] takes it. w is the vault's newest view, and vkey the
// key that signed its checkpoint. If no stamp or anchor covers the claim, the error wraps [stamping.ErrNotStamped]
// or [anchoring.ErrNotAnchored].
func Make(ctx context.Context, w *ledger.View, vkey, subject string, o Options) ([]byte, error) {
	if !o.Stamped && !o.Anchored {
		return nil, fmt.Errorf("%w: a time proof needs a stamp or an anchor", base.ErrInvalid)
	}
	verifier, err := proof.NewVerifier(vkey)
	if err != nil {
		return nil, err
	}
	m := &maker{view: w, verifier: verifier}
	if m.proof, err = prove.Subject(w, subject); err != nil {
		return nil, err
	}
	if m.claim, err = verifier.Verify(m.proof); err != nil {
		return nil, err
	}
	m.need = timed.NeedOf(m.claim)
	f := timed.File{Proof: m.proof}
	if o.Stamped {
		if f.Stamp, err = m.stamp(ctx); err != nil {
			return nil, err
		}
	}
	if o.Anchored {
		if f.Anchor, err = m.anchor(); err != nil {
			return nil, err
		}
	}
	return encode(f)
}

func encode(f timed.File) ([]byte, error) {
	file := f.Encode()
	if len(file) > proof.MaxFile {
		return nil, &base.LimitError{Field: "time proof", Value: uint64(len(file)), Limit: proof.MaxFile}
	}
	return file, nil
}

type maker struct {
	view     *ledger.View
	verifier *proof.Verifier
	proof    []byte
	claim    *proof.Result
	need     timed.Need
}

// uncovered returns the error for a claim that is newer than every stamp or anchor.
func (m *maker) uncovered(kind error, advice notice.Notice) error {
	if m.need.Current {
		return fmt.Errorf("the current result: %w; %w", kind, advice)
	}
	return fmt.Errorf("record %d: %w; %w", m.need.Seq, kind, advice)
}

func (m *maker) stamp(ctx context.Context) (*timed.Part, error) {
	stamps := timestamps.NewReader(m.view)
	status, err := stamps.Status(time.Time{})
	if err != nil {
		return nil, err
	}
	advice := notice.Of(`run "`, notice.Run("graven timestamp now"), `"`)
	if len(status.Settings.Authorities) == 0 {
		advice = notice.Of(`name an authority with "`, notice.Run("graven timestamp set --tsa URL --tsa-root FILE"), `", and `, advice)
	}
	missing, seq := m.uncovered(stamping.ErrNotStamped, advice), m.need.Seq
	if status.Newest == nil || status.Newest.To <= seq {
		return nil, missing
	}
	if m.need.Current {
		seq = status.Newest.To - 1
	}
	text, record, err := stamps.Checkpoint(ctx, seq)
	if err != nil {
		return nil, err
	}
	dated, err := proof.ParseCheckpointText(text)
	if err != nil {
		return nil, err
	}
	p := &timed.Part{Evidence: record.Marshal(), Checkpoint: text}
	return p, m.link(p, dated.Size, &timed.File{Proof: m.proof, Stamp: p}, missing)
}

func (m *maker) anchor() (*timed.Part, error) {
	status, err := anchors.StatusOf(m.view, time.Time{})
	if err != nil {
		return nil, err
	}
	advice := notice.Of(`run "`, notice.Run("graven anchor now"), `"`)
	if status.Settings == nil {
		advice = notice.Of(`name a log with "`, notice.Run("graven anchor set --log URL --anchor-key @FILE"), `", and `, advice)
	} else if status.Waiting.IsZero() {
		advice = notice.Of(`run "`, notice.Run("graven anchor now --force"), `"`)
	}
	missing, seq := m.uncovered(anchoring.ErrNotAnchored, advice), m.need.Seq
	if status.Newest == nil || status.Newest.Size <= seq {
		return nil, missing
	}
	if m.need.Current {
		seq = status.Newest.Size - 1
	}
	found, err := anchors.Covering(m.view, seq)
	if err != nil {
		return nil, err
	}
	p := &timed.Part{Evidence: []byte(found.Proof), Checkpoint: []byte(found.Checkpoint)}
	return p, m.link(p, found.Size, &timed.File{Proof: m.proof, Anchor: p}, missing)
}

// link completes a part for a dated checkpoint, and verifies it in the file f. If the result has changed since that
// checkpoint, it returns missing.
func (m *maker) link(p *timed.Part, size uint64, f *timed.File, missing error) (err error) {
	tiles := tlog.Log(func(path string) ([]byte, error) {
		tile, _, err := prove.Resource(m.view, path)
		return tile, err
	})
	if p.Path, err = merkle.ConsistencyProof(size, m.view.Size(), tiles.Hashes(m.view.Size())); err != nil {
		return err
	}
	if !bytes.HasPrefix(p.Checkpoint, []byte(m.view.Head().Origin+"\n")) {
		if p.Handover, err = prove.Handover(m.view); err != nil {
			return err
		}
	}
	op, err := m.opNumber()
	if err != nil {
		return err
	}
	if subject := m.need.Support(m.claim, size, op); subject != "" {
		if p.Support, err = prove.Subject(m.view, subject); err != nil {
			return err
		}
	}
	file, err := encode(*f)
	if err == nil {
		_, err = timed.Verify(m.verifier, file)
	}
	if errors.Is(err, timed.ErrChanged) {
		return missing
	}
	return err
}

// opNumber returns the position of the claim's version in its transaction, or 0 if the claim is not about a version.
func (m *maker) opNumber() (uint64, error) {
	if m.need.Op == nil {
		return 0, nil
	}
	ops, err := m.view.Ops(m.need.Seq)
	if err != nil {
		return 0, err
	}
	var line []byte
	for i := range ops {
		if line, err = ops[i].Append(line[:0]); err != nil || bytes.Equal(line, m.need.Op) {
			return uint64(i), err
		}
	}
	return 0, fmt.Errorf("%w: record %d does not have the version that the state attributes to it", base.ErrDamaged, m.need.Seq)
}
