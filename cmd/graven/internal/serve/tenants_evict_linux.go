package serve

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/copy/relay"
	"graven/internal/engine/vault"
	"graven/internal/storage/block"
	"graven/internal/storage/keeper"
)

// permitWithin bounds a worker's request for the permit to evict a block.
const permitWithin = 30 * time.Second

// forTenant returns how the supervisor guards the blocks of a tenant's store, and the key for its keeper. The key is nil
// if the server does not evict.
func (o *evictOptions) forTenant(folder string) (e relay.Eviction, key []byte) {
	e.Unlocked, e.Now = o.unlocked, time.Now
	e.HasStub = func(hash string) bool {
		stubs, _ := fs.Glob(os.DirFS(folder), "*/*/"+block.EvictedFolder+"/"+hash+".stub") // the pattern is valid
		return len(stubs) > 0
	}
	if o.above.Given {
		key = []byte(rand.Text())
		e.Permit = func(hash string) string { return keeper.Permit(key, hash) }
	}
	return e, key
}

// useArchive lets a worker read and evict blocks through the supervisor.
func (b *sandbox) useArchive() {
	if b.options.archive.place.Bucket == "" {
		return
	}
	evicted := relay.NewEvicted(b.DialRelay, b.options.archive.place)
	b.lent.Archive = target.TimedReader(context.Background(), evicted.ReadAt) // requests are still served while the server drains
	if !b.options.evict.above.Given {
		return
	}
	b.Names.UsePermits(func(hash string) (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), permitWithin)
		defer cancel()
		return evicted.Permit(ctx, hash)
	})
}

// unreadableBlocks says why a worker cannot read all evicted blocks of a vault. It returns "" if it can.
func (b *sandbox) unreadableBlocks(v *vault.Vault) string {
	e, _ := v.Eviction() // a check reports an unreadable folder
	o := &b.options.archive
	i := slices.IndexFunc(e.Archives, func(place string) bool {
		l, err := archive.ParseLocation(place + "/blocks")
		return o.url == "" || err != nil || l.Bucket != o.place.Bucket || !strings.HasPrefix(l.Key, o.place.Prefix)
	})
	if i < 0 {
		return ""
	}
	return fmt.Sprintf(`vault %q has blocks that are only in the archive %q, but a tenant can read only below PREFIX/%s of --archive; `+
		`give the server that archive, or move the tenant's folder out and run "graven recall --vault %[1]s" on it`, v.Name(), e.Archives[i], b.Tenant)
}
