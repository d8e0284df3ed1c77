// Package export writes audit packages; see [graven/internal/oversight/pack].
//
// [Write] reads one view of a vault and gives each file to a [Sink], which is a [Folder] or an [Archive]. It writes
// nothing to the vault. [Unpack] turns a tar stream into a folder. Memory does not depend on the number of records,
// except for one bit each, a state of the past that has to be rebuilt, the versions that a class, a subject or dates select,
// and the rows that have a later version.
//
// Records, values and proofs are read on all cores, and a Folder's files are written there too. Any other sink and the
// callbacks are called only by the caller's goroutine. The package is the same with any number of cores.
//
//	folder, err := export.CreateFolder("handover")
//	if err != nil {
//		return err
//	}
//	defer folder.Abort()
//	if _, err := export.Write(ctx, vault, pack.Selection{Prefix: []byte("trades/")}, folder, export.Options{}); err != nil {
//		return err
//	}
//	return folder.Commit()
//
// A package discloses the selected values in clear text. Its proofs also name a few keys beyond the selection, and for
// the whole vault or with [pack.Selection.WithLog] all keys. The report lists that.
package export

import (
	"context"
	_ "embed" // for README.txt
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/page"
	"graven/internal/oversight/timestamps"
)

//go:embed README.txt
var readme []byte

// GzipNote is among the notes of a report whose package has compressed batches of events.
const GzipNote = "Batches of events in files/ that end with .gz are compressed with gzip. Each has one event on each line. " +
	"Read them with zcat, or unpack copies outside the exported folder."

// ErrNoSigningKey means that the report cannot be signed, as in a mirror. It also matches [base.ErrReadOnly].
var ErrNoSigningKey = errreason.NoSigningKey.Errorf("the report cannot be signed")

// Options are the settings of [Write]. The zero value writes a signed package of the newest position.
type Options struct {
	// At is the position of the package. The zero value is the newest record.
	At record.Moment
	// View replaces the vault's newest view, for example with one whose checkpoint has more cosignatures. It must not
	// come from [ledger.View.At].
	View *ledger.View
	// Unsigned leaves the report without a signature. The checkpoint is signed all the same.
	Unsigned bool
	// Now is the time of creation in the report. The zero value is the present.
	Now time.Time
	// Progress is called after each file, with the totals so far. It may be nil.
	Progress func(files int, bytes int64)
	// Share is called often with an estimate of how much of the work is done, from 0 to 1. It may be nil.
	Share func(done float64)
}

// writer writes one package.
type writer struct {
	ctx     context.Context
	sink    Sink
	options Options
	view    *ledger.View // at the checkpoint
	then    *ledger.View // at the position
	state   *ledger.View // at the commit after it, with its state
	log     *logReader
	stamps  *timestamps.Reader
	basis   layout.Basis
	plan    *layout.Plan
	wanted  *seqSet // the records that may have entries
	sign    func(text []byte) ([]byte, error)
	report  pack.Report
	sums    *file
	files   int
	bytes   int64
	effort  effort
	hasGzip bool // a value is a compressed batch of events

	hasRespelled bool // a version is attached because its key looks like one of a hold
}

// Write writes the audit package of a selection to a sink, and returns its report. After an error the caller must
// discard what the sink has.
//
// These errors come before the first file: [base.ErrInvalid] for a malformed selection, or for a prefix such as
// events/app/2027-03 if batches of other hours may have events of those dates, [base.ErrNotFound] for a
// table that never existed or a matter without holds, [base.ErrFuture] for a position, and [ErrNoSigningKey]. A value
// that is damaged, or whose data key is missing, ends the package with its error. Erased and written-off values do not.
func Write(ctx context.Context, v *vault.Vault, s pack.Selection, sink Sink, o Options) (*pack.Report, error) {
	w, err := newWriter(ctx, v, s, sink, o)
	if err != nil {
		return nil, err
	}
	wanted, err := w.writeSelection()
	if err != nil {
		return nil, err
	}
	if err := w.writeContents(wanted); err != nil {
		return nil, err
	}
	return &w.report, nil
}

