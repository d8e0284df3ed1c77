package sql

// The rule for copies of encrypted tables also covers the encrypted values in graven.keys and graven.events. These tables
// mix encrypted values with clear text, so a statement's text cannot show what it reads. Their cursors report it instead.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/sql/tables"
)

// ledgerOrigin stands for all encrypted keys and events among the origins of a copy. Its number is 0, which no table has.
// It has no columns, but counts as having a data subject, so that a copy in an encrypted table gets a mark too.
var ledgerOrigin = &tables.Table{Subject: 1}

// originName names the origin of a copy in a message.
func originName(from *tables.Table) string {
	if from == ledgerOrigin {
		return "encrypted keys or events"
	}
	return fmt.Sprintf("the encrypted table %q", from.Name)
}

// wasEncrypted reports whether a value was decrypted. Encryption adds to the stored size, so this costs no further read,
// which a verifying client would have to request.
func wasEncrypted(e *ledger.Entry, value []byte) bool { return e.Size != uint64(len(value)) }

// contentWatch follows the encrypted keys and events that one statement reads.
type contentWatch struct {
	configures bool          // the statement calls set_config with values from rows
	into       *tables.Table // the table that is getting rows, or nil
	read       bool          // a cursor has handed out the content of an encrypted value
}

// admit must be called before a cursor hands out the content of an encrypted value. It refuses if the statement could
// store that content in clear text.
func (w *contentWatch) admit() error {
	switch w.read = true; {
	case w.configures:
		return secretSetting(ledgerOrigin)
	case w.into != nil:
		return refuseClearCopy([]*tables.Table{ledgerOrigin}, w.into)
	}
	return nil
}

// writeTo names the table that gets rows from now on. An earlier part of a WITH may have read content for it already.
func (w *contentWatch) writeTo(t *tables.Table) error {
	if w.into = t; w.read {
		return w.admit()
	}
	return nil
}

// addLedgerCopies adds the tables that may have copies of a subject's keys or events to the report of its erasure.
func addLedgerCopies(ctx context.Context, w *ledger.View, all map[int64]tableVersion, covered []retention.KeyReport, report *retention.Report) error {
	reader := tables.NewReader(tables.Stored(w).In(record.SpaceSQL), false)
	var warnings []notice.Notice
	for _, identity := range slices.Sorted(maps.Keys(all)) {
		if marked, err := reader.HasCopies(all[identity].Table, ledgerOrigin); err != nil {
			return err
		} else if marked {
			warnings = append(warnings, notice.Readable.Of(markWarning(all[identity].Table, "from "+originName(ledgerOrigin))))
		}
	}
	if len(warnings) == 0 {
		return nil
	}
	if has, err := hasKeysOrEvents(ctx, w, covered); err != nil || !has {
		return err
	}
	report.Warnings, report.Readable = append(report.Warnings, warnings...), report.Readable+len(warnings)
	report.Warnings = notice.Add(report.Warnings, retain.ClearCopies)
	return nil
}

var errFound = errors.New("the search has a result")

// hasKeysOrEvents reports whether some data keys encrypt a value that graven.keys or graven.events can show.
func hasKeysOrEvents(ctx context.Context, w *ledger.View, covered []retention.KeyReport) (bool, error) {
	keys, err := keyIDs(covered)
	if err != nil {
		return false, err
	}
	err = eachOpUnder(ctx, w, keys, record.SpaceUser, func(_ uint64, op *record.Op) error {
		if op.Kind == record.OpPut {
			return errFound
		}
		return nil
	})
	switch {
	case errors.Is(err, errFound):
		return true, nil
	case err != nil:
		return false, err
	}
	return hasSharedEvents(ctx, w, keys)
}

// hasSharedEvents reports whether some data keys encrypt a line of a shared batch. Only a fact names them, not the batch's op.
func hasSharedEvents(ctx context.Context, w *ledger.View, keys []encryption.KeyID) (bool, error) {
	records, err := recordsUsing(w, keys)
	if err != nil {
		return false, err
	}
	facts := w.In(record.SpaceSystem)
	for seq := range records {
		from, _ := retain.SharedFact(seq, record.ID{}, nil)
		to, _ := retain.SharedFact(seq+1, record.ID{}, nil)
		for e, err := range facts.List(ledger.Query{From: []byte(from), To: []byte(to)}) {
			if err != nil {
				return false, err
			}
			lines, err := tables.Stored(facts).Bytes(e)
			if err != nil || slices.ContainsFunc(keys, func(id encryption.KeyID) bool { return bytes.Contains(lines, []byte(id.String()+"\n")) }) {
				return err == nil, err
			}
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
	}
	return false, nil
}
