package retentionadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/internal/format/shellword"
	"graven/record"
	"graven/record/events"
)

// earlierEvents names the streams that have events of the subject from before their subject field, or may have some
// because no event has that field.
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
			r.found = append(r.found, fmt.Sprintf("stream %q has batches (%d) with events of the subject from before its subject field, and those stay readable", stream, batches))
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
	nameless, named := 0, false // the batches before the first with a subject, and whether there is one
	from, to := (&events.Query{Stream: stream}).Keys()
	for e, err := range p.view.List(ledger.Query{From: from, To: to}) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}
		settings, _ := events.ParseType(e.Type)
		filed := slices.Equal(fields, []string{settings.SubjectField})
		if filed && named {
			continue
		}
		u, err := p.view.UseOf(e)
		if err != nil {
			return 0, err
		}
		if filed {
			key, err := p.facts.FilingOf(p.view.Facts(), u)
			if err != nil {
				return 0, err
			}
			nameless, named = nameless+1, key.Pseudonym != "" && key.Pseudonym != retain.NoSubject || retain.IsShared(u.Op)
			continue
		}
		owners, err := p.reader.OwnersOf(u)
		if err != nil {
			return 0, err
		}
		if owners.Unknown || slices.Contains(owners.Pseudonyms, p.report.Pseudonym) {
			n, r.clear = n+1, r.clear || u.Op.Enc == ""
		}
	}
	if nameless > 0 && !named { // the field is probably misspelled
		r.found = append(r.found, fmt.Sprintf("no event of stream %q has its subject field %q, so the subject's events there stay readable; "+
			"to learn whether it has any, name the right field with: graven events set %s --subject-field FIELD", stream, fields[0], shellword.Quote(stream)))
	}
	return n, nil
}
