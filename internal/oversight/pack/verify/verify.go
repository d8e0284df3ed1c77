// Package verify verifies audit packages; see [graven/internal/oversight/pack]. It needs the log's verifier key, and neither the
// engine, a store nor a network.
//
//	verifier, err := proof.NewVerifier(vkey)
//	result, err := verify.Package(ctx, os.DirFS("handover"), verifier, verify.Options{})
//	fmt.Println(result.Report.Selection, result.Report.Position)
//
// A valid package proves only its own selection and position, so compare them with what you asked for.
//
// The files are judged in the order of SHA256SUMS, so the first error is the same with any number of cores; see
// [Options.Concurrent]. Memory does not grow with the trail, except for the versions that a class, a data subject
// or dates select, and the rows that have a later version.
package verify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/util/manyfiles"
	"graven/internal/util/pipeline"
)

// ErrUnsigned means that the report has no signature; see [Options.AllowUnsigned]. It also matches
// [proof.ErrSignature].
var ErrUnsigned = fmt.Errorf("%w: the report is not signed", proof.ErrSignature)

// Options are the settings of [Package].
type Options struct {
	// AllowUnsigned accepts a report without a signature. Everything is still proven under the signed checkpoint, but
	// anyone may have chosen the selection and written index.html and README.txt.
	AllowUnsigned bool
	// Roots are the trusted roots of time-stamping authorities. With them, every value that is not erased must have an
	// evidence record that leads to one and is valid at Now. Without them, evidence records are checked against the
	// package's own roots, which shows only that they are intact.
	Roots []*x509.Certificate
	// Now is the present. The zero value is the time of the call.
	Now time.Time
	// Progress is called after each file, with the totals so far. It may be nil.
	Progress func(files int, bytes int64)
	// Share is called after each file with an estimate of how much of the work is done, from 0 to 1. It may be nil.
	Share func(done float64)
	// Concurrent says that several goroutines may use the file system at once, as with [os.DirFS] or a zip archive. The
	// package is then verified on all cores. Progress and Share are still called only by the caller's goroutine.
	Concurrent bool
}

// Result is what a valid package proves.
type Result struct {
	Report *pack.Report
	Signed bool // the log's key has signed the report
	// Says is what is proven, in sentences. Unlike the notes of the report, they come from the verifier.
	Says []string
	// Proof is one of the package's proofs, for the signatures and cosignatures of the checkpoint.
	Proof *proof.Result
	// Disclosed is what the proofs show outside the selection. It is empty before version 6, and with the whole log.
	Disclosed proof.Disclosure
	// Ignored are the files that an operating system has added, such as .DS_Store. They were not read.
	Ignored []string
	// FirstStamp and LastStamp are the earliest and the latest time of an evidence record, and Expires is when the first
	// of them needs a renewal. They are zero without one.
	FirstStamp, LastStamp, Expires time.Time
	// Lapsed counts the evidence records that have expired, or had before their renewal. Roots refuse them.
	Lapsed uint64
	// Events is what repeating the search has found. It is nil unless the package is for a search.
	Events *events.Tally
	// Guesses is nil unless that package is earlier than version 5.
	Guesses *pack.Guesses
}

// checker verifies one package.
type checker struct {
	ctx      context.Context
	options  Options
	verifier *proof.Verifier
	files    *files
	report   *pack.Report
	result   Result
	plan     *layout.Plan
	counts   pack.Counts
	entries  []uint64        // of each part
	basis    map[string]bool // for each version of the basis, whether the parts have shown it
	versions tally           // each version, against the list or the later version that names it
	rows     tally           // the latest rows of the trail, against the lines of the tables
	// newEvidenceVerifier returns a verifier for one goroutine.
	newEvidenceVerifier func() *evidence.Verifier
}

