package retentionadmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/retain"
	"graven/internal/format/shellword"
)

// earlierEvents names the streams that have events of the subject which were filed without one, or may have some
// because no event has their subject field.
func (p *plan) earlierEvents(ctx context.Context, r *remains) error {
	for settings, err := range p.view.In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(events.Prefix)}) {
		if err != nil {
			return err
		}
		if now, _ := events.ParseType(settings.Type); settings.N == 1 && now.SubjectField == "" { // its record need not be read
			continue
		}
		stream := string(settings.Key[len(events.Prefix):])
		batches, err := p.earlierBatches(ctx, stream, r)
		if err != nil {
			return err
		}
		if batches > 0 {
			r.found = append(r.found, notice.Readable.Sprintf("stream %q has batches (%d) with events of the subject from before its subject field, or with that field in a form that could not be read, and those stay readable", stream, batches))
		}
	}
	return nil
}

// earlierBatches counts them for one stream. A batch that cannot be read counts too.
func (p *plan) earlierBatches(ctx context.Context, stream string, r *remains) (n int, err error) {
	fields, err := p.reader.SubjectFields(stream)
	if err != nil || len(fields) == 0 {
		return 0, err
	}
	nameless, named := false, false // whether some batch with the stream's only field has no subject, and whether some has one
	err = p.eachBatch(ctx, stream, func(u retain.Use, b events.Batch) error {
		if slices.Equal(fields, []string{b.SubjectField}) {
			key, err := p.facts.FilingOf(p.view.Facts(), u)
			if err != nil || b.Shared || key.Pseudonym != "" && key.Pseudonym != retain.NoSubject && !p.reader.StandsIn(u.Op, key.Pseudonym) {
				named = true
				return err
			}
			nameless = true
		}
		owners, err := p.reader.OwnersOf(u)
		if owners.Unknown || slices.Contains(owners.Pseudonyms, p.report.Pseudonym) {
			n, r.clear = n+1, r.clear || u.Op.Enc == ""
		}
		return err
	})
	if err == nil && nameless && !named && n == 0 { // the field is probably misspelled
		r.found = append(r.found, notice.Readable.Sprintf("no event of stream %q has its subject field %q, so the subject's events there stay readable; "+
			"to learn whether it has any, name the right field with: %s", stream, fields[0], notice.Run("graven events set %s --subject-field FIELD", shellword.Quote(stream))))
	}
	return n, err
}

// eachBatch visits those of a stream. It reads each record once, because one may have thousands.
func (p *plan) eachBatch(ctx context.Context, stream string, visit func(retain.Use, events.Batch) error) error {
	records := map[uint64]bool{}
	from, to := (&events.Query{Stream: stream}).Keys()
	for e, err := range p.view.List(ledger.Query{From: from, To: to}) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		records[e.Seq] = true
	}
	for _, seq := range slices.Sorted(maps.Keys(records)) {
		for u, err := range retain.Values(p.view.Facts(), p.view.Ledger().Genesis.Class, nil, seq, seq) {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			if b, other := events.ParseBatch(u.Op.Key, u.Op.Type); other == nil && u.Op.Space == record.SpaceUser && b.Stream == stream {
				if err := visit(u, b); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
