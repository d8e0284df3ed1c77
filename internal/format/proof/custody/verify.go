package custody

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// ErrNeedsValue means that links have different hashes because of encryption, so that only the value can connect them.
var ErrNeedsValue = fmt.Errorf("%w: a vault in the chain encrypts the value, so the links can be compared only with the value itself", proof.ErrProof)

// Holding is what a link says: this vault had this version of a key.
type Holding struct {
	proof.Present
	// Checkpoint is the one that the proof is under, and Note is its signed form.
	Checkpoint proof.Checkpoint
	Note       []byte
	// Time is when the key had the version, by the log's own clock.
	Time time.Time
	// VKey has signed the proofs. Trusted is true if it is a key of the caller's, or has succeeded one. Otherwise
	// anyone may have made the link, and all other fields are only claims.
	VKey    string
	Trusted bool
	// Reference is true if the vault has the custody record in place of the value. Present then describes that record.
	Reference bool

	valueKey *encryption.ValueKey
}

// Trust names the logs that the caller knows.
type Trust struct {
	// Origin must accept the first link.
	Origin *proof.Verifier
	// Holders must each accept at least one later link.
	Holders []*proof.Verifier
}

// Verify checks a chain, and returns what each link says. If value is not nil, it must yield the plaintext that all
// vaults held. If it is nil, the error may be [ErrNeedsValue]. Errors wrap those of package proof, or come from value.
func (c Chain) Verify(t Trust, value io.Reader) ([]Holding, error) {
	holdings, err := c.Inspect()
	if err != nil {
		return nil, err
	}
	if err := c[0].signedFor(t.Origin); err != nil {
		return nil, fmt.Errorf("the chain begins in the log %q: %w", holdings[0].Checkpoint.Origin, err)
	}
	holdings[0].Trusted = true
	for n, v := range append([]*proof.Verifier{t.Origin}, t.Holders...) {
		found := n == 0 // a value may return to its origin, but need not
		for i := 1; i < len(c); i++ {
			if c[i].signedFor(v) == nil {
				holdings[i].Trusted, found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("%w: no link after the origin is signed by the holder %s", proof.ErrProof, record.KeyIDOf(v.LogKeys()[0]))
		}
	}
	if value != nil {
		check := NewValueCheck(holdings)
		if _, err = io.Copy(check, value); err == nil {
			err = check.Err()
		}
	} else if NeedsValue(holdings) {
		err = ErrNeedsValue
	}
	if err != nil {
		return nil, err
	}
	return holdings, nil
}

// NeedsValue reports whether encryption hides that the holdings have the same value.
func NeedsValue(holdings []Holding) bool {
	return slices.ContainsFunc(holdings, func(h Holding) bool { return !h.Reference && h.Value != holdings[0].Value })
}

// signedFor checks both proofs of a link with the caller's verifier. Comparing keys would not be enough for a
// verifier that also requires a size or witnesses.
func (l *Link) signedFor(v *proof.Verifier) (err error) {
	if l.Handover != nil && !slices.Contains(v.LogKeys(), l.VKey) {
		if v, err = v.Follow(l.Handover); err != nil {
			return err
		}
	}
	if _, err = v.Verify(l.Proof); err == nil && l.Record != nil {
		_, err = v.Verify(l.Record)
	}
	if err == nil && !slices.Contains(v.LogKeys(), l.VKey) { // a checkpoint can bear a stranger's signature too
		err = fmt.Errorf("%w: the link names the key %s, which is not the log's", proof.ErrSignature, record.KeyIDOf(l.VKey))
	}
	return err
}

// Inspect checks that a chain is consistent with the keys that it names itself. It trusts no link, and does not compare
// encrypted values; see [ValueCheck].
func (c Chain) Inspect() ([]Holding, error) {
	if len(c) == 0 || len(c) > MaxLinks {
		return nil, fmt.Errorf("%w chain of custody: %d links, expected 1 to %d", proof.ErrFormat, len(c), MaxLinks)
	}
	var holdings []Holding
	for i := range c {
		h, err := c[i].inspect(c[:i])
		if err == nil {
			err = h.follows(holdings)
		}
		if errors.Is(err, proof.ErrDamaged) { // under a key that nobody has vouched for, that is no evidence against a log
			err = fmt.Errorf("%w: %s", proof.ErrProof, err.Error())
		}
		if err != nil {
			return nil, fmt.Errorf("link %d: %w", i+1, err)
		}
		holdings = append(holdings, h)
	}
	return holdings, nil
}

func (l *Link) inspect(earlier Chain) (h Holding, err error) {
	v, err := proof.NewVerifier(l.VKey)
	if err != nil {
		return h, err
	}
	if l.Handover != nil {
		if _, err := v.Follow(l.Handover); err != nil {
			return h, fmt.Errorf("handover: %w", err)
		}
	}
	r, err := v.Verify(l.Proof)
	if err != nil {
		return h, err
	}
	version, ok := VersionIn(r)
	if !ok {
		return h, fmt.Errorf("%w: the proof about %q does not show the value of one key", proof.ErrProof, r.Subject())
	}
	commit, _ := r.Commit() // both kinds of claim have one
	h = Holding{Present: version, Checkpoint: r.Checkpoint(), Note: r.Note(), Time: commit.Time, VKey: l.VKey, valueKey: l.ValueKey}
	switch {
	case l.ValueKey != nil && l.ValueKey.KeyID.Name() != h.Enc:
		return h, fmt.Errorf("%w: the value key does not belong to the value", proof.ErrProof)
	case len(earlier) == 0:
		return h, nil
	case l.Record != nil:
		return h, l.checkRecord(v, &h, earlier)
	case h.Type != ReferenceType:
		return h, fmt.Errorf("%w: the link has no custody record, and is not a reference", proof.ErrProof)
	}
	h.Reference = true
	return h, earlier.storedAs(h.Value, h.Enc, l.ValueKey)
}

// VersionIn returns the version of a user's key that a proof shows, if it is a proof that a link can have.
func VersionIn(r *proof.Result) (version proof.Present, ok bool) {
	version, ok = r.Claim().(proof.Present)
	if list, is := r.Claim().(proof.Listed); is && len(list.Entries) == 1 {
		version, ok = list.Entries[0], true
	}
	return version, ok && version.Space == record.SpaceUser
}

// checkRecord checks that the transaction which wrote the version also stored the earlier links, for this key.
func (l *Link) checkRecord(v *proof.Verifier, h *Holding, earlier Chain) error {
	r, err := v.Verify(l.Record)
	if err != nil {
		return fmt.Errorf("custody record: %w", err)
	}
	op, ok := r.Claim().(proof.OpProven)
	switch {
	case !ok || op.Op.Kind != record.OpAppend || op.Op.Type != RecordType(h.Key):
		return fmt.Errorf("%w: %q is not a custody record of the key %q", proof.ErrProof, r.Subject(), h.Key)
	case op.Seq != h.Seq:
		return fmt.Errorf("%w: the custody record is in record %d, but record %d wrote this version of %q", proof.ErrProof, op.Seq, h.Seq, h.Key)
	}
	return earlier.storedAs(op.Op.Value, op.Op.Enc, l.RecordKey)
}

// storedAs checks that the chain's file is the value with an id.
func (c Chain) storedAs(id record.ID, enc string, key *encryption.ValueKey) error {
	stored := c.Encode()
	if key != nil {
		stored = key.Encrypt(stored)
	}
	if record.IDOf(stored) != id || (enc != "") != (key != nil) {
		return fmt.Errorf("%w: the earlier links are not the custody record that this vault stored", proof.ErrProof)
	}
	return nil
}

// follows checks what can be seen without the value: that it is the one which the earlier vaults held.
func (h *Holding) follows(earlier []Holding) error {
	for i, e := range earlier {
		switch {
		case h.Reference:
		case e.Reference:
			return fmt.Errorf("%w: it has the value, but link %d is only a reference", proof.ErrProof, i+1)
		case h.Enc == "" && e.Enc == "" && (h.Value != e.Value || h.Size != e.Size):
			return fmt.Errorf("%w: it has %v, but link %d has %v", proof.ErrValue, h.Value, i+1, e.Value)
		}
	}
	return nil
}
