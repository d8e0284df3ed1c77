package retentionadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/ledger"
	"graven/record"
	"graven/record/events"
)

// earlierEvents names the streams that have events of the subject from before their subject field.
func (p *plan) earlierEvents(ctx context.Context, r *remains) error {
	for settings, err := range p.view.In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(events.Prefix)}) {
		if err != nil {
			return err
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
	for e, err := range p.view.List(ledger.Query{Prefix: []byte(events.KeyPrefix(stream))}) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}
		if settings, _ := events.ParseType(e.Type); slices.Equal(fields, []string{settings.SubjectField}) {
			continue
		}
		u, err := p.view.UseOf(e)
		if err != nil {
			return 0, err
		}
		owners, err := p.reader.OwnersOf(u)
		if err != nil {
			return 0, err
		}
		if owners.Unknown || slices.Contains(owners.Pseudonyms, p.report.Pseudonym) {
			n, r.clear = n+1, r.clear || u.Op.Enc == ""
		}
	}
	return n, nil
}
