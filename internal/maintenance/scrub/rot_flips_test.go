package scrub_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// Here single bits are wrong, one at a time, and all of them: every bit of a small vault,
// and one of every byte of a larger one. A life ends as in TestRot, and as there what is
// served is compared with what was written every time. It is a shorter one: the vault is
// opened once, and checked only if nobody has named the file by then.

// smallStory makes a vault with few files, closed or killed.
func smallStory(t testing.TB, seed byte, killed bool) (*fsx.Mem, vaulttest.Written) {
	t.Helper()
	mem := fsx.NewMem()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, seed)}
	var err error
	if s.Store, err = vaulttest.Create(context.Background(), s.Host, base.CreateOptions{Genesis: func(g *record.Genesis) { vaulttest.Small(g); g.RunRecords = 4 }}, vaulttest.ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	want := vaulttest.Written{Values: map[string]string{"a": "one", "big": strings.Repeat("0123456789", 12)}}
	s.Group(vaulttest.Put("a", "one", "gone", "soon"))
	if killed { // otherwise the first block has two names still
		for range 2 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
			s.Group(vaulttest.Put("a", "one"))
		}
	}
	s.Group(s.Stage("big", want.Values["big"]), vaulttest.Del("gone"))
	remember(&want, t, s.Vault)
	if killed {
		mem.Kill()
		return mem, want
	}
	s.Close()
	for _, f := range vaulttest.Walk(t, mem, "vaults/main/wal") { // of no use after a clean end; that of a killed vault is
		if err := mem.Remove(f); err != nil {
			t.Fatal(err)
		}
	}
	return mem, want
}

// flip is a wrong bit.
type flip struct {
	file     string
	off, bit int
	writer   bool // the vault is opened for writing, not for reading
}

func (f flip) String() string {
	return fmt.Sprintf("%s, byte %d, bit %d, writer %v", f.file, f.off, f.bit, f.writer)
}

// flipper lives with wrong bits in copies of one vault.
type flipper struct {
	mem  *fsx.Mem
	want vaulttest.Written
	read map[bool]map[string]bool // by writer: the files that are opened when a whole vault is opened and read
}

func newFlipper(t testing.TB, mem *fsx.Mem, want vaulttest.Written) *flipper {
	t.Helper()
	f := &flipper{mem: mem, want: want, read: map[bool]map[string]bool{}}
	for _, writer := range []bool{false, true} {
		read := map[string]bool{}
		disk := fsx.Fault(mem.Clone(), func(c fsx.Call) error { read[c.Name] = read[c.Name] || c.Op == "open"; return nil })
		if _, lie := want.Live(disk, flipOptions(writer), func([]string) bool { return true }); lie != nil {
			t.Fatal(lie)
		}
		f.read[writer] = read
	}
	return f
}

func flipOptions(writer bool) base.Options {
	o := vaulttest.ScriptOptions()
	o.ReadOnly = !writer
	return o
}

// live lives with one wrong bit, and says how that ended.
func (f *flipper) live(x flip) (string, error) {
	disk, content := f.mem.Clone(), vaulttest.ReadAll(f.mem, x.file)
	file, err := disk.Open(x.file, fsx.ReadWrite)
	if err == nil {
		_, err = file.WriteAt([]byte{content[x.off] ^ 1<<x.bit}, int64(x.off))
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return "", err
	}
	var said []string
	var lie error
	if f.read[x.writer][x.file] || strings.Contains(x.file, "/snapshots/") { // to verify a snapshot takes an open vault
		said, lie = f.want.Live(disk, flipOptions(x.writer), func(said []string) bool { return vaulttest.Names(strings.Join(said, "\n"), x.file) })
	} else { // what is served is what it was without the flip: nobody has looked
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 5), flipOptions(x.writer))
		if err != nil {
			return "", err
		}
		said = f.want.Check(store, nil)
		if err := store.Close(); err != nil {
			said = append(said, err.Error())
		}
	}
	return vaulttest.Judge(said, lie, string(vaulttest.ReadAll(disk, x.file)) == string(content), "flipped", x.file)
}

// TestFlippedBits flips the bits: of each byte all or one, in make test-deep always all.
// Below the depth of a release, each of the hashedBytes gets one seeded flip.
func TestFlippedBits(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // lives leave much behind and hold little
	larger := func(t testing.TB, seed byte, killed bool) (*fsx.Mem, vaulttest.Written) {
		return rotStory(t, seed, killed, 20)
	}
	// The texts are the same in all vaults, and longer than the rest of a small one.
	texts := []string{"README.txt", "rescue.sh"}
	// After a kill these are read as at any other time.
	calm := []string{"README.txt", "rescue.sh", "checkpoint", "meta/authority/current.json", "meta/keys/pub/cosigner.vkey"}
	total := 0
	for _, vault := range []struct {
		name   string
		story  func(testing.TB, byte, bool) (*fsx.Mem, vaulttest.Written)
		killed bool
		bits   int      // of each byte
		files  []string // only these, or
		but    []string // all but these
	}{
		{"small, closed", smallStory, false, 8, nil, texts},
		{"small, killed", smallStory, true, 1, nil, calm},
		{"larger, closed", larger, false, 1, nil, texts},
		{"texts", smallStory, false, 1, texts, nil},
	} {
		t.Run(vault.name, func(t *testing.T) {
			mem, want := vault.story(t, 1, vault.killed)
			f := newFlipper(t, mem, want)
			bits, step := tally.Cases(vault.bits, vault.bits, 8), tally.Cases(211, 1, 1)
			if vault.bits == 1 { // the first vault gets a flip in every byte for every change
				step = tally.RareCases(211, 23, 1, 1)
			}
			thinned, random := step == 1 && !tally.Release(), rand.NewChaCha8([32]byte{})
			size, n := 0, 0
			flips := make(chan flip, 64)
			sums := map[string]int{}
			var mu sync.Mutex // guards sums
			var workers sync.WaitGroup
			for range runtime.GOMAXPROCS(0) {
				workers.Go(func() {
					for x := range flips {
						ending, err := f.live(x)
						mu.Lock()
						if sums[ending]++; err != nil && sums[ending] <= 20 {
							t.Errorf("%v: %s: %v", x, ending, err)
						}
						mu.Unlock()
					}
				})
			}
			for _, file := range vaulttest.Walk(t, mem, "vaults/main") {
				name := strings.TrimPrefix(file, "vaults/main/")
				if slices.Contains(vault.but, name) || vault.files != nil && !slices.Contains(vault.files, name) {
					continue
				}
				content := vaulttest.ReadAll(mem, file)
				length, hashed, seeded := len(content), hashedBytes(file, content), make([]byte, len(content))
				_, _ = random.Read(seeded)
				size += length
				for i := range tally.Every(step, length*bits) {
					off, bit := i/bits, i%bits
					if bits == 1 {
						bit = off % 8
					}
					if thinned && hashed[off] && bit != (int(seeded[off])+tally.Offset(8))%8 {
						continue
					}
					flips <- flip{file, off, bit, vault.killed || (off/8+bit)%8 == 0}
					n++
				}
			}
			close(flips)
			workers.Wait()
			t.Logf("%d bytes, %d flips: %v", size, n, sums)
			total += n
		})
	}
	tally.Add(t, tally.Flips, total)
}
