package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/evict"
	"graven/internal/server/safeguards"
	"graven/internal/storage/block"
)

// evictOptions are the flags with which a server frees its disk of archived blocks.
type evictOptions struct {
	above    cli.Size
	unlocked bool
}

// evictionRounds has the outcome of each vault's eviction, for the status.
type evictionRounds struct {
	byVault sync.Map // name → safeguards.Attempts; only the archive's goroutine writes
}

func (r *evictionRounds) of(vault string) safeguards.Attempts {
	last, _ := r.byVault.Load(vault)
	attempts, _ := last.(safeguards.Attempts) // zero before the first round
	return attempts
}

func (r *evictionRounds) record(vault string, err error) {
	attempts := r.of(vault)
	if attempts.Err = err; err == nil {
		attempts.Succeeded = time.Now()
	}
	r.byVault.Store(vault, attempts)
}

func (o *evictOptions) addFlags(f *pflag.FlagSet) {
	f.Var(&o.above, "evict-above", "with --archive, how much of each vault's sealed blocks of values stays on this disk, such as 100GiB; older ones are read from the bucket; see graven manual archive")
	f.BoolVar(&o.unlocked, "evict-unlocked", false, "also evict blocks whose copies have neither a lock nor a legal hold")
}

// checkEviction refuses to evict where that does not work.
func (o *serveOptions) checkEviction(f *pflag.FlagSet) error {
	switch {
	case !o.evict.above.Given && o.evict.unlocked:
		return cli.Usage("--evict-unlocked requires --evict-above")
	case !o.evict.above.Given:
	case !f.Changed("archive"), !archive.IsURL(o.archive.url):
		return cli.Usage("--evict-above requires --archive s3://BUCKET/PREFIX, where the evicted blocks are kept")
	}
	return nil
}

// checkLostNode refuses a store with lost blocks before it becomes a node's, which repair and recall refuse.
func checkLostNode(store string) error {
	if _, err := os.Stat(filepath.Join(store, "cluster", "node.json")); err == nil {
		return nil
	}
	vaults, _ := os.ReadDir(filepath.Join(store, "vaults")) // a new node has none
	for _, v := range vaults {
		if name := v.Name(); !strings.HasPrefix(name, ".") && block.MarksLoss(os.DirFS(filepath.Join(store, "vaults", name))) {
			return cli.WithHint(fmt.Errorf("vault %q has values that a salvage has lost, so it cannot be a replica in a cluster", name),
				notice.Sprintf("Nothing was changed. First run: %s\nThen run: %s", notice.Run("graven repair --from BACKUP"), notice.Run("graven recall --store %s --vault %s", cli.Quote(store), name)))
		}
	}
	return nil
}

// evicting is the state of one vault's eviction.
type evicting struct {
	vault   *vault.Vault
	evictor *evict.Evictor // nil if the vault cannot evict
	told    string         // what was logged last about the blocks that stay
}

// afterArchiving returns [archive.FollowOptions.After], or nil if the server does not evict.
func (o *evictOptions) afterArchiving(log *slog.Logger, rounds *evictionRounds) func(context.Context, *vault.Vault, archive.Locator) error {
	if !o.above.Given {
		return nil
	}
	vaults := map[string]*evicting{}
	return func(ctx context.Context, v *vault.Vault, archived archive.Locator) (err error) {
		if v.Status().Mirror != "" { // it keeps whole blocks, and that is no failure
			return nil
		}
		e := vaults[v.Name()]
		if e == nil || e.vault != v { // it was opened again
			e = &evicting{vault: v}
			vaults[v.Name()] = e
			if e.evictor, err = evict.New(v); err != nil {
				rounds.record(v.Name(), err)
			}
		}
		if e.evictor == nil {
			return err
		}
		r, err := e.evictor.Run(ctx, evict.Options{Above: o.above.Bytes, AllowUnlocked: o.unlocked, Locate: target.Locator(archived)})
		if errors.Is(err, base.ErrClosed) || errors.Is(err, block.ErrClosed) { // a replica is being rebuilt or moved
			return nil
		}
		if ctx.Err() == nil {
			rounds.record(v.Name(), err)
		}
		if r.Evicted > 0 {
			log.Info("evicted blocks", "vault", v.Name(), "blocks", r.Evicted, "freed", r.Freed, "local", r.Local)
		}
		var reasons []string
		if r.Local > o.above.Bytes {
			reasons = target.WhyBlocksStay(r, "--evict-unlocked")
		}
		if err != nil {
			reasons = append(reasons, err.Error())
		}
		if told := fmt.Sprint(reasons); told != e.told && ctx.Err() == nil {
			e.told = told
			for _, why := range reasons {
				log.Warn("eviction is held up", "vault", v.Name(), "why", why)
			}
		}
		return nil
	}
}
