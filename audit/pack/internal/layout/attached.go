package layout

// In version 3, the package of a matter also has what its holds keep beyond their scopes. Finding that takes the keyring,
// so the writer names those ops, and a verifier checks only that they are in the log.

import (
	"fmt"

	"graven/internal/format/retain"
	"graven/record"
)

// AttachedDigest returns the entry of [Named] that attaches a put or a delete.
func AttachedDigest(op *record.Op) Digest {
	return DigestOf(fmt.Appendf(nil, "version %d %s", op.N, op.StoredKey()))
}

// attachedKind returns the kind of an attached op, or "". own is the kind that it has within the prefix and the tables.
func (p *Plan) attachedKind(op *record.Op, own string) string {
	switch {
	case p.Version < 3 || p.selection.Hold == "" || !op.Kind.WritesKey() || !p.Named[AttachedDigest(op)]:
	case op.Space == record.SpaceTags:
		return KindObjectTags
	case retain.KindOf(op) == retain.KeyVersion:
		return KindKey
	case own == KindRow:
		return KindRow
	}
	return ""
}

// selectAttached makes an op an entry, whatever else was decided about it.
func (p *Plan) selectAttached(r *Record, op *record.Op, s Selected, facts Facts) (Selected, error) {
	filed, err := p.filing(r, op, s.Kind, facts)
	s.Class = filed.Class
	return s, err
}

// Within reports whether a version of a key or a row is within the selection's prefix, tables and dates.
func (p *Plan) Within(r *Record, op *record.Op) bool {
	kind, _ := p.kindOf(op, false)
	return (kind == KindKey || kind == KindRow) && p.selection.Dates.Contains(r.Parsed.Time)
}

// HoldsFor reports whether the matter would hold an op that had a pseudonym.
func (p *Plan) HoldsFor(r *Record, op *record.Op, pseudonym string) bool {
	_, during := p.holdsOn(op, retain.DataKey{Pseudonym: pseudonym}, r.Parsed.Time)
	return during
}

// attachedNote is in the report of each package of version 3.
const attachedNote = "NOT PROVEN: that the later S3 tags, the file metadata and the versions from before a binding belong to the matter, " +
	"and that none is missing. The vault has chosen them."
