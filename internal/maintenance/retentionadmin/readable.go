package retentionadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// maxReadable bounds the versions that a report names one by one. It counts the others.
const maxReadable = 1000

// spacedKey is a key of any key space.
type spacedKey struct {
	space byte
	key   string
}

// noteWritten remembers that the report covers a value of the subject.
func (p *plan) noteWritten(u retain.Use) {
	if u.Op.IsAuthorship() {
		p.explained[u.Seq] = true
	}
	if kind := retain.KindOf(u.Op); kind != retain.KeyVersion && kind != retain.Row && kind != retain.Unknown {
		return
	}
	k := spacedKey{u.Op.Space, string(u.Op.Key)}
	if p.written[k] == nil {
		p.written[k] = map[uint64]bool{}
	}
	p.written[k][u.Seq] = true
}

// remains is what an erasure leaves of its subject.
type remains struct {
	found   []notice.Notice // warnings about what the vault has, or may have
	more    int             // versions beyond maxReadable
	clear   bool            // some version was written in clear text, even if it has been disposed of since
	own     int             // how much of that is the subject's own data, and not a reason or another subject's version
	similar int             // how much of that is of similar subjects
	unasked int             // nodes whose uploads were not searched
	notes   []notice.Notice // warnings about what is elsewhere, or of an unknown subject
}

// readable names the other versions of the subject's keys and rows, and the reasons for their changes, unless they are
// erased. An error counts as a finding, so that a partial erasure is still possible.
func (p *plan) readable(ctx context.Context, r *remains) {
	err := p.findReadable(ctx, r)
	if r.more > 0 {
		r.found = append(r.found, notice.Readable.Sprintf("%d more versions of the subject's keys and rows stay readable", r.more))
	}
	if err != nil {
		r.own++
		r.found = append(r.found, notice.Readable.Sprintf("other versions of the subject's keys and rows may stay readable, because the search for them failed: %v", err))
	}
	if r.clear {
		r.notes = append(r.notes, retain.ClearCopies)
	}
}

func (p *plan) findReadable(ctx context.Context, r *remains) error {
	records, err := p.records(ctx)
	if err != nil {
		return err
	}
	for _, seq := range slices.Backward(records) {
		for u, err := range retain.Values(p.view.Facts(), p.view.Ledger().Genesis.Class, nil, seq, seq) {
			if err = errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			covered := p.written[spacedKey{u.Op.Space, string(u.Op.Key)}]
			if covered == nil && !u.Op.IsAuthorship() || covered[seq] {
				continue
			}
			if u.Op.IsAuthorship() && p.explained[seq] {
				continue
			}
			r.clear = r.clear || u.Op.Enc == ""
			why, ofAnother, err := p.whyReadable(u)
			if why != "" && !u.Op.IsAuthorship() && (!ofAnother || len(covered) == 0) {
				r.own++
			}
			switch {
			case err != nil:
				return err
			case why == "":
			case len(r.found) >= maxReadable:
				r.more++
			case retain.KindOf(u.Op) == retain.Row:
				row := notice.Readable.Sprintf("record %d wrote %s %s; the same goes for earlier copies of it under other keys", seq, valueName(u.Op), why)
				row.Data = retain.ReadableRow{Version: retain.RowVersion{Seq: seq, Key: string(u.Op.Key)}, Why: why}
				r.found = append(r.found, row)
			default:
				r.found = append(r.found, notice.Readable.Sprintf("record %d wrote %s %s", seq, valueName(u.Op), why))
			}
		}
	}
	return nil
}

// records returns, in order, those that wrote or deleted one of the subject's keys.
func (p *plan) records(ctx context.Context) ([]uint64, error) {
	records := map[uint64]bool{}
	for k := range p.written {
		for e, err := range p.view.In(k.space).History([]byte(k.key)) {
			if err = errors.Join(err, ctx.Err()); err != nil {
				return nil, err
			}
			records[e.Seq] = true
		}
	}
	return slices.Sorted(maps.Keys(records)), nil
}

// whyReadable returns the end of the warning about a value, or "" if the value is erased.
func (p *plan) whyReadable(u retain.Use) (why string, ofAnother bool, err error) {
	value, err := p.reader.Protection(u)
	if err != nil || value.Shredded {
		return "", false, err
	}
	switch where, err := p.view.Locate(u); {
	case err != nil || where.State == retention.Erased:
		return "", false, err
	case u.Op.Enc == "":
		return "without encryption, so that version cannot be shredded", false, nil
	case value.Pseudonym == "":
		return "without a data subject, so that version stays readable", false, nil
	case value.Pseudonym != p.report.Pseudonym:
		return "for another data subject, so that version stays readable", true, nil
	}
	return fmt.Sprintf("in class %q, which this request leaves out, so that version stays readable", value.Class), true, nil
}

func valueName(op *record.Op) string {
	switch retain.KindOf(op) {
	case retain.KeyVersion:
		return fmt.Sprintf("the key %q", places.KeyText(op.Key))
	case retain.Reason:
		if op.IsClaimedActor() {
			return "the claimed actor of a change of the subject's data"
		}
		return "the reason for a change of the subject's data"
	case retain.Row:
		return fmt.Sprintf("the row with the stored key %q", places.KeyText(op.Key))
	}
	return fmt.Sprintf("the key %q of space %02x", places.KeyText(op.Key), op.Space)
}
