package eventcmd

// A writer turns a wrapper such as {"Records":[…]} into one event for each element. A search may still name a field as the
// wrapper has it. The field then gets an alias.

import (
	"context"
	"slices"
	"strings"

	"graven/cmd/graven/internal/target"
	"graven/internal/service/eventlog/eventfiling"
	"graven/internal/service/eventlog/eventsearch"
	"graven/record/events"
)

// respell gives aliases to the fields of the search and of the output. For a proof it keeps only those that some event needs,
// because a package with aliases requires a newer server and verifier.
func (r *searcher) respell(ctx context.Context, w target.View, from eventsearch.Source, forProof bool) error {
	q, conditions := r.search.Query, r.search.Fields()
	q.Aliases = nil
	fields := slices.Compact(slices.Sorted(slices.Values(slices.Concat(conditions, r.out.namedFields()))))
	var list string
	if slices.ContainsFunc(fields, func(field string) bool { return strings.Contains(field, ".") }) {
		list = target.ListField(ctx, w, q.Stream)
	}
	for _, field := range fields {
		other, err := r.otherSpelling(ctx, from, field, list, forProof)
		if err != nil {
			return err
		}
		r.out.names.AddAlias(field, other)
		if slices.Contains(conditions, field) {
			q.AddAlias(field, other)
		}
	}
	search, err := events.NewVerbatimSearch(q)
	r.search = search
	return err
}

func (r *searcher) otherSpelling(ctx context.Context, from eventsearch.Source, field, list string, forProof bool) (string, error) {
	other, certain := eventfiling.Respell(field, list), events.Unwrapped(field, "") != ""
	if other == "" || certain && !forProof {
		return other, nil
	}
	if !certain { // the field counts as it is written, if any event has it
		if has, err := eventsearch.HasField(ctx, from, &r.search.Query, field); has || err != nil {
			return "", err
		}
	}
	if has, err := eventsearch.HasField(ctx, from, &r.search.Query, other); !has || err != nil {
		return "", err
	}
	if !certain {
		r.app.Talk("note: no event of these hours has the field %q, so %q counts instead. Lists of events are stored without their wrapper.", field, other)
	}
	return other, nil
}
