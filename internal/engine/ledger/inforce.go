package ledger

import (
	"bytes"

	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// InForce reports whether a proposed document is the one in force in the view, and returns its record.
func (w *View) InForce(p *proof.Proposal) (seq uint64, ok bool) {
	switch {
	case p.Kind == record.KindPolicy:
		return w.policy.Seq, w.policy.Number == p.Number && bytes.Equal(w.policy.Text, p.Text)
	case p.Kind == record.KindAuthority:
		return w.authority.Seq, w.authority.Number == p.Number && bytes.Equal(w.authority.Text, p.Text)
	case w.witnesses != nil:
		return w.witnesses.Seq, w.witnesses.Number == p.Number && bytes.Equal(w.witnesses.Text(), p.Text)
	}
	return 0, false
}
