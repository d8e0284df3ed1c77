package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// Lack notes features or versions of documents, as kind/version, that this program does not know. It makes the vault
// read-only, unless it is so for another reason already.
func (l *Ledger) Lack(features ...string) {
	l.lacksMu.Lock()
	defer l.lacksMu.Unlock()
	for _, f := range features {
		if !slices.Contains(l.lacks, f) {
			l.lacks = append(l.lacks, f)
		}
	}
	if l.ReadOnly.Text == "" && len(features) > 0 {
		l.ReadOnly = notice.Of("the vault's ledger uses " + strings.Join(features, ", ") + ", which a newer release wrote; upgrade to a version that supports it")
	}
}

// Newer returns an error that matches [base.ErrUnsupported] if the records so far need a newer release, or nil.
func (l *Ledger) Newer() error {
	l.lacksMu.Lock()
	defer l.lacksMu.Unlock()
	if len(l.lacks) == 0 {
		return nil
	}
	return base.Newer("this ledger, which uses %s", strings.Join(l.lacks, ", "))
}

// unknownVersion names the version of a document that its parser has refused as unknown.
func unknownVersion(kind string, text []byte) string {
	var v uint64
	_, _ = fmt.Sscanf(string(text), `{"v":%d`, &v) // the parser has read this much
	return record.Feature(kind, v)
}

// passOver notes a record of an unknown kind or version. It is inert unless the vault has its feature.
func (r *Replayer) passOver(rec *record.Record) {
	l := r.Ledger
	listed := slices.Contains(l.lacks, record.Feature(rec.Kind, rec.V))
	mayBeListed := l.Tip.Policy.Lacks != "" && l.Tip.Policy.Newer
	if r.unapplied == nil && (listed || mayBeListed) {
		r.unapplied = rec
	}
}

// Blame returns the error with which a replay ends. A record that this program could not apply may have written keys
// and values, so what does not fit after it is not known to be damage. The lines were verified before the replay.
func (r *Replayer) Blame(err error) error {
	if r.unapplied == nil || !errors.Is(err, base.ErrDamaged) || base.IsDerivedDamage(err) {
		return err
	}
	return r.Unapplied()
}

// Unapplied returns the error for the first record that the replay could not apply, or nil.
func (r *Replayer) Unapplied() error {
	if r.unapplied == nil {
		return nil
	}
	return base.Newer("record %d as %s, without which the later state cannot be computed", r.unapplied.Seq, record.Feature(r.unapplied.Kind, r.unapplied.V))
}

// knowsEncryption refuses a value whose encryption a newer policy has introduced. op returns the value's op.
func (w *View) knowsEncryption(op func() (*record.Op, error)) error {
	if !w.policy.Newer {
		return nil
	}
	o, err := op()
	if err != nil || o == nil || o.Enc == "" {
		return err
	}
	if _, err := encryption.ParseName(o.Enc); err != nil {
		return base.Newer("this value with the encryption %q", o.Enc)
	}
	return nil
}
