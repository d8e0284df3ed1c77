package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/tenants"
	"graven/internal/testkit/deploy"
	"graven/internal/testkit/lifetest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/accesskey"
)

// TestLife compares whole lives of a vault with a model. GRAVEN_SEED is the first seed, and GRAVEN_SEEDS their number.
func TestLife(t *testing.T) {
	t.Parallel()
	first, seeds := lifeSetting(t, "GRAVEN_SEED", 0), lifeSetting(t, "GRAVEN_SEEDS", tally.RareCases(2, lifetest.SeedsForAll+2, 100, 1000))
	var mu sync.Mutex
	total, lived := lifetest.Counts{}, 0
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(total)) {
			t.Logf("%7d %s", total[name], name)
		}
		complete := first == 0 && lived == seeds && seeds >= lifetest.SeedsForAll
		if absent := total.Absent(); complete && len(absent) > 0 {
			t.Errorf("no life had %q", absent)
		}
		tally.Add(t, tally.Histories, lived)
	})
	fixed := lifetest.SeedsForAll
	if os.Getenv("GRAVEN_SEED") != "" {
		fixed = seeds
	}
	for seed := range tally.MixedSeeds(fixed, seeds) {
		seed += first
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			o := lifeOptions(t, seed)
			o.TempDir = memoryFolder()
			counts := lifetest.Run(t, o)
			mu.Lock()
			defer mu.Unlock()
			lived++
			for name, n := range counts {
				total[name] += n
			}
		})
	}
}

// TestLifeDeployed is [TestLife] with the real processes of a tenant and of a cluster.
func TestLifeDeployed(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	first, seeds := lifeSetting(t, "GRAVEN_SEED", 1+tally.FirstSeed(1)), lifeSetting(t, "GRAVEN_SEEDS", tally.RareCases(1, 1, 3, 20))
	program := proctest.Program(t)
	for _, kind := range []deploy.Kind{deploy.Tenant, deploy.Cluster} {
		for seed := first; seed < first+seeds; seed++ {
			t.Run(fmt.Sprint(kind, " seed ", seed), func(t *testing.T) {
				t.Parallel()
				if err := deploy.FindNginx(); err != nil && kind == deploy.Cluster {
					tally.Skip(t, tally.Histories, 1, err.Error())
				}
				o := lifeOptions(t, seed)
				o.Serve = func(store string) *lifetest.Server { return serveLife(t, kind, program, store) }
				t.Log(lifetest.Run(t, o))
				tally.Add(t, tally.Histories, 1)
			})
		}
	}
}

func serveLife(t *testing.T, kind deploy.Kind, program, store string) *lifetest.Server {
	d := deploy.Start(t, deploy.Options{Kind: kind, Program: program, Store: store, Token: lifetest.Token, S3: true})
	s := &lifetest.Server{URL: d.URL, S3: d.S3, TokenFile: d.TokenFile, KeyID: "admin", Secret: d.Token, Store: store, Stop: d.Stop, Kill: d.Kill}
	if kind == deploy.Tenant {
		s.Store, s.KeyID = filepath.Join(store+".deployment", "tenants", deploy.TenantName), accesskey.OwnID(deploy.TenantName)
		secret, err := (&accesskey.Keys{Token: tenants.TokenOf(d.Token, deploy.TenantName)}).Secret(s.KeyID)
		mayFreeBlocks := filepath.Join(filepath.Dir(s.Store), ".dispose-"+deploy.TenantName)
		mayRemoveVault := filepath.Join(filepath.Dir(s.Store), ".remove-"+deploy.TenantName+"@main")
		if err := errors.Join(err, os.WriteFile(mayFreeBlocks, nil, 0o600), os.WriteFile(mayRemoveVault, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		s.Secret = secret
	}
	return s
}

func lifeOptions(t *testing.T, seed int) lifetest.Options {
	env := cli.Env{"XDG_STATE_HOME": t.TempDir()}
	return lifetest.Options{Seed: uint64(seed), Command: func(ctx context.Context, args []string, out, errOut io.Writer) int {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return runApp(ctx, &cli.App{In: strings.NewReader(""), Out: out, Err: errOut, Conf: cli.Config{Env: env}}, args)
	}}
}

func lifeSetting(t *testing.T, variable string, usual int) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(variable), strconv.Itoa(usual)))
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return n
}

// memoryFolder returns a folder in memory with space for several lives, or "". It saves thousands of syncs.
func memoryFolder() string {
	const folder, needed = "/dev/shm", 1 << 30
	var disk unix.Statfs_t
	if unix.Access(folder, unix.W_OK) != nil || unix.Statfs(folder, &disk) != nil || disk.Bavail*uint64(disk.Bsize) < needed {
		return ""
	}
	return folder
}