// Package verifies the audit package in dir. The verifier decides which keys, cosignatures and size the checkpoint
// needs. If the package is not valid, the error wraps one of the errors of package proof, and names the first file that
// is wrong. Errors of the file system are returned as they are. [ErrRenamed] leaves the question open.
func Package(ctx context.Context, dir fs.FS, v *proof.Verifier, o Options) (*Result, error) {
	if o.Now.IsZero() {
		o.Now = time.Now()
	}
	if _, own := dir.(*manyfiles.Dir); !own && !o.Concurrent {
		ctx = pipeline.WithWorkers(ctx, 1)
	}
	c := &checker{ctx: ctx, options: o, verifier: v, files: &files{ctx: ctx, dir: dir, folders: map[string]int{}, progress: o.Progress, share: o.Share}}
	defer c.files.close()
	for _, step := range []func() error{c.readReport, c.readCheckpoint, c.readBasis, c.readNamed, c.readRoots, c.readLists, c.readTrail, c.readTables, c.readRest} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	c.result.Report, c.result.Says = c.report, slices.Concat(c.plan.Notes(c.report.Position), c.plan.GoneNotes(c.report.Counts), c.plan.DisclosedNotes())
	c.result.Disclosed = c.plan.Disclosed
	for _, note := range c.report.Notes {
		if strings.HasPrefix(note, layout.NewOriginNote) {
			c.result.Says = append(c.result.Says, "The report declares a "+note)
		}
		if q := c.report.Selection.Events; q != nil && note == layout.AbsentStreamNote(q.Stream) {
			c.result.Says = append(c.result.Says, note)
		}
	}
	return &c.result, nil
}

// wrong returns the error for a file that contradicts the proofs or the format.
func wrong(name, format string, args ...any) error {
	return fmt.Errorf("%s: %w: %s", name, proof.ErrProof, fmt.Sprintf(format, args...))
}

