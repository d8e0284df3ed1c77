package target

import (
	"bytes"
	"context"
	"strings"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/lanes"
)

// KeyCounts counts the keys that graven list shows. internal/console/assets/lib/counts.js gives the same numbers.
type KeyCounts struct {
	Listed  uint64
	Batches uint64 // of events, among the listed keys; 0 if there are too many streams to tell
}

// maxStreams bounds the folders under "events/" that are examined, because each costs two searches.
const maxStreams = 64

// countKeys returns nil if the caller may not count keys, or if a count fails. A status must not depend on that.
func countKeys(ctx context.Context, v Ledger) *KeyCounts {
	all, err := countPrefix(ctx, v, nil)
	if err != nil {
		return nil
	}
	reserved, err := countPrefix(ctx, v, []byte(lanes.Prefix))
	if err != nil || reserved > all {
		return nil
	}
	batches, err := countBatches(ctx, v)
	if err != nil {
		return nil
	}
	return &KeyCounts{Listed: all - reserved, Batches: min(batches, all-reserved)}
}

// countBatches takes a folder under "events/" for a stream if its first key is a batch. People may keep documents there too.
func countBatches(ctx context.Context, v Ledger) (batches uint64, err error) {
	q := ledger.Query{Prefix: []byte("events/"), Limit: 1}
	for range maxStreams + 1 {
		var first ledger.Entry
		for first, err = range v.View().List(q) {
			break
		}
		if err != nil || first.Key == nil {
			return batches, err
		}
		name, _, inFolder := bytes.Cut(first.Key[len(q.Prefix):], []byte("/"))
		if !inFolder {
			q.From = append(bytes.Clone(first.Key), 0)
			continue
		}
		folder := "events/" + string(name)
		q.From = []byte(folder + "0") // the byte after the slash
		if !strings.HasPrefix(first.Type, "application/vnd.graven.events") {
			continue
		}
		n, err := countPrefix(ctx, v, []byte(folder+"/"))
		if err != nil {
			return 0, err
		}
		batches += n
	}
	return 0, nil
}

// countPrefix costs two searches of the state tree, however many keys there are.
func countPrefix(ctx context.Context, v Ledger, prefix []byte) (uint64, error) {
	switch v := v.(type) {
	case Stored:
		return v.Vault.View().Estimate(ledger.Query{Prefix: prefix})
	case *Remote:
		p, err := v.Client.Prove(ctx, "count:"+record.RangeSubject{Space: record.SpaceUser, Prefix: prefix}.Format(), client.ProveOptions{})
		if err != nil {
			return 0, err
		}
		if counted, ok := p.Claim().(proof.Counted); ok {
			return counted.Live, nil
		}
	}
	return 0, base.ErrUnsupported
}
