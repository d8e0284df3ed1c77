package admin

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/server/inspect"
	"graven/internal/testkit/retentiontest"
	"graven/internal/util/pipeline"
)

// storeOfVaults creates main and v0 to v4, with random sizes. It damages a value of v1, and the log of v3.
func storeOfVaults(t *testing.T) string {
	ctx, dir, must := t.Context(), t.TempDir(), (&retentiontest.Fixture{T: t}).Must
	store, err := local.Create(ctx, dir, base.CreateOptions{}, base.Options{})
	must(err)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 5 {
		v, err := store.CreateVault(ctx, base.CreateOptions{Vault: fmt.Sprint("v", i)})
		must(err)
		tx := &vault.Tx{}
		for k := range 1 + random.IntN(200) {
			tx.Put(fmt.Append(nil, k), vault.Bytes(fmt.Append(nil, "value ", k)), vault.PutOptions{})
		}
		_, err = v.Commit(ctx, tx)
		must(err)
	}
	must(store.Close())
	for _, pattern := range []string{"vaults/v1/blocks/open/main*", "vaults/v3/log/*.jsonl"} {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		must(err)
		text, err := os.ReadFile(files[0])
		must(err)
		text[len(text)/2] ^= 1
		must(os.WriteFile(files[0], text, 0o600))
	}
	return dir
}

// checkOutput returns all that the check of a store prints, in its order.
func checkOutput(ctx context.Context, dir string) (string, error) {
	var out strings.Builder
	a := &cli.App{Out: &out, Err: &out, Conf: cli.Config{Store: dir, Vault: "main"}}
	a.Conf.UseMemory(1 << 30)
	err := checkStore(ctx, a, check.Options{})
	var kept strings.Builder
	for line := range strings.Lines(out.String()) {
		if !strings.HasPrefix(line, "checked ") { // progress, on a slow machine
			kept.WriteString(line)
		}
	}
	return kept.String(), err
}

func TestCheckWorkersAgree(t *testing.T) {
	dir := storeOfVaults(t)
	compare := func() {
		want, err := checkOutput(pipeline.WithWorkers(t.Context(), 1), dir)
		if !errors.Is(err, cli.ErrDamage) || !strings.HasSuffix(err.Error(), "2 of 6 vaults: v1, v3") {
			t.Fatalf("%v\n%s", err, want)
		}
		for _, workers := range []int{2, 16} {
			if got, other := checkOutput(pipeline.WithWorkers(t.Context(), workers), dir); got != want || fmt.Sprint(other) != err.Error() {
				t.Errorf("%d workers: %v\n%s\nwith one:\n%s", workers, other, got, want)
			}
		}
	}
	compare()
	writer, err := local.Open(t.Context(), dir, base.Options{}) // from now on, checks only read
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	compare()
}

func TestLargeVaultInMemoryIsCheckedAlone(t *testing.T) {
	limits, large := localCheckLimits(t.Context(), 1<<30), vaultdir.VaultInfo{Keys: true, LogBytes: 1 << 30}
	if limits.memoryOf(large) < limits.memory {
		t.Error("it is not alone in a store that cannot be written")
	}
	limits.canSpill = true
	if 2*limits.memoryOf(large) > limits.memory {
		t.Error("it is alone although its replay can spill")
	}
}

// interruptingSource lets two workers finish v0 and v1 while main is under way, and interrupts at the end of v3's files.
type interruptingSource struct {
	source
	interrupt func()
}

func (s interruptingSource) beginChecks(ctx context.Context, rebuild bool) (checkLimits, func() error, error) {
	limits, end, err := s.source.beginChecks(ctx, rebuild)
	limits.vaults = 2
	return limits, end, err
}

func (s interruptingSource) check(ctx context.Context, name string, o inspect.Options, found func(base.Finding)) ([]inspect.Result, error) {
	if name == "main" {
		<-ctx.Done()
	}
	o.Progress = func(done, total int64) {
		if name == "v3" && done > 0 && done == total {
			s.interrupt()
		}
	}
	return s.source.check(ctx, name, o, found)
}

func TestInterruptedCheckReportsWhatItKnows(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out strings.Builder
	a := &cli.App{Out: &out, Err: &out, Conf: cli.Config{Store: storeOfVaults(t), Vault: "main"}}
	a.Conf.UseMemory(1 << 30)
	from, covered, err := openSource(ctx, a)
	if err != nil {
		t.Fatal(err)
	}
	covered.names = []string{"main", "v0", "v1", "v3"}
	c := &checkRun{outcomes: outcomes{a: a, several: true}, coverage: covered, source: interruptingSource{from, cancel}}
	c.progress = a.NewVaultsProgress("checked", nil, nil)
	err = c.checkVaults(ctx)
	want := regexp.MustCompile(`\nfound so far: .*\(vault v3\)\nintact: .*\(vault v0\)\nDAMAGED: .*\(vault v1\)\n$`)
	if !errors.Is(err, context.Canceled) || !want.MatchString(out.String()) || strings.Contains(out.String(), "(vault main)") {
		t.Errorf("%v\n%s", err, &out)
	}
}