func newWriter(ctx context.Context, v *vault.Vault, s pack.Selection, sink Sink, o Options) (*writer, error) {
	s, err := asSearched(s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if o.View == nil {
		o.View = v.View()
	}
	if o.Now.IsZero() {
		o.Now = time.Now()
	}
	view, err := o.View.Endorsed()
	if err != nil {
		return nil, err
	}
	w := &writer{ctx: ctx, sink: sink, options: o, view: view.In(record.SpaceUser), stamps: timestamps.NewReader(view)}
	w.effort.report = o.Share
	w.report = pack.Report{Checkpoint: view.Head(), Key: view.LogKey(), Created: o.Now.UTC(), Selection: s, Version: layout.Current}
	if w.log, err = newLogReader(w.view); err != nil {
		return nil, err
	}
	if err := w.findPosition(); err != nil {
		return nil, err
	}
	if err := w.checkEventDates(); err != nil {
		return nil, err
	}
	if w.basis, err = w.makePlan(); err != nil {
		return nil, err
	}
	if w.sign, err = w.signer(); err != nil {
		return nil, err
	}
	if err := w.survey(); err != nil {
		return nil, err
	}
	return w, nil
}

func (w *writer) signer() (func([]byte) ([]byte, error), error) {
	if w.options.Unsigned {
		return func(text []byte) ([]byte, error) { return text, nil }, nil
	}
	sign, err := w.view.ReportSigner()
	if errors.Is(err, base.ErrReadOnly) {
		err = fmt.Errorf("%w: %w", ErrNoSigningKey, err)
	}
	return sign, err
}

// findPosition resolves Options.At, and finds the commit that ends the group of that record.
func (w *writer) findPosition() (err error) {
	if w.then, err = w.view.AsOf(w.options.At); err != nil {
		return err
	}
	w.report.Position = w.then.Seq()
	for seq := w.report.Position; ; seq++ {
		r, err := w.log.record(seq)
		if err != nil {
			return err
		}
		if _, is := r.Parsed.Body.(*record.Commit); is {
			w.report.Commit, w.report.Time = seq, r.Parsed.Time
			return nil
		}
	}
}

// writeSelection writes the files that prove what is selected, and returns the records that may have entries. Files
// are written in the order of SHA256SUMS.
func (w *writer) writeSelection() (wanted *seqSet, err error) {
	if w.sums, err = w.create(layout.Sums); err != nil {
		return nil, err
	}
	if err := w.put(w.sums, layout.Checkpoint, w.view.Checkpoint()); err != nil {
		return nil, err
	}
	if err := w.put(w.sums, layout.BasisFile, w.basis.Encode()); err != nil {
		return nil, err
	}
	if err := w.put(w.sums, layout.NamedFile, w.plan.Named.Encode()); err != nil {
		return nil, err
	}
	if err := w.writeRoots(); err != nil {
		return nil, err
	}
	return w.wanted, w.writeLists()
}

// writeContents writes all other files.
func (w *writer) writeContents(wanted *seqSet) error {
	entries, err := w.writeTrail(wanted)
	if err != nil {
		return err
	}
	for _, t := range w.plan.Tables {
		if err := w.writeTable(t); err != nil {
			return fmt.Errorf("table %q: %w", t.Name, err)
		}
	}
	w.report.Complete, w.report.Notes = w.plan.Complete(), slices.Concat(w.plan.Notes(w.report.Position), w.plan.GoneNotes(w.report.Counts), w.plan.DisclosedNotes())
	if err := w.noteAbsentStream(); err != nil {
		return err
	}
	w.noteSpellings()
	if w.plan.HasEmptyLines() {
		w.report.Notes = append(w.report.Notes, EmptyLinesNote)
	}
	if w.hasGzip {
		w.report.Notes = append(w.report.Notes, GzipNote)
	}
	for _, p := range w.view.Authority().Predecessors() {
		w.report.Notes = append(w.report.Notes, layout.NewOriginNote+p.String()+".")
	}
	if err := w.put(w.sums, layout.PageIndex, layout.IndexScript(&w.report, entries)); err != nil {
		return err
	}
	if err := w.put(w.sums, layout.Page, page.HTML()); err != nil {
		return err
	}
	if err := w.put(w.sums, layout.Readme, readme); err != nil {
		return err
	}
	return w.writeReport()
}

func (w *writer) writeRoots() error {
	roots, err := w.stamps.Roots()
	if err != nil || len(roots) == 0 {
		return err
	}
	w.report.Roots = uint64(len(roots))
	return w.put(w.sums, layout.Authorities, tsa.EncodeCertificates(roots))
}

// writeReport ends SHA256SUMS with the line of the report, which binds all lines before it. The report is the last file.
func (w *writer) writeReport() (err error) {
	if w.report.Sums, err = w.sums.id(); err != nil {
		return err
	}
	report, err := w.sign(w.report.Text())
	if err != nil {
		return fmt.Errorf("sign the report: %w", err)
	}
	if err := writeSum(w.sums, pack.ReportFile, record.IDOf(report)); err != nil {
		return err
	}
	if err := w.sums.close(io.Discard); err != nil {
		return err
	}
	return w.put(io.Discard, pack.ReportFile, report)
}
