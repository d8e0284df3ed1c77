package check

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/statestore"
)

// SnapshotOptions say how to verify a snapshot.
type SnapshotOptions struct {
	Replay bool // build the state from the first record on, and not only read its pages
}

// SnapshotReport is what was found of a snapshot.
type SnapshotReport struct {
	vault.SnapshotInfo
	Root, State merkle.Hash     // that the log has at the position
	Blocks      int             // sealed blocks that were read and are what the list says
	Segments    int             // files of index and state pages, likewise
	Bytes       int64           // read and hashed
	Gone        int             // listed files of index and state that are not there any more, which can be made again
	Paged       bool            // the state was read from its pages
	Replayed    bool            // the state was built from the log
	Findings    []base.Finding  // what is wrong
	Notes       []notice.Notice // what is not as it was, and need not be
}

// Damaged reports whether anything is wrong.
func (r *SnapshotReport) Damaged() bool { return len(r.Findings) > 0 }

// VerifySnapshot holds a snapshot against the log: its manifest against its record,
// root and state against what the log has at the position, every pinned file against
// its SHA-256, and the pages of its state against the state root. Lists and pages
// that were dropped or lost are no damage: the list of blocks is made again from the
// log, and with Replay so is the state. A number that no record has is [base.ErrNotFound], and so
// is a missing manifest, which backups do not copy. What is wrong is not an error but among the findings.
func VerifySnapshot(ctx context.Context, v *vault.Vault, number uint64, o SnapshotOptions) (*SnapshotReport, error) {
	w := v.View()
	info, err := v.FindSnapshot(w, number)
	if err != nil {
		return nil, err
	}
	pass := v.Damage().Begin(damage.Source{By: fmt.Sprint("snapshot verify ", number), Scope: fmt.Sprint("snapshot ", number)})
	c := &snapshotVerifier{v: v, w: w, ctx: ctx, report: &SnapshotReport{SnapshotInfo: info}}
	for _, step := range []func() error{c.readManifest, c.holdAgainstLog, c.readBlocks, c.readSegments, c.readState} {
		if err := errors.Join(step(), ctx.Err()); err != nil {
			return nil, err
		}
	}
	if o.Replay {
		c.replay()
	}
	if slices.ContainsFunc(c.report.Findings, func(f base.Finding) bool { return f.Facts.NoHandles }) {
		return nil, errNoDescriptors
	}
	if ctx.Err() == nil && !v.Closed() {
		c.remember(pass)
	}
	if c.lacksManifest && !c.report.Damaged() {
		return nil, fmt.Errorf("the manifest of snapshot %d: %w, so the snapshot cannot be verified; that is normal in a restored vault or a mirror, and %w verifies all records and values without it", number, base.ErrNotFound, notice.Run("graven check"))
	}
	return c.report, ctx.Err()
}

// snapshotVerifier is one verification under way.
type snapshotVerifier struct {
	v        *vault.Vault
	w        *ledger.View
	ctx      context.Context
	report   *SnapshotReport
	manifest *vaultdir.SnapshotManifest // nil if it is not the one that was recorded

	lacksManifest bool
}

