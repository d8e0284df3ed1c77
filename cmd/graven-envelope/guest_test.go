//go:build linux || darwin || freebsd

package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/envelope"
	"graven/internal/envelope/host"
	"graven/internal/envelope/sandbox"
	"graven/internal/envelope/wire"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
)

func compiledGuest(t *testing.T) *sandbox.Module {
	t.Helper()
	needGuest(t)
	module := must(sandbox.Compile(must(os.ReadFile(filepath.Join(bin, envelope.GuestFile))), cache(), slog.New(slog.DiscardHandler)))
	t.Cleanup(func() { must(0, module.Close()) })
	return module
}

func TestGuestImports(t *testing.T) {
	var want []string
	for module, names := range map[string]string{
		"graven": "port wait receive send sign begin_port begin_sign collect sha256 sha256_blocks ed25519_verify",
		// fd_write is how Go's runtime prints a panic. The host takes it as diagnostics.
		"wasi_snapshot_preview1": "clock_time_get random_get poll_oneoff sched_yield proc_exit fd_write args_get args_sizes_get environ_get environ_sizes_get",
	} {
		for name := range strings.FieldsSeq(names) {
			want = append(want, module+"."+name)
		}
	}
	got := slices.Compact(slices.Sorted(slices.Values(compiledGuest(t).Imports())))
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("the guest imports\n%q, expected\n%q", got, want)
	}
}

func fixedTime() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC) }

// sameBytes gives every read the same bytes, so it does not matter what Go's runtime in the guest reads first.
type sameBytes struct{}

func (sameBytes) Read(p []byte) (int, error) { return seeded().Read(p) }

func seeded() io.Reader { return rand.NewChaCha8([32]byte{40}) }

// transactions returns puts of new and old keys, deletes, conditions, ids, and a few values that must be staged.
func transactions(n int) (all []*wire.Commit) {
	source := rand.NewChaCha8([32]byte{1})
	rng, written := rand.New(source), map[string]bool{}
	for i := range n {
		tx := &wire.Commit{Actor: "writer"}
		if i%10 == 0 {
			tx.ID = fmt.Sprint("id-", i)
		}
		for part := range 1 + rng.IntN(8)/7 {
			key := fmt.Sprintf("%d/%04d", part, rng.IntN(5000))
			op := wire.Op{Key: []byte(key), Value: make([]byte, rng.IntN(200))}
			switch {
			case i%2500 == 1:
				op.Value = make([]byte, 300<<10)
			case written[key] && rng.IntN(4) == 0:
				op.Kind, op.Value = wire.Delete, nil
			case !written[key] && rng.IntN(4) == 0:
				op.If.Kind, op.Type = record.Absent, "text/plain"
			}
			must(source.Read(op.Value))
			tx.Ops, written[key] = append(tx.Ops, op), op.Kind == wire.Put
		}
		all = append(all, tx)
	}
	return all
}

// writeNatively uses only the public API, and the signing keys in the vault's folder.
func writeNatively(t *testing.T, dir string, all []*wire.Commit) {
	ctx := t.Context()
	hostWith := func(random io.Reader) base.Host {
		h := must(local.Host(dir))
		h.Now, h.After, h.Rand, h.Uptime = fixedTime, nil, random, nil
		return h
	}
	must(0, must(store.Create(ctx, hostWith(seeded()), base.CreateOptions{}, base.Options{}, scrub.New)).Close())
	store := must(store.Open(ctx, hostWith(sameBytes{}), base.Options{}, scrub.New))
	v := must(store.Vault(ctx, "main"))
	for _, m := range all {
		tx := &vault.Tx{Actor: m.Actor, ID: m.ID}
		for _, op := range m.Ops {
			o := vault.PutOptions{Type: op.Type}
			if op.If.Kind != 0 {
				o.If = &op.If
			}
			if op.Kind == wire.Delete {
				tx.Delete(op.Key, vault.DeleteOptions{})
			} else {
				tx.Put(op.Key, must(v.StageBytes(ctx, op.Value, "")), o)
			}
		}
		must(v.Commit(ctx, tx))
	}
	must(0, store.Close())
}

// writeInGuest sends one transaction at a time, so that the groups are those of the native run.
func writeInGuest(t *testing.T, module *sandbox.Module, folder envelope.Folder, imageSize int64, all []*wire.Commit) {
	must(folder.Init(t.Context(), envelope.InitOptions{ImageSize: imageSize, Now: fixedTime, Rand: seeded()}))
	tenant := must(folder.Open())
	defer tenant.Close()
	refused := func(err error) { t.Error(err) }
	storage := host.New(tenant.Disk, host.Options{Report: refused})
	defer storage.Close()
	start := tenant.Start(envelope.DefaultMemory)
	start.Manual = true
	requests := []wire.Message{start}
	for _, tx := range all {
		requests = append(requests, tx)
	}
	requests = append(requests, &wire.Stop{})
	owed := false
	err := module.Run(sandbox.Env{
		Port: storage.Call, Now: fixedTime, Rand: sameBytes{}, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Memory: start.Memory,
		Sign: func(request []byte) []byte { return tenant.Sign(request, refused) },
		Receive: func(time.Duration) ([]byte, error) {
			if owed {
				return nil, nil
			}
			next := requests[0]
			requests, owed = requests[1:], true
			return wire.Append(nil, 1, next), nil
		},
		Send: func(reply []byte) error {
			owed = false
			_, m, _, err := wire.Cut(reply)
			if failure, ok := m.(*wire.Failure); ok {
				return failure
			}
			return err
		},
	})
	if err != nil {
		t.Errorf("with %d requests left: %v", len(requests), err)
	}
}

// hashes returns the hash of each file of a store but its lock, as if the keys were in the folder that natively has them.
func hashes(store, keys string) map[string][sha256.Size]byte {
	sums := map[string][sha256.Size]byte{}
	must(0, fs.WalkDir(os.DirFS(store), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && name != "lock" {
			sums[name] = sha256.Sum256(must(os.ReadFile(filepath.Join(store, name))))
		}
		return err
	}))
	for _, name := range must(filepath.Glob(filepath.Join(keys, "*.skey"))) {
		sums["vaults/main/meta/keys/priv/"+filepath.Base(name)] = sha256.Sum256(must(os.ReadFile(name)))
	}
	return sums
}

func TestStoresAreByteIdentical(t *testing.T) {
	module, all, top := compiledGuest(t), transactions(10_000), t.TempDir()
	in := func(name string) string { return filepath.Join(top, name) }
	var runs sync.WaitGroup // they mostly wait for the disk
	runs.Go(func() { writeNatively(t, in("native"), all) })
	runs.Go(func() { writeInGuest(t, module, envelope.Folder(in("folder")), 0, all) })
	runs.Go(func() { writeInGuest(t, module, envelope.Folder(in("image")), 128<<20, all) })
	if runs.Wait(); t.Failed() {
		return
	}
	must(0, envelope.Export(in("image"), in("exported"), func(err error) { t.Error(err) }))

	want := hashes(in("native"), in("none"))
	if len(want) < 80 { // the full tiles alone are 78
		t.Fatalf("the native store has only %d files", len(want))
	}
	for backEnd, got := range map[string]map[string][sha256.Size]byte{
		"folder": hashes(in("folder/store"), in("folder/keys")),
		"image":  hashes(in("exported"), in("image/keys")),
	} {
		names := maps.Clone(want)
		maps.Copy(names, got)
		for name := range names {
			if got[name] != want[name] {
				t.Errorf("%s has the hash %x natively, and %x on the %s", name, want[name], got[name], backEnd)
			}
		}
	}
}
