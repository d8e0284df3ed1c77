package data

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/appendonly"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/lanes"
)

// maxCounted bounds the records and ops that an export reads only for its notes. No index lists appended values.
const maxCounted = 20_000

var errNotCounted = errors.New("the log is too long")

// omittedNouns names what an export of keys leaves out. Any other kind is reported as unknown.
var omittedNouns = map[retain.Kind]string{
	retain.Appended: "appended value", retain.Row: "SQL row version", retain.Structure: "table definition",
	retain.ObjectMeta: "S3 metadata record", retain.Custody: "custody record", retain.LaneOrigin: "lane receipt", retain.Reason: "reason",
}

// noteOmissions says what an export of keys has left out. The files are written by now, so a failure is only a note.
func noteOmissions(ctx context.Context, a *cli.App, from datedSource, prefix []byte) {
	const advice = "to get them, export to a new folder with --audit-package"
	var counts map[string]int
	err := noteHidden(a, from, prefix)
	if err != nil {
		a.Talk("note: the export may have versions that were deleted through S3, or lack those that became current again; they cannot be listed: %s", cli.OneLine(err.Error()))
	} else {
		counts, err = countOmissions(ctx, from, prefix)
	}
	if err != nil {
		a.Talk("note: only keys are exported, and not any appended values, tables, S3 metadata, custody records, lane receipts or reasons; %s, which also lists values of unknown kinds", advice)
		return
	}
	var list []string
	for _, noun := range slices.Sorted(maps.Keys(counts)) {
		if noun == "" {
			a.Talk("note: left out %s of a kind unknown to this release; --audit-package lists them, and a backup has them", cli.CountOf(counts[noun], "value"))
		} else {
			list = append(list, cli.CountOf(counts[noun], noun))
		}
	}
	if len(list) > 0 {
		a.Talk("note: left out %s; %s", strings.Join(list, ", "), advice)
	}
}

// countOmissions counts values by their nouns. With a prefix, only the companions of its keys count.
func countOmissions(ctx context.Context, from datedSource, prefix []byte) (map[string]int, error) {
	counts, cost := map[string]int{}, from.Seq()+1-from.first
	if cost > maxCounted {
		return nil, errNotCounted
	}
	for seq := from.first; seq <= from.Seq(); seq++ {
		line, err := from.Record(seq)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		r, err := record.Parse(line)
		if err != nil {
			return nil, err
		}
		tx, is := r.Body.(*record.Tx)
		if !is {
			continue
		}
		ops := tx.Ops
		if tx.Wide != nil {
			if cost += tx.Wide.Count; cost > maxCounted {
				return nil, errNotCounted
			}
			if ops, err = from.Ops(seq); err != nil {
				return nil, err
			}
		}
		countOps(counts, ops, prefix)
	}
	return counts, nil
}

func countOps(counts map[string]int, ops []record.Op, prefix []byte) {
	written := map[string]bool{} // the keys with the prefix, by the media type of their custody records
	for i := range ops {
		op := &ops[i]
		kind, omitted := retain.KindOf(op), len(prefix) == 0
		switch kind {
		case retain.KeyVersion:
			if op.Kind.WritesKey() && bytes.HasPrefix(op.Key, prefix) {
				written[custody.RecordType(op.Key)] = true
			}
			continue
		case retain.Row:
			_, isRow := retain.TableOf(op)
			omitted = omitted && isRow
		case retain.Structure:
			omitted = omitted && appendonly.Defines(op)
		case retain.Custody:
			omitted = omitted || written[op.Type]
		case retain.LaneOrigin, retain.Reason:
			omitted = omitted || len(written) > 0 && !lanes.AsksForReserved(prefix)
		default:
			omitted = bytes.HasPrefix(op.Key, prefix)
		}
		if omitted && op.HasValue() {
			counts[omittedNouns[kind]]++
		}
	}
}
