//go:build linux

package keeper

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// asked are names of files that are sealed, and whatever somebody could want to get at them by.
func asked() (sealed, names []string) {
	for _, name := range []string{"log/log-0.jsonl", "blocks/sealed/ab/x.blk", "blocks/healed/ab/x", "tile/0/000", "meta/keys/priv/log.skey"} {
		sealed = append(sealed, "vaults/main/"+name)
	}
	names = append(names, sealed...)
	for _, name := range []string{"blocks/sealed/ab/new.blk", "log/log-1.jsonl", "blocks/open/new-1", "blocks/open/x.blk", "blocks/open/up-1", "tmp/scratch/x", "index/x", "checkpoint"} {
		names = append(names, "vaults/main/"+name)
	}
	for _, name := range names {
		for ; name != "vaults"; name = path.Dir(name) { // also the folders
			temporary := path.Join(path.Dir(name), ".new-0-"+path.Base(name))
			names = append(names, path.Dir(name), temporary, path.Join(temporary, path.Base(name)), path.Join(temporary, "x"))
		}
	}
	return sealed, append(names, "vaults/other", "vaults/.new-0-x", "vaults/.new-0-x/main", "lock", "vaults/main/../main/tile/0/000", "vaults/main/tmp/"+strings.Repeat("x", 300))
}

// TestRandom asks for anything in any order, without files being immutable: what is sealed stays.
func TestRandom(t *testing.T) {
	rounds := tally.Cases(30, 200, 3000)
	seed := tally.Seed(1)
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // not a secret
	sealed, names := asked()
	pick := func() string {
		if r.IntN(2) == 0 {
			return names[r.IntN(2*len(sealed))] // files
		}
		return names[r.IntN(len(names))]
	}
	worked := map[byte]int{}
	for range rounds {
		dir := t.TempDir()
		for _, name := range append([]string{"lock", "vaults/main/log/log-1.jsonl", "vaults/main/blocks/open/x.blk"}, sealed...) {
			name = filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte("sealed"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			t.Fatal(err)
		}
		k := &Keeper{root: root, serving: true, twice: map[uint64]bool{}, begun: map[string]bool{}, full: map[string][]string{}}
		var did []string
		want := map[string]string{}
		for _, name := range sealed {
			want[name] = "sealed"
		}
		for range 300 {
			op, create, name, other := byte(opOpen+r.IntN(opMkdir)), r.IntN(2)*os.O_CREATE, pick(), pick()
			if r.IntN(3) == 0 { // what a store does
				name = path.Join(path.Dir(other), ".new-0-"+path.Base(other))
			}
			message := fmt.Appendf([]byte{op, 0, 0, 0, byte(create), 0, 0, 1, 0xc0}, "%s\x00%s", name, other)
			f, err := k.do(message)
			if err != nil {
				continue
			}
			did = append(did, fmt.Sprintf("%d %s %s", op, name, other))
			worked[op]++
			if f != nil {
				_, err := f.WriteAt(fmt.Append(nil, len(did)), 0)
				if err := errors.Join(err, f.Close()); err != nil {
					t.Fatal(err)
				}
			}
			if p, _ := k.placeOf(other); op == opLink && p.sealed() {
				text, err := root.ReadFile(other)
				if err != nil {
					t.Fatal(err)
				}
				want[other] = string(text)
			}
		}
		for name, want := range want {
			if text, err := root.ReadFile(name); err != nil || string(text) != want {
				t.Fatalf("%s is %q (%v), wanted %q, after\n%s", name, text, err, want, strings.Join(did, "\n"))
			}
		}
		if err := root.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for op := byte(opOpen); op <= opMkdir; op++ {
		if worked[op] == 0 {
			t.Errorf("request %d has never worked", op)
		}
	}
	t.Log(worked)
}
