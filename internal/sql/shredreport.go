package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/subjects"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql/lineage"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// rowSearch has the definitions that one shred has read, by their ids. It searches before and after its commit.
type rowSearch map[record.ID]*tables.Table

// refuseRemainingRows refuses to shred some keys of a subject if rows of it would stay readable.
func (r rowSearch) refuseRemainingRows(ctx context.Context, v *vault.Vault, w *ledger.View, request retention.ShredRequest, keys []encryption.KeyID) error {
	plan := &retention.Report{}
	for _, id := range keys {
		plan.Shredded = append(plan.Shredded, retention.KeyReport{DataKey: id.String()})
	}
	r.findRemainingRows(ctx, v, w, request.DataSubject, plan)
	return retain.Incomplete(base.ErrDenied, request, plan)
}

func (r rowSearch) findRemainingRows(ctx context.Context, v *vault.Vault, w *ledger.View, subject string, report *retention.Report) {
	warnings, err := r.earlierRows(ctx, v, w, subject, report)
	if err != nil {
		report.Readable++
		warnings = append(warnings, fmt.Sprintf("earlier versions of rows may stay readable, because the search for them failed: %v", err))
	}
	report.Warnings = append(report.Warnings, notice.Readable.Each(warnings)...)
}

// addRemainingRows adds [earlierRows] to the result of a subject's erasure. Without a data key of the subject there is no
// report, so the error names them.
func (r rowSearch) addRemainingRows(ctx context.Context, v *vault.Vault, request retention.ShredRequest, report *retention.Report, result error) error {
	const most = 10
	if report == nil && !errors.Is(result, base.ErrNotFound) {
		return result
	}
	into := cmp.Or(report, &retention.Report{})
	r.findRemainingRows(ctx, v, v.View(), request.DataSubject, into)
	switch refusal := retain.Incomplete(base.ErrDenied, request, into); {
	case report != nil && request.DryRun && refusal != nil:
		report.Waiting, report.Shredded = append(report.Waiting, report.Shredded...), []retention.KeyReport{}
		return result
	case report != nil && len(report.Shredded) == 0:
		return cmp.Or(result, refusal)
	case report != nil || len(into.Warnings) == 0:
		return result
	}
	if last := len(into.Warnings) - 1; last > most {
		into.Warnings = slices.Replace(into.Warnings, most, last, notice.Of("and more"))
	}
	if result = fmt.Errorf("%w; %w", result, notice.Join(into.Warnings, "; ")); into.Readable > 0 {
		return errreason.With(result, errreason.StaysReadable)
	}
	return result
}

var decimalText = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

// otherScales names the other spellings of a number that have readable values. Rows were once stored under the scale
// that their subject had.
func otherScales(ctx context.Context, v *vault.Vault, all map[int64]tableVersion, subject string) (found []string, err error) {
	const usualScale = 6
	scale := -1
	for _, t := range all {
		if typ := t.ByNumber(t.Subject).Typ; typ.Kind == types.Numeric && decimalText.MatchString(subject) {
			scale = max(scale, usualScale, int(max(typ.Mod-1, 0)&0xffff))
		}
	}
	whole, fraction, _ := strings.Cut(subjects.WithoutScale(subject), ".")
	for ; len(fraction) <= scale; fraction += "0" {
		other := strings.TrimSuffix(whole+"."+fraction, ".")
		if other == subject {
			continue
		}
		if has, err := retentionadmin.New(v).HasSubject(ctx, other); err != nil {
			return found, err
		} else if has {
			found = append(found, fmt.Sprintf("the data subject %q is the same number, and its values stay readable unless you shred it too", other))
		}
	}
	return found, nil
}

// earlierRows warns of tables in the classes of an erasure that had rows before they were encrypted as they are now.
// It also adds the subject's [readableRows], and the copies of its keys and events, to the report.
func (r rowSearch) earlierRows(ctx context.Context, v *vault.Vault, w *ledger.View, subject string, report *retention.Report) (warnings []string, err error) {
	classes := map[string]bool{}
	covered := slices.Concat(report.Shredded, report.Earlier, report.Blocked, report.Waiting)
	for _, k := range covered {
		classes[k.Class] = true
	}
	catalogs := (&Session{db: &DB{catalogs: map[uint64]*tables.Catalog{}}}).catalogAt // all tables ask for the same ones
	view := tables.Stored(w).In(record.SpaceSQL)
	all, err := newestDefinitions(view, r)
	if err == nil {
		err = addLedgerCopies(ctx, w, all, covered, report)
	}
	newest := maps.Clone(all)
	maps.DeleteFunc(newest, func(_ int64, t tableVersion) bool { return t.Subject == 0 })
	if err != nil || len(newest) == 0 {
		return nil, err
	}
	warnings, err = otherScales(ctx, v, newest, subject)
	if report.Readable += len(warnings); err != nil {
		return warnings, err
	}
	readable, err := newReadableRows(ctx, w, subject, covered)
	if err != nil {
		return nil, err
	}
	defer readable.addTo(report)
	copies := &copySearch{subject, tables.NewReader(view, false), all, func(t tableVersion) (*lineage.Lineage, error) {
		then, err := view.At(t.end)
		if err != nil {
			return nil, err
		}
		return lineage.Read(then, t.Table, catalogs)
	}}
	for _, identity := range slices.Sorted(maps.Keys(newest)) {
		t := newest[identity]
		then, err := view.At(t.end)
		if err != nil {
			return warnings, err
		}
		l, err := lineage.Read(then, t.Table, catalogs)
		if err == nil {
			err = readable.search(ctx, l)
		}
		if err == nil {
			err = readable.searchCopies(ctx, l, copies)
		}
		if err != nil {
			return warnings, err
		}
		if !classes[t.Class] {
			continue
		}
		until, err := lineage.LastUsed(then, t.Table, catalogs, func(was *tables.Table) bool { return was.Subject != t.Subject })
		if err != nil {
			return warnings, err
		}
		if until != 0 {
			warnings = append(warnings, fmt.Sprintf("table %q had rows before record %d gave it its data subject column; those versions stay readable in its history", t.Name, until))
		}
	}
	return warnings, nil
}

// tableVersion is a definition with the record that wrote it, and the last one at which it was in force.
type tableVersion struct {
	*tables.Table
	seq, end uint64
}

// newestDefinitions returns the last definition of every table by its identity, dropped tables included.
func newestDefinitions(w tables.View, known map[record.ID]*tables.Table) (map[int64]tableVersion, error) {
	newest := map[int64]tableVersion{}
	for name, err := range w.List(ledger.Query{Prefix: []byte(tables.TablePrefix), Deleted: true}) {
		if err != nil {
			return nil, err
		}
		next := w.Seq() + 1
		for e, err := range w.History(name.Key) {
			if err != nil {
				return nil, err
			}
			end := next - 1
			if next = e.Seq; !e.Live {
				continue
			}
			t := known[e.Value]
			if t == nil {
				text, err := w.Bytes(e)
				if err == nil {
					t, err = tables.ReadTable(text)
				}
				if err != nil {
					return nil, err
				}
				known[e.Value] = t
			}
			if e.Seq > newest[t.Identity()].seq {
				newest[t.Identity()] = tableVersion{t, e.Seq, end}
			}
		}
	}
	return newest, nil
}
