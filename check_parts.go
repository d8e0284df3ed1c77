package graven

import (
	"context"

	"graven/internal/fsx"
)

// checkCopy checks a vault's folder that no process has open, such as one that a restore has just filled. It
// changes nothing.
func checkCopy(ctx context.Context, dir fsx.Dir, name string, o CheckOptions) (*Report, error) {
	c := &checker{ctx: ctx, opts: o, dir: dir, report: &Report{Vault: name}, limit: noLimit}
	c.lookOnly(true)
	return c.report, c.run()
}

// checkLiveKeys compares the key files and the copies of the authority in an open vault's folder with the authority
// of a view. It rebuilds the copies that differ.
func checkLiveKeys(ctx context.Context, v *Vault, w *View) []Finding {
	c := &checker{ctx: ctx, dir: v.ledger.dir, genesis: v.ledger.genesis, live: v, report: &Report{}, broken: noLimit}
	c.checkKeys(w.authority)
	return c.report.Findings
}

// checkLiveFile compares a derived file of an open vault with what it must be, and rebuilds it if it differs. The
// caller keeps the vault from writing the file meanwhile.
func checkLiveFile(v *Vault, name string, want []byte) []Finding {
	c := &checker{dir: v.ledger.dir, live: v, report: &Report{}, broken: noLimit}
	c.compare(name, want, true)
	return c.report.Findings
}