func (c *checker) readReport() error {
	file, err := c.files.unlisted(pack.ReportFile, proof.MaxNote)
	if err != nil {
		return err
	}
	text, signed := file, bytes.Contains(file, []byte("\n\n"))
	var note proof.Note
	if signed {
		if note, err = proof.ParseNote(file); err != nil {
			return fmt.Errorf("%s: %w", pack.ReportFile, err)
		}
		text = note.Text
	}
	if c.report, err = pack.ParseReport(text); err == nil {
		err = c.checkSignature(note, signed)
	} else if signed && errors.Is(err, proof.ErrUnknownVersion) {
		err = cmp.Or(c.checkAnyVersion(note), err)
	}
	if err != nil && bytes.HasSuffix(file, []byte("\r\n")) {
		err = fmt.Errorf("%w; its line endings were converted, as Git and transfers in text mode do, so nothing was verified; get the package again in a ZIP archive, and unpack it without converting text", err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", pack.ReportFile, err)
	}
	if c.report.Position > c.report.Commit {
		return wrong(pack.ReportFile, "position %d is after commit %d", c.report.Position, c.report.Commit)
	}
	c.result.Signed, c.versions.seed, c.rows.seed = signed, c.report.Sums, c.report.Sums
	c.files.work = listWork * float64(c.report.Lists)
	return c.files.start(c.report.Sums, record.IDOf(file))
}

// checkSignature requires that the report names a trusted key of its log, and has that key's signature and no other.
func (c *checker) checkSignature(note proof.Note, signed bool) error {
	key, err := proof.ParseVKey(c.report.Key)
	if err != nil {
		return err
	}
	if !slices.Contains(c.verifier.LogKeys(), c.report.Key) || key.Name() != c.report.Checkpoint.Origin {
		return fmt.Errorf("%w: the package is from the key %s, which is not one that you gave; check that your key is for this log; if the log's key has changed, use a handover proof, or the new key if the log has a new origin", proof.ErrSignature, key.KeyName())
	}
	if !signed && c.options.AllowUnsigned {
		return nil
	}
	if !signed {
		return ErrUnsigned
	}
	if s := note.Sigs[0]; len(note.Sigs) != 1 || s.Name != key.Name() || s.ID != key.ID() {
		return fmt.Errorf("%w: expected one signature, by %s", proof.ErrSignature, key.KeyName())
	}
	return key.VerifyMessage(note.Text, record.Sig{Key: key.KeyName(), Sig: note.Sigs[0].Sig})
}

// checkAnyVersion tells a report of a newer release from one whose version was changed: a trusted key must have signed it.
func (c *checker) checkAnyVersion(note proof.Note) error {
	for _, text := range c.verifier.LogKeys() {
		key, err := proof.ParseVKey(text)
		if err != nil {
			return err
		}
		for _, s := range note.Sigs {
			if key.VerifyMessage(note.Text, record.Sig{Key: key.KeyName(), Sig: s.Sig}) == nil {
				return nil
			}
		}
	}
	return fmt.Errorf("%w: the report claims another version of the format, but no key that you gave has signed it", proof.ErrSignature)
}

func (c *checker) readCheckpoint() error {
	note, err := c.files.read(layout.Checkpoint, proof.MaxNote)
	if err != nil {
		return err
	}
	head, err := c.verifier.OpenCheckpoint(note)
	if err != nil {
		return fmt.Errorf("%s: %w", layout.Checkpoint, err)
	}
	if head != c.report.Checkpoint {
		return wrong(layout.Checkpoint, "it is not the checkpoint of the report")
	}
	return nil
}

func basisKey(seq uint64, line []byte) string { return fmt.Sprintf("%d %s", seq, line) }

func (c *checker) readBasis() error {
	file, err := c.files.read(layout.BasisFile, proof.MaxFile)
	if err != nil {
		return err
	}
	basis, err := layout.ParseBasis(file)
	if err == nil {
		c.plan, err = layout.NewPlan(c.report.Version, c.report.Selection, basis)
	}
	if err == nil && c.report.Version < 4 {
		err = layout.NeedsVersion4(c.report.Selection)
	}
	if err != nil {
		return wrong(layout.BasisFile, "%v", err)
	}
	c.basis = map[string]bool{}
	for _, v := range basis {
		c.basis[basisKey(v.Seq, v.Line)] = false
	}
	c.plan.Withhold(c.report.Withheld)
	if c.report.Complete != c.plan.Complete() {
		return wrong(pack.ReportFile, "it says complete %t, which the selection does not give", c.report.Complete)
	}
	return nil
}

func (c *checker) readNamed() error {
	if c.plan.Version == 1 {
		return nil
	}
	file, err := c.files.read(layout.NamedFile, proof.MaxFile)
	if err != nil {
		return err
	}
	if c.plan.Named, err = layout.ParseNamed(file); err != nil {
		return wrong(layout.NamedFile, "%v", err)
	}
	return nil
}

func (c *checker) readRoots() error {
	var own []*x509.Certificate
	if c.report.Roots > 0 {
		file, err := c.files.read(layout.Authorities, proof.MaxFile)
		if err != nil {
			return err
		}
		if own, err = tsa.ParseCertificates(file); err != nil {
			return wrong(layout.Authorities, "%v", err)
		}
	}
	c.counts.Roots = uint64(len(own))
	c.newEvidenceVerifier = func() *evidence.Verifier {
		if len(c.options.Roots) > 0 {
			return evidence.NewVerifier(c.options.Roots, c.options.Now)
		}
		return evidence.NewVerifier(own, time.Time{})
	}
	return nil
}

// readRest checks the counts, and the files that only the report vouches for.
func (c *checker) readRest() (err error) {
	if c.counts != c.report.Counts {
		return wrong(pack.ReportFile, "it counts %+v, but the package has %+v", c.report.Counts, c.counts)
	}
	if err := c.files.expect(layout.PageIndex, layout.IndexScript(c.report, c.entries)); err != nil {
		return err
	}
	for _, name := range []string{layout.Page, layout.Readme} {
		if _, _, err := c.files.copy(name, io.Discard); err != nil {
			return err
		}
	}
	if err := c.files.end(); err != nil {
		return err
	}
	c.result.Ignored, err = c.files.strays()
	return cmp.Or(err, c.files.spellings.renamed)
}
