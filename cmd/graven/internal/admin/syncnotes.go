package admin

// This file holds what sync checks and says in addition to copying: flags without effect, vaults that
// were left out, and progress.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// checkSyncFlags refuses or reports the flags that have no effect for this FROM and TO.
func checkSyncFlags(a *cli.App, cmd *cobra.Command, from, to *syncEnd, o syncOptions) error {
	given, server := cmd.Flags().Changed, from.server+to.server
	for _, flag := range []string{"token-file", "client-cert"} {
		if given(flag) && server == "" {
			return cli.Usage("--%s is for a server, and neither %q nor %q is one: a server URL begins with https://", flag, from, to)
		}
	}
	if o.patience < 0 {
		return cli.Usage("--patience %v: expected a duration of 0 or more, such as 30s", o.patience)
	}
	for _, flag := range []string{"client-key", "server-ca", "patience"} {
		if given(flag) && server == "" {
			a.Talk("note: --%s has no effect unless FROM or TO is a server", flag)
		}
	}
	if err := cli.CheckTLSFlags(cmd, server); err != nil {
		return err
	}
	for _, flag := range []string{"consistency", "read-for", "read-case"} {
		if given(flag) && from.server == "" {
			a.Talk("note: --%s has no effect unless FROM is a server", flag)
		}
	}
	if given("lock-wait") && from.dir+to.dir == "" {
		a.Talk("note: --lock-wait has no effect unless FROM or TO is a store")
	}
	if a.Conf.VaultGiven && !given("vault") && from.vault == "" {
		a.Talk("note: sync copies every vault, although the settings name the vault %q; pass --vault to copy only that one", a.Conf.Vault)
	}
	return nil
}

// noteNotSynced says what a successful sync of the vaults in synced has left out.
func noteNotSynced(ctx context.Context, a *cli.App, from *syncEnd, synced []string, o syncOptions) {
	if o.only == "" {
		if from.server != "" { // a server hides the others, so they cannot be named
			a.Talk("note: synced the vaults that this credential has access to: %s. The server does not list any others.", cli.OneLine(strings.Join(synced, ", ")))
		}
		return
	}
	if from.dir == "" {
		return
	}
	all, _ := namesAt(ctx, a, from, o) // the sync has succeeded, whatever happens here
	if ledger := o.only + ".reads"; slices.Contains(all.Names, ledger) {
		a.Talk("note: the read ledger of %q is a vault of its own and was not synced; sync it with --vault %s", o.only, ledger)
	}
}

// syncProgress shows how many of the missing records a sync has carried. The source knows that number
// in advance, but not the number of bytes. Its methods are called from several goroutines.
type syncProgress struct {
	a     *cli.App
	vault string

	mu          sync.Mutex
	bar         *cli.ProgressBar // nil after end
	done, total uint64           // records
}

func newSyncProgress(a *cli.App, vault string) *syncProgress {
	return &syncProgress{a: a, vault: vault, bar: a.NewProgress(vault + ": copied")}
}

func (p *syncProgress) records(done, total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done, p.total = done, total
	if p.bar != nil {
		p.bar.What = fmt.Sprintf("%s: copied %d of %d records,", p.vault, done, total)
	}
}

func (p *syncProgress) carried(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bar != nil {
		p.bar.ShowCarried(bytes, p.done, p.total)
	}
}

func (p *syncProgress) broke(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.a.Talk("%s: %s; trying again", p.vault, cli.OneLine(why.Error()))
}

func (p *syncProgress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bar.End()
	p.bar = nil
}
