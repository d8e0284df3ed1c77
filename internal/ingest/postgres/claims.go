package postgres

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"graven/internal/format/record"
)

const (
	// claimPrefix is the prefix of the messages in which a source transaction says who made it and why.
	claimPrefix = "graven"
	// maxClaims bounds the different claims that are kept of one transaction.
	maxClaims = 16
	maxActor  = 255

	claimedReason  = "the source claims: "
	withheldReason = "the source claims a reason, which is left out because it could not be encrypted like the rows"
)

// claim is unverified. Anyone who can write in the source can send any.
type claim struct{ Actor, Reason string }

// parseClaim reads a message. If it holds anything but an actor and a reason, all of it counts as the reason.
func parseClaim(content []byte) claim {
	var members map[string]json.RawMessage
	var c claim
	other := json.Unmarshal(content, &members) != nil
	for _, name := range slices.Sorted(maps.Keys(members)) {
		value := members[name]
		field := map[string]*string{"actor": &c.Actor, "reason": &c.Reason}[strings.ToLower(name)]
		switch {
		case field == nil || *field != "":
			other = true
		case json.Unmarshal(value, field) == nil:
		case json.Unmarshal(value, new(json.Number)) == nil: // the id of a user or a ticket
			*field = string(value)
		default:
			other = true
		}
	}
	if other || c == (claim{}) {
		c.Reason = string(content)
	}
	return c
}

// addClaim takes the content of a message.
func (e *event) addClaim(content []byte) {
	c := parseClaim(content)
	c = claim{storable(c.Actor, maxActor), storable(c.Reason, record.MaxReason)}
	if len(e.claims) < maxClaims && !slices.Contains(e.claims, c) {
		e.claims = append(e.claims, c)
	}
}

// storable returns text that SQL can hold, of at most limit bytes.
func storable(text string, limit int) string {
	const cut = "…"
	if text = strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", "\uFFFD"), "\uFFFD"); len(text) > limit {
		return strings.ToValidUTF8(text[:limit-len(cut)], "") + cut
	}
	return text
}

// claimedName returns the actors of a plan as a transaction can claim them.
func claimedName(actors string) string {
	printable := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return utf8.RuneError
		}
		return r
	}, actors)
	if record.IsBlank(printable) {
		return ""
	}
	return storable(printable, record.MaxName)
}

// attribute gives a plan the claims of its event. whole says that the plan has all changes of the transaction.
func (in *ingester) attribute(ctx context.Context, p *plan, e *event, whole bool) error {
	var actors, reasons []string
	for _, c := range e.claims {
		if c.Actor != "" && !slices.Contains(actors, c.Actor) {
			actors = append(actors, c.Actor)
		}
		if c.Reason != "" && !slices.Contains(reasons, c.Reason) {
			reasons = append(reasons, c.Reason)
		}
	}
	if p.actor = strings.Join(actors, "; "); len(reasons) == 0 {
		return nil
	}
	safe, err := in.protectsReason(ctx, p, e, whole)
	if p.reason = withheldReason; safe {
		p.reason = claimedReason + strings.Join(reasons, "; ")
	}
	if own := in.db.Reason(); own != "" {
		p.reason = own + "; " + p.reason
	}
	p.reason = storable(p.reason, record.MaxReason)
	return err
}

// protectsReason reports whether a reason is about no encrypted row, or is sure to be encrypted. The vault encrypts it if
// its record writes or deletes a row of a table that is bound to an encrypted class.
func (in *ingester) protectsReason(ctx context.Context, p *plan, e *event, whole bool) (bool, error) {
	// By table: whether the changes leave an op in the record. A delete may undo an insert. The rows of a large transaction,
	// or of a table that is emptied or rewritten, may be written in earlier records.
	whole = whole && len(e.changes) <= batchChanges && e.size <= 1<<20
	writes, added := map[uint32]bool{}, map[uint32]bool{}
	for _, c := range e.changes {
		oid := c.relation.RelationID
		writes[oid] = c.row != nil || c.kind == deleted && !added[oid]
		added[oid] = added[oid] || c.kind == inserted
		if s := p.screens[oid]; s != nil && (s.emptied || s.dropped) {
			whole = false
		}
	}
	if e.first > 0 || e.end == 0 { // the other parts may change any table
		for oid := range p.tables {
			if e.tables == nil || e.tables[oid] {
				writes[oid] = false
			}
		}
	}
	for oid, sure := range writes {
		t := p.tables[oid]
		if in.unencrypted[oid] {
			continue
		}
		rows, err := in.db.ErasedRows(ctx, t.sqlName(), nil)
		if err != nil {
			return false, err
		}
		if in.unencrypted[oid] = rows == nil; rows == nil {
			continue
		}
		bindings, err := in.db.Bindings(ctx)
		if err != nil || !sure || !whole || t.lenient() || !bindings.TableBinding(t.Schema, t.Name).Encrypted {
			return false, err
		}
	}
	return true, nil
}
