package serve

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/archive"
	"graven/internal/storage/block"
)

// evictOptions are the flags with which a server frees its disk of archived blocks.
type evictOptions struct {
	above    cli.Size
	unlocked bool
}

func (o *evictOptions) addFlags(f *pflag.FlagSet) {
	f.Var(&o.above, "evict-above", "with --archive, how much of each vault's sealed blocks of values stays on this disk, such as 100GiB; older ones are read from the bucket; see docs/eviction.md")
	f.BoolVar(&o.unlocked, "evict-unlocked", false, "also evict blocks whose copies have neither a lock nor a legal hold")
}

// checkEviction refuses to evict where that does not work.
func (o *serveOptions) checkEviction(f *pflag.FlagSet) error {
	switch {
	case !o.evict.above.Given && o.evict.unlocked:
		return cli.Usage("--evict-unlocked requires --evict-above")
	case !o.evict.above.Given:
	case o.tenants != "":
		return cli.Usage("--evict-above does not work with --tenants: a tenant's worker cannot remove sealed blocks")
	case o.cluster != "":
		return cli.Usage("--evict-above does not work with --cluster: nodes repair and replace each other from the blocks on their disks")
	case !f.Changed("archive"):
		return cli.Usage("--evict-above requires --archive s3://BUCKET/PREFIX, where the evicted blocks are kept")
	}
	return nil
}

// checkEvictedNode refuses a store with evicted or lost blocks before it becomes a node's, which recall and repair refuse.
func checkEvictedNode(store string) error {
	files := os.DirFS(store)
	marks, _ := fs.Glob(files, "vaults/[^.]*/"+block.MarkFile) // the pattern is valid
	if _, err := fs.Stat(files, "cluster/node.json"); err == nil || len(marks) == 0 {
		return nil
	}
	name := strings.Split(marks[0], "/")[1]
	return cli.WithHint(fmt.Errorf("vault %q has evicted or lost blocks, so it cannot be a replica in a cluster", name),
		fmt.Sprintf("Nothing was changed. If a salvage has lost values, run graven repair first. Then run: graven recall --store %s --vault %s", store, name))
}

// evicting is the state of one vault's eviction.
type evicting struct {
	vault   *graven.Vault
	evictor *graven.Evictor // nil if the vault cannot evict
	told    string          // what was logged last about the blocks that stay
}

// afterArchiving returns [archive.FollowOptions.After], or nil if the server does not evict.
func (o *evictOptions) afterArchiving(log *slog.Logger) func(context.Context, *graven.Vault, *archive.Vault) error {
	if !o.above.Given {
		return nil
	}
	vaults := map[string]*evicting{}
	return func(ctx context.Context, v *graven.Vault, archived *archive.Vault) (err error) {
		e := vaults[v.Name()]
		if e == nil || e.vault != v { // it was opened again
			e = &evicting{vault: v}
			vaults[v.Name()] = e
			e.evictor, err = v.Evictor()
		}
		if e.evictor == nil {
			return err
		}
		r, err := e.evictor.Run(ctx, graven.EvictOptions{Above: o.above.Bytes, AllowUnlocked: o.unlocked, Locate: target.Locator(archived)})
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
