package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server/reads"
	"graven/internal/testkit/tally"
)

// storeSession runs commands in this process, in a temporary working directory.
type storeSession struct {
	*testing.T
	stdin    io.Reader
	out, err string // of the last command
}

// newStoreSession makes the store s with the vaults main, finance, hr and finance.reads.
func newStoreSession(t *testing.T) *storeSession {
	t.Chdir(t.TempDir())
	t.Setenv("GRAVEN_STORE", "s")
	s := &storeSession{T: t}
	s.do(0, "init")
	s.do(0, "vault create finance")
	s.do(0, "vault create hr")
	for _, vault := range []string{"main", "finance", "hr"} {
		s.put(vault, "k", "value of "+vault)
	}
	s.recordRead("s")
	return s
}

func (s *storeSession) do(want int, line string) {
	s.Helper()
	var out, errOut bytes.Buffer
	in := s.stdin
	if s.stdin = nil; in == nil {
		in = strings.NewReader("")
	}
	got := run(s.Context(), strings.Fields(line), in, &out, &errOut)
	if s.out, s.err = out.String(), errOut.String(); got != want {
		s.Fatalf("graven %s: exit code %d, expected %d\n%.2000q\n%s", line, got, want, s.out, s.err)
	}
}

func (s *storeSession) put(vault, key, value string) {
	s.Helper()
	s.stdin = strings.NewReader(value)
	s.do(0, "put --vault "+vault+" "+key)
}

func (s *storeSession) matches(text, pattern string) {
	s.Helper()
	if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
		s.Fatalf("expected %q in:\n%s", pattern, text)
	}
}

func (s *storeSession) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *storeSession) hasVaults(store, names string) {
	s.Helper()
	s.do(0, "vault list --store "+store)
	if got := strings.Join(strings.Fields(s.out), " "); got != names {
		s.Fatalf("%s has the vaults %q, expected %q", store, got, names)
	}
}

// recordRead records a read of the vault finance, as a server does.
func (s *storeSession) recordRead(dir string) {
	s.Helper()
	ctx := s.Context()
	store, err := local.Open(ctx, dir, base.Options{})
	s.must(err)
	defer func() { s.must(store.Close()) }()
	find := func(name string) (*vault.Vault, error) { return store.Vault(ctx, name) }
	v, err := find("finance")
	s.must(err)
	ledger, err := reads.Open(ctx, v, time.Now, find, func(name string) (*vault.Vault, error) {
		return store.CreateVault(ctx, base.CreateOptions{Vault: name})
	})
	s.must(err)
	head := v.View().Head()
	_, err = ledger.Record(ctx, "alice", &reads.Event{How: "GET", Auth: "token", Key: []byte("k"), Size: head.Size, Root: head.Root})
	s.must(err)
	s.must(ledger.Anchor(ctx))
}

// damage changes one byte of a text in a block of a vault's folder.
func (s *storeSession) damage(folder, text string) {
	s.Helper()
	for _, name := range files(s.T, filepath.Join(folder, "blocks")) {
		name = filepath.Join(folder, "blocks", name)
		b := readFile(s.T, name)
		if at := bytes.Index(b, []byte(text)); at >= 0 {
			b[at] ^= 2
			s.must(os.Chmod(name, 0o644))
			s.must(os.WriteFile(name, b, 0o644))
			return
		}
	}
	s.Fatalf("%q is in no block of %s", text, folder)
}

