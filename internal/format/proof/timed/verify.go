package timed

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/proof/evidence"
)

// These errors wrap [proof.ErrProof].
var (
	// ErrNoStamp means that a time stamp is required, and the proof has none.
	ErrNoStamp = fmt.Errorf("%w: the proof has no time stamp", proof.ErrProof)
	// ErrNoAnchor means that an anchor is required, and the proof has none.
	ErrNoAnchor = fmt.Errorf("%w: the proof has no anchor", proof.ErrProof)
)

// Result is a verified claim, whose stamp and anchor are not checked yet.
type Result struct {
	*proof.Result
	stamp, anchor *link
}

// link is a part whose checkpoint is known to date the claim.
type link struct {
	*Part
	dated Dated
}

// Verify checks the claim of a time proof, and that the dated checkpoints cover it. It checks no time. It also accepts an
// ordinary proof, which has neither a stamp nor an anchor. Errors wrap those of package proof.
func Verify(v *proof.Verifier, file []byte) (_ *Result, err error) {
	f := &File{Proof: file}
	if Is(file) {
		if f, err = Parse(file); err != nil {
			return nil, err
		}
	}
	r := &Result{}
	if r.Result, err = v.Verify(f.Proof); err != nil {
		return nil, err
	}
	if f.Stamp != nil {
		if r.stamp, err = r.link(v, f.Stamp, f.Stamp.Checkpoint); err != nil {
			return nil, fmt.Errorf("time stamp: %w", err)
		}
	}
	if f.Anchor != nil {
		note, err := proof.ParseNote(f.Anchor.Checkpoint)
		if err == nil {
			r.anchor, err = r.link(v, f.Anchor, note.Text)
		}
		if err != nil {
			return nil, fmt.Errorf("anchor: %w", err)
		}
	}
	return r, nil
}

func (r *Result) link(v *proof.Verifier, p *Part, text []byte) (*link, error) {
	old, err := proof.ParseCheckpointText(text)
	if err != nil {
		return nil, err
	}
	head := r.Checkpoint()
	if p.Handover != nil {
		earlier, err := v.Predecessors(p.Handover, head)
		if err != nil {
			return nil, err
		}
		if loss := proof.LossOf(earlier, old.Origin); loss == nil || old.Size > loss.Size {
			return nil, fmt.Errorf("%w: the log %q does not continue %q at size %d", proof.ErrOrigin, head.Origin, old.Origin, old.Size)
		}
	} else if old.Origin != head.Origin {
		return nil, fmt.Errorf("%w: the dated checkpoint is for %q, but the proof is for %q", proof.ErrOrigin, old.Origin, head.Origin)
	}
	if err := merkle.VerifyConsistency(old.Size, head.Size, old.Root, head.Root, p.Path); err != nil {
		return nil, fmt.Errorf("%w: the dated checkpoint of size %d is not part of the proof's log: %w", proof.ErrProof, old.Size, err)
	}
	var support *proof.Result
	if p.Support != nil {
		if support, err = v.Verify(p.Support); err != nil {
			return nil, fmt.Errorf("support: %w", err)
		}
		if support.Checkpoint() != head {
			return nil, fmt.Errorf("%w: the support has another checkpoint than the proof", proof.ErrProof)
		}
	}
	d, err := dated(r.Result, support, old.Size)
	if err != nil {
		return nil, err
	}
	return &link{p, d}, nil
}

// HasStamp reports whether the proof carries a time stamp, valid or not.
func (r *Result) HasStamp() bool { return r.stamp != nil }

// HasAnchor reports whether the proof carries an anchor, valid or not.
func (r *Result) HasAnchor() bool { return r.anchor != nil }

// Stamped is what a valid time stamp proves.
type Stamped struct {
	Dated
	evidence.Result
}

// CheckStamp requires a stamp of an authority under roots, whose newest renewal is valid at now. Errors wrap
// [proof.ErrProof].
func (r *Result) CheckStamp(roots []*x509.Certificate, now time.Time) (*Stamped, error) {
	if r.stamp == nil {
		return nil, ErrNoStamp
	}
	var result *evidence.Result
	record, err := evidence.Parse(r.stamp.Evidence)
	if err == nil {
		result, err = record.Verify(bytes.NewReader(r.stamp.Checkpoint), roots, now)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proof.ErrProof, err)
	}
	return &Stamped{r.stamp.dated, *result}, nil
}

// Anchored is what a valid anchor proves.
type Anchored struct {
	Dated
	anchor.Result
}

// CheckAnchor requires an anchor in a trusted log. Errors wrap those of package proof.
func (r *Result) CheckAnchor(t anchor.Trust) (*Anchored, error) {
	if r.anchor == nil {
		return nil, ErrNoAnchor
	}
	result, err := anchor.Verify(r.anchor.Evidence, r.anchor.Checkpoint, t)
	if err != nil {
		return nil, fmt.Errorf("anchor: %w", err)
	}
	return &Anchored{r.anchor.dated, *result}, nil
}