func (c *snapshotVerifier) find(file string, format string, args ...any) {
	c.report.Findings = append(c.report.Findings, base.Finding{File: file, Offset: -1, What: strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; "), Facts: flaw.Of(args...).Facts})
}

func (c *snapshotVerifier) note(format string, args ...any) {
	c.report.Notes = append(c.report.Notes, notice.Sprintf(format, args...))
}

func (c *snapshotVerifier) path(name string) string {
	return vaultdir.SnapshotFolder(c.report.Number) + "/" + name
}

// readManifest holds the manifest against its record.
func (c *snapshotVerifier) readManifest() error {
	name := c.path(vaultdir.ManifestName)
	text, err := c.v.Ledger().Dir.ReadFile(name, ledger.MaxPinList)
	if c.lacksManifest = errors.Is(err, fs.ErrNotExist); c.lacksManifest {
		return nil
	}
	if err != nil {
		c.find(name, "%v", err)
		return nil
	}
	if got := record.IDOf(text); got != c.report.Manifest {
		c.find(name, "the file has SHA-256 %v, but record %d says %v", got, c.report.Seq, c.report.Manifest)
		return nil
	}
	m, err := vaultdir.ParseSnapshotManifest(text)
	if errors.Is(err, base.ErrUnsupported) {
		return err
	}
	if err != nil {
		c.find(name, "%v", err)
		return nil
	}
	c.manifest = m
	c.report.Bytes += int64(len(text))
	return nil
}

// holdAgainstLog holds root and state against what the log has at the position.
func (c *snapshotVerifier) holdAgainstLog() error {
	r := c.report
	if r.Size > c.w.Head().Size {
		c.find("", "record %d says position %d, which is after the end of the log", r.Seq, r.Position)
		c.manifest = nil
		return nil
	}
	commit, frame, err := c.w.CommitLine(r.Position)
	if err != nil {
		c.find("", "position %d: %v", r.Position, err)
		c.manifest = nil
		return nil
	}
	r.State = commit.State
	if r.Root, err = merkle.RootFrom(r.Size, c.w.Hashes()); err != nil {
		return c.v.Ledger().Damaged(err)
	}
	m := c.manifest
	if m == nil {
		return nil
	}
	for _, fact := range []struct {
		what      string
		says, has any
	}{
		{"vault", m.Vault, c.v.Ledger().Genesis.Vault},
		{"number", m.Number, r.Number},
		{"position", m.Position, r.Position},
		{"height", m.Height, commit.Height},
		{"time", m.Time.UTC(), frame.Time.UTC()},
		{"root", m.Root, r.Root},
		{"state", m.State, r.State},
	} {
		if fact.says != fact.has {
			c.find(c.path(vaultdir.ManifestName), "the manifest has %s %v, but the log has %v", fact.what, fact.says, fact.has)
		}
	}
	return nil
}

// readBlocks holds the list of blocks against the log, and each block against the list.
func (c *snapshotVerifier) readBlocks() error {
	if c.manifest == nil {
		return nil
	}
	name := c.path(vaultdir.PinnedBlocks)
	pins, err := c.v.Ledger().Blocks.Pins(c.manifest.Mark)
	if err != nil {
		c.find(name, "%v", err)
		return nil
	}
	ids := map[string]record.ID{}
	for _, p := range pins {
		ids[p.Name] = p.ID
	}
	want := snapshot.SumLines(ids)
	if got := record.IDOf(want); got != c.manifest.List {
		c.find(c.path(vaultdir.ManifestName), "the manifest's block list has SHA-256 %v, but the log gives %v", c.manifest.List, got)
	}
	text, err := c.v.Ledger().Dir.ReadFile(name, ledger.MaxPinList)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		c.note("%s is no longer kept; the list was rebuilt from the log", name)
	case err != nil:
		c.find(name, "%v", err)
	case !bytes.Equal(text, want):
		c.find(name, "this is not the list that the manifest refers to")
	}
	for _, p := range pins {
		switch c.v.Ledger().Blocks.Where(p.ID) {
		case block.Stubbed:
			c.stub(p.ID)
		case block.Evicted:
			if err := c.evicted(p); err != nil {
				return err
			}
		case block.Resident:
			if good, _ := c.sum(p.Name, p.ID, false); good {
				c.report.Blocks++
			}
		}
		if err := c.ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// sum holds a file against its SHA-256, and reports whether it is the one. One that
// may have gone and is not there is no finding.
func (c *snapshotVerifier) sum(name string, want record.ID, mayGo bool) (good, there bool) {
	got, n, err := vaultdir.HashFile(c.ctx, c.v.Ledger().Dir, name)
	c.report.Bytes += n
	switch {
	case mayGo && errors.Is(err, fs.ErrNotExist):
		return false, false
	case err != nil && c.ctx.Err() == nil:
		c.find(name, "%v", err)
	case err == nil && got != want:
		c.find(name, "the file has SHA-256 %v, expected %v", got, want)
	}
	return err == nil && got == want, true
}

// readSegments holds what is there of the listed files of index and state against the
// list. Merged segments and pages that were let go are not there any more.
func (c *snapshotVerifier) readSegments() error {
	for _, b := range c.v.Ledger().Index.Borders() {
		if m := c.manifest; m != nil && b.Runs == m.Runs && b.To != m.Records {
			c.find(c.path(vaultdir.ManifestName), "the manifest lists %d index runs with %d records, but the index has %d records in them", m.Runs, m.Records, b.To)
		}
	}
	name := c.path(vaultdir.PinnedSegments)
	f, err := c.v.Ledger().Dir.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		c.note("%s is no longer kept; the index and state are rebuilt when needed", name)
		return nil
	}
	if err != nil {
		c.find(name, "%v", err)
		return nil
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(io.NewSectionReader(f, 0, size))
	for lines.Scan() && c.ctx.Err() == nil {
		id, file, ok := snapshot.ParseSum(lines.Text())
		if !ok || !strings.HasPrefix(file, "index/") && !strings.HasPrefix(file, "state/") {
			c.find(name, "line %q is not the SHA-256 of an index or state file", lines.Text())
			continue
		}
		switch good, there := c.sum(file, id, true); {
		case !there:
			c.report.Gone++
		case good:
			c.report.Segments++
		}
	}
	if c.report.Gone > 0 {
		c.note("%d files listed in %s have since been merged or removed; they can be rebuilt", c.report.Gone, name)
	}
	return lines.Err()
}

// readState reads the pages of the state, if they are there.
func (c *snapshotVerifier) readState() error {
	if c.report.State == (merkle.Hash{}) {
		return nil // the position is no commit, as was said
	}
	set, ok := c.v.Ledger().Pages.At(c.report.Size)
	if !ok {
		c.note("the snapshot has no stored state pages; its state is rebuilt from the log when needed, for example by --replay")
		return nil
	}
	m, err := c.v.Ledger().Pages.Map(set)
	if err != nil {
		return err
	}
	if got := m.Root(); got != c.report.State {
		c.find(fmt.Sprintf("state/%08d.pages", set.Number), "the file holds state root %v, but the log has %v at the snapshot's position", got, c.report.State)
		return nil
	}
	var found []error
	if err := m.VerifyPages(c.ctx, func(_ state.Ref, err error) { found = append(found, err) }); err != nil {
		return err
	}
	if len(found) > 0 && c.v.Ledger().Options.ReadOnly {
		now, _, err := statestore.Open(c.v.Ledger().Dir.Sub("state"), c.v.Ledger().Genesis.Vault, statestore.Options{})
		if err != nil {
			return err
		}
		defer now.Close()
		if _, there := now.At(c.report.Size); !there {
			c.note("another process removed the snapshot's state pages while they were being read")
			return nil
		}
	}
	for _, err := range found {
		c.find("state", "%v", c.v.Ledger().Damaged(err))
	}
	c.report.Paged = len(found) == 0
	return nil
}

// replay builds the state from the first record on.
func (c *snapshotVerifier) replay() {
	if c.report.State == (merkle.Hash{}) {
		return // the position is no commit, as was said
	}
	if _, err := c.w.StateFrom(ledger.PastState{}, c.report.Position); err != nil {
		c.find("log", "%v", err)
		return
	}
	c.report.Replayed = true
}