func TestCheckAndRepairCoverEveryVault(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.do(0, "check")
	s.matches(s.out, `\Aok: .*\(vault main\)\nok: .*\(vault finance\)\nok: .*\(vault finance.reads\)\nok: .*\(vault hr\)\n\z`)
	s.do(0, "check --vault finance")
	s.matches(s.out, `\Aok: .*\(vault finance\)\nok: .*\(vault finance.reads\)\n\z`)
	s.do(0, "backup --ledger-only b")

	s.damage("s/vaults/finance.reads", `"GET"`)
	s.must(os.Truncate("s/vaults/hr/log/log-0000000000000000.jsonl", 10))
	for _, command := range []string{"check", "rebuild"} {
		s.do(1, command)
		s.matches(s.out, `^intact: .*\(vault main\)\nintact: .*\(vault finance\)\nDAMAGED: .*\(vault finance.reads\)\nDAMAGED: .*\(vault hr\)\n\z`)
		s.matches(s.err, `failed for 2 of 4 vaults: finance.reads, hr$`)
	}
	s.do(1, "check -o json")
	var report struct {
		Vault    string
		OK       bool
		Findings []struct{ Vault string }
		Vaults   []struct{ OK bool }
	}
	s.must(json.Unmarshal([]byte(s.out), &report))
	if report.Vault != "main" || report.OK || len(report.Vaults) != 4 || !report.Vaults[0].OK || report.Findings[0].Vault != "finance.reads" {
		t.Errorf("unexpected report %s", s.out)
	}
	s.do(0, "check --vault main")

	s.do(0, "repair --from b/other-vaults/hr")
	s.matches(s.err, `not examined: main, finance, finance.reads;`)
	s.do(0, "repair --from b")
	s.matches(s.out, `^ok: vault finance.reads, .* 1 were damaged$`)
	s.do(0, "check")
}

func TestBackupAndRestoreCoverEveryVault(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	for _, name := range []string{"lost+found", "System Volume Information", "$RECYCLE.BIN", ".Spotlight-V100"} {
		s.must(os.MkdirAll(filepath.Join("b", name), 0o755))
	}
	s.do(0, "backup --ledger-only b --vault hr") // as release 0.1.0 wrote it
	s.do(0, "backup b --recovery-key "+recoveryPub)
	s.matches(s.out, `\Aok: vault hr, .* after the backup of size`)
	s.do(0, "backup --ledger-only b --vault finance")
	s.matches(s.out, `^ok: vault finance.reads`)
	s.do(3, "list --store b") // a backup is not a store
	s.do(0, "key --vault main")
	s.do(1, "restore --ledger-only b --store r --vkey "+strings.Fields(s.out)[0])

	// The printed advice makes every vault writable, and reads can be recorded again.
	s.do(0, "restore b --store r --recovery-key "+recoveryKey)
	advice := regexp.MustCompile(`(?m)^  graven (adopt .*)$`).FindAllStringSubmatch(s.err, -1)
	s.do(6, "restore --ledger-only b --store r")
	s.must(os.RemoveAll("r/vaults/finance.reads")) // as if the restore had been interrupted
	s.do(0, "restore b --store r --recovery-key "+recoveryKey)
	s.do(0, "check --store r")
	for i, line := range advice {
		if s.do(0, line[1]); strings.Count(s.err, "  graven adopt") != len(advice)-1-i {
			t.Errorf("after %s: %s", line[1], s.err)
		}
	}
	s.recordRead("r")
	s.do(0, "check --store r")
	s.do(6, "restore --ledger-only b --store r")
	s.must(os.RemoveAll("r/vaults/finance"))
	s.do(0, "restore --ledger-only b --store r --vault finance")
	s.matches(s.err, `already has the read ledger finance.reads, which was kept`)
	s.do(2, "restore b --store r2 --vault nosuch")

	// One damaged vault stops no other, and its absence is noticed.
	s.damage("s/vaults/main", "value of main")
	s.do(1, "backup new")
	s.do(1, "restore --ledger-only new --store r3")
	s.matches(s.err, `failed for 1 of 4 vaults: main$`)
	s.hasVaults("r3", "finance finance.reads hr")
	s.must(os.RemoveAll("b/other-vaults/finance.reads"))
	s.do(1, "restore --ledger-only b --store r4")
	s.matches(s.err, `vault "finance.reads": .*missing from the backup`)
	s.hasVaults("r4", "finance hr main")
	s.must(os.Remove("b/vaults.txt"))
	s.do(1, "restore --ledger-only b --store r5")
	s.matches(s.err, `vaults.txt: the file is missing`)
	s.hasVaults("r5", "finance hr main")

	// The backup of another store is left alone.
	s.do(0, "init --store other")
	s.do(0, "backup --ledger-only theirs --store other")
	s.do(6, "backup theirs")
	if _, err := os.Stat("theirs/other-vaults"); err == nil {
		t.Error("the refused backup changed the folder")
	}
}

