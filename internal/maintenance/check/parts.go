package check

import (
	"cmp"
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

// Copy checks a vault's folder that no process has open, such as one that a restore has just filled. It
// changes nothing.
func Copy(ctx context.Context, dir fsx.Dir, name string, o Options) (*Report, error) {
	c := &checker{ctx: ctx, opts: o, dir: dir, report: &Report{Vault: name}, limit: base.NoLimit}
	c.lookOnly(true)
	err := c.run()
	return c.report, cmp.Or(err, c.leftOut())
}

// LiveKeys compares the key files and the copies of the authority in an open vault's folder with the authority
// of a view. It rebuilds the copies that differ.
func LiveKeys(ctx context.Context, v *vault.Vault, w *ledger.View) []base.Finding {
	c := &checker{ctx: ctx, dir: v.Ledger().Dir, genesis: v.Ledger().Genesis, live: v, report: &Report{}, broken: base.NoLimit}
	c.checkKeys(w.Authority())
	return c.report.Findings
}

// LiveFile compares a derived file of an open vault with what it must be, and rebuilds it if it differs. The
// caller keeps the vault from writing the file meanwhile.
func LiveFile(v *vault.Vault, name string, want []byte) []base.Finding {
	c := &checker{dir: v.Ledger().Dir, live: v, report: &Report{}, broken: base.NoLimit}
	c.compare(name, want, true)
	return c.report.Findings
}
