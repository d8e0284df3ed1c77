// Package inspect is the whole of graven check for one vault: its files, its read ledger and its time stamps. The command
// runs it on a local store, and a server on the vaults that it serves.
package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/oversight/timestamps"
	"graven/internal/server/reads"
)

// Store is where the vaults are. [check.Run] and [store.Store] document the methods.
type Store interface {
	Check(ctx context.Context, name string, o check.Options) (*check.Report, error)
	Vault(ctx context.Context, name string) (*vault.Vault, error)
}

// Options say what to check, and whom to tell of the progress. Begin and Stamps must not be nil.
type Options struct {
	check.Options
	// Ledger also checks the files of the vault's read ledger, which must exist.
	Ledger bool
	// CatchUp returns when a replica has everything that was committed. It is nil for vaults that are not replicas.
	CatchUp func(*vault.Vault) error
	// ReadOnly opens a vault that Store refuses with [base.ErrReadOnly], such as a copy without its signing key.
	// If it is nil, only the files of such a vault are checked.
	ReadOnly func(ctx context.Context, name string) (*vault.Vault, error)
	// Files is the local store, whose marks tell a vault at rest from a live one and from a copy. A server, which
	// knows its vaults to be live, leaves it nil.
	Files *store.Store
	// Begin is called before the files of a vault are read.
	Begin func(vault string)
	// Stamps receives the number of records whose time stamps are checked.
	Stamps func(done, total uint64)
}

// Result is the outcome for one vault. Report is nil if its files could not be checked.
type Result struct {
	Vault  string
	Report *check.Report
	Err    error
}

// signerRefuses is the note on a vault that its signer does not accept. It is the only sign of a rollback, so the
// result also has an error that matches [base.ErrLost].
var signerRefuses = notice.Signer.Of("the files are intact, but the signer refuses this vault or its read ledger; " +
	"unless it is a copy or new to the signer, it was rolled back and has lost acknowledged writes")

// StampsPrefix begins the findings and notes about time stamps.
const StampsPrefix = "time stamps: "

// Run checks the files of a vault and of its read ledger. If both are intact, it compares them with each other and
// verifies the vault's time stamps.
func Run(ctx context.Context, s Store, name string, o Options) []Result {
	results := []Result{{Vault: name}}
	if o.Ledger {
		results = append(results, Result{Vault: name + reads.Suffix})
	}
	intact := true
	for i := range results {
		r := &results[i]
		o.Begin(r.Vault)
		if r.Report, r.Err = s.Check(ctx, r.Vault, o.Options); !goesOn(r.Err) {
			r.Report = nil
			if ctx.Err() != nil {
				return results[:i+1]
			}
		}
		intact = intact && r.Report != nil && !r.Report.Damaged()
	}
	if _, isLedger := reads.Of(name); intact && !isLedger {
		r := &results[0]
		c := contents{Options: o, store: s, report: r.Report, incomplete: r.Err != nil}
		err := c.step(ctx, "the vault was not checked against its read ledger", c.compareWithLedger)
		if goesOn(err) && !o.Rebuild {
			err = errors.Join(err, c.step(ctx, StampsPrefix+"they were not checked", c.checkStamps))
		}
		if r.Err = errors.Join(r.Err, err); slices.ContainsFunc(r.Report.Notes, notice.Signer.Is) {
			r.Err = errors.Join(r.Err, fmt.Errorf("vault %q: %w: it is not the log that its signer has last signed", name, base.ErrLost))
		}
	}
	return results
}

// goesOn reports whether a part of a check has finished, apart from what a newer release wrote.
func goesOn(err error) bool { return err == nil || errors.Is(err, base.ErrUnsupported) }

// contents checks what the records of an intact vault say, and adds the results to its report.
type contents struct {
	Options
	store      Store
	report     *check.Report
	unwritable bool // Store refuses to open the vault for writing
	incomplete bool // the check of its files has reported data of a newer release
}

func (c *contents) open(ctx context.Context, name string) (*vault.Vault, error) {
	v, err := c.store.Vault(ctx, name)
	if errors.Is(err, base.ErrRefused) {
		c.report.Notes = notice.Add(c.report.Notes, signerRefuses)
	}
	if errors.Is(err, base.ErrReadOnly) {
		c.unwritable = c.unwritable || name == c.report.Vault
		if c.ReadOnly != nil {
			return c.ReadOnly(ctx, name)
		}
	}
	return v, err
}

// step runs one check. A copy may lack what the check needs, so there an error other than damage becomes a note.
func (c *contents) step(ctx context.Context, skipped string, check func(context.Context, *vault.Vault) error) error {
	v, err := c.open(ctx, c.report.Vault)
	if errors.Is(err, base.ErrUnsupported) && c.incomplete {
		c.report.Notes = append(c.report.Notes, notice.Of(skipped))
		return nil
	}
	if err == nil {
		err = check(ctx, v)
	}
	if errors.Is(err, base.ErrUnsupported) {
		return fmt.Errorf("%s in full: %w", skipped, err)
	}
	if err == nil || !c.unwritable || errors.Is(err, base.ErrDamaged) || ctx.Err() != nil {
		return err
	}
	c.report.Notes = append(c.report.Notes, notice.Sprintf("%s: %v", skipped, err))
	return nil
}

// checkStamps verifies the time stamps of a vault.
func (c *contents) checkStamps(ctx context.Context, v *vault.Vault) error {
	r, o := c.report, c.Options
	end := check.Extend(v, "time stamps", r)
	report, err := timestamps.Check(ctx, v.View(), timestamps.CheckOptions{Quick: o.Quick, Progress: o.Stamps})
	if err == nil && report.Stamps > 0 && len(report.Findings) == 0 {
		r.Notes = append(r.Notes, notice.Sprintf("%s%d verified", StampsPrefix, report.Stamps))
	}
	for _, what := range report.Notes {
		r.Notes = append(r.Notes, notice.Of(StampsPrefix+what))
	}
	for _, what := range report.Findings {
		r.Findings = append(r.Findings, base.Finding{Offset: -1, What: StampsPrefix + what, Kind: notice.TimeStamps})
	}
	end(err == nil && !o.Quick)
	return err
}