func TestStreamCoversEveryVault(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.do(0, "snapshot make --vault finance") // damage in a sealed block is found in mid-copy
	s.do(0, "backup --ledger-only - -o json")
	s.matches(s.err, `^\{.*"ok":true.*"vaults":\[`)
	whole := s.out
	restore := func(want int, stream, flags string) {
		t.Helper()
		s.stdin = strings.NewReader(stream)
		s.do(want, "restore --ledger-only - "+flags)
	}
	restore(0, whole, "--store r --vault finance")
	s.hasVaults("r", "finance finance.reads")
	restore(0, whole, "--store r")
	s.hasVaults("r", "finance finance.reads hr main")
	restore(1, whole+"more", "--store longer")
	restore(1, whole[:len(whole)*3/4], "--store shorter")

	s.damage("s/vaults/finance", "value of finance")
	s.damage("s/vaults/main", "value of main")
	s.do(1, "backup -")
	restore(1, s.out, "--store partial")
	s.matches(s.err, `failed for 2 of 4 vaults: main, finance$`)
	s.hasVaults("partial", "finance.reads hr")
}

// repeating repeats its bytes, and fails after 64 MiB.
type repeating struct {
	t    *testing.T
	unit []byte
	read int
}

func (r *repeating) Read(p []byte) (int, error) {
	if r.read > 64<<20 {
		r.t.Error("the stream was not refused")
		return 0, io.ErrClosedPipe
	}
	n := 0
	for n < len(p) {
		n += copy(p[n:], r.unit[(r.read+n)%len(r.unit):])
	}
	r.read += n
	return n, nil
}

func TestEndlessStreamIsRefused(t *testing.T) {
	tally.FromCI(t)
	t.Chdir(t.TempDir())
	s := &storeSession{T: t}
	z, err := zstd.NewWriter(nil, zstd.WithZeroFrames(true), zstd.WithEncoderConcurrency(1))
	s.must(err)
	defer z.Close()
	header := func(h *tar.Header) []byte {
		var b bytes.Buffer
		s.must(tar.NewWriter(&b).WriteHeader(h))
		return b.Bytes()
	}
	extended := header(&tar.Header{Name: strings.Repeat("x", 20_000), Format: tar.FormatPAX})
	extended = extended[:len(extended)-512] // without the file that it describes
	blanks := z.EncodeAll(bytes.Repeat([]byte{'\n'}, 1<<16), nil)
	for name, c := range map[string]struct{ first, unit []byte }{
		"zeros":            {nil, []byte{0}},
		"compressed zeros": {nil, z.EncodeAll(make([]byte, 1<<16), nil)},
		"empty frames":     {nil, z.EncodeAll(nil, nil)},
		"skippable frames": {nil, []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0}},
		"tar headers":      {nil, z.EncodeAll(extended, nil)},
		"manifest":         {z.EncodeAll(header(&tar.Header{Name: "backup.txt", Size: 1 << 50}), nil), blanks},
		"list":             {z.EncodeAll(header(&tar.Header{Name: "vaults.txt", Size: 1 << 50}), nil), z.EncodeAll(bytes.Repeat([]byte("abcdefghijklmnopqrstuvwxyz .\n"), 1<<12), nil)},
	} {
		t.Log(name)
		s.stdin = io.MultiReader(bytes.NewReader(c.first), &repeating{t: t, unit: c.unit})
		s.do(1, "restore --ledger-only - --store r")
	}
}
