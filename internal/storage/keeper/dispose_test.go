//go:build linux

package keeper_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/storage/keeper"
	"graven/internal/testkit/retentiontest"
)

// pruning is a tenant whose old versions are due: a large one, and small ones that share a block with a survivor.
type pruning struct {
	*retentiontest.Fixture
	dir   string
	names *keeper.Names
}

func newPruning(t *testing.T) *pruning {
	p := &pruning{Fixture: &retentiontest.Fixture{T: t, Clock: retentiontest.NewClock()}, dir: folder(t)}
	p.names = keepWith(t, p.dir, keeper.Options{Judge: func(ctx context.Context, _ string) map[string]string {
		stubs, err := p.judge(ctx, p.Clock.Now())
		t.Log("the judge:", len(stubs), err)
		return stubs
	}})
	p.names.Folder = p.dir
	disk, err := osfs.OpenThrough(p.dir, p.names)
	must(t, err)
	host := p.Host()
	host.Disk, host.Close = disk, disk.Close
	p.Store, err = store.Create(t.Context(), host, base.CreateOptions{}, base.Options{}, scrub.New)
	must(t, err)
	t.Cleanup(func() { must(t, p.Store.Close()) })
	p.Vault, err = p.Store.Vault(t.Context(), "main")
	must(t, err)
	_, err = p.names.Serving()
	must(t, err)
	_, err = retentionadmin.New(p.Vault).SetClass(t.Context(), retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retentiontest.By)
	must(t, err)
	for _, repeats := range []int{20_000, 9000, 9000, 9000, 9000, 9000} {
		p.Put("key", []byte(strings.Repeat(rand.Text(), repeats)), "", "")
	}
	p.Put("key", []byte("the survivor"), "", "")
	p.Clock.Pass(time.Hour)
	return p
}

func (p *pruning) judge(ctx context.Context, now time.Time) (map[string]string, error) {
	disk, err := osfs.Open(p.dir)
	if err != nil {
		return nil, err
	}
	defer disk.Close()
	return check.Disposals(ctx, fsx.Under(disk, "vaults/main"), "main", func() time.Time { return now })
}

func (p *pruning) dispose() []retention.PendingFile {
	r, err := disposal.RetentionOf(p.Vault).Dispose(p.T.Context(), retention.DisposeRequest{Change: retentiontest.By})
	p.Must(err)
	return r.Pending
}

// sealedWith returns the name of the smallest sealed block that holds a text.
func (p *pruning) sealedWith(text string) (name string, content []byte) {
	files, err := filepath.Glob(p.dir + "/vaults/main/blocks/sealed/*/*")
	p.Must(err)
	for _, file := range files {
		b, err := os.ReadFile(file)
		p.Must(err)
		smaller := name == "" || len(b) < len(content)
		if smaller && strings.Contains(string(b), text) {
			name, content = strings.TrimPrefix(file, p.dir+"/"), b
		}
	}
	return name, content
}

func stubOf(block string) string {
	return fmt.Sprintf("vaults/main/blocks/disposed/%s.stub", strings.TrimSuffix(filepath.Base(block), ".blk"))
}

func TestDisposalFreesSealedBlocks(t *testing.T) {
	p := newPruning(t)
	for _, allowed := range []bool{true, false} {
		if allowed {
			must(t, os.WriteFile(keeper.DisposalFile(p.dir), nil, 0o600))
		}
		plan, err := disposal.RetentionOf(p.Vault).Dispose(t.Context(), retention.DisposeRequest{DryRun: true})
		must(t, err, os.RemoveAll(keeper.DisposalFile(p.dir)))
		frees, warns := plan.Freed > 0, strings.Contains(fmt.Sprint(plan.Shred.Warnings), keeper.DisposalFile(p.dir))
		if frees != allowed || warns == allowed {
			t.Errorf("allowed: %v, but the dry run frees %d bytes, and warns %q", allowed, plan.Freed, plan.Shred.Warnings)
		}
	}
	pending := p.dispose()
	if len(pending) != 2 || !strings.Contains(pending[0].Text, keeper.DisposalFile(p.dir)) {
		t.Fatalf("without the operator's file: %+v", pending)
	}
	must(t, os.WriteFile(keeper.DisposalFile(p.dir), nil, 0o600), p.names.Remove("vaults/main/"+pending[0].File))
	must(t, replaceFile(p.names, stubOf(pending[1].File)))
	refused(t, map[string]error{"with a wrong stub": p.names.Remove("vaults/main/" + pending[1].File)})
	if left := p.dispose(); len(left) > 0 {
		t.Fatalf("%+v", left)
	}
	for _, f := range pending {
		if _, err := os.Stat(filepath.Join(p.dir, "vaults/main", f.File)); err == nil {
			t.Errorf("%s is still there", f.File)
		}
	}
	if got, err := retentiontest.Get(p.Vault.View(), "key"); string(got) != "the survivor" {
		t.Errorf("%q, %v", got, err)
	}
	kept, _ := p.sealedWith("the survivor")
	must(t, replaceFile(p.names, stubOf(kept)))
	refused(t, map[string]error{"with a stub and no record": p.names.Remove(kept)})
}

func TestJudgeRefuses(t *testing.T) {
	p := newPruning(t)
	p.dispose()
	if _, err := p.judge(t.Context(), p.Clock.Now().Add(-time.Hour)); err == nil {
		t.Error("a disposal from the future was accepted")
	}
	copied := &pruning{Fixture: p.Fixture, dir: t.TempDir()} // its files are not immutable
	must(t, p.Store.Close(), os.CopyFS(copied.dir, os.DirFS(p.dir)), os.RemoveAll(copied.dir+"/vaults/main/meta/keys/priv"))
	if stubs, err := copied.judge(t.Context(), p.Clock.Now()); len(stubs) != 2 {
		t.Fatal(stubs, err)
	}
	name, content := copied.sealedWith("the survivor")
	must(t, os.WriteFile(filepath.Join(copied.dir, name), []byte(strings.Replace(string(content), "survivor", "Survivor", 1)), 0o600))
	if _, err := copied.judge(t.Context(), p.Clock.Now()); err == nil {
		t.Error("a damaged copy of a survivor was accepted")
	}
}
