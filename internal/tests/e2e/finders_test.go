package e2e_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// story returns a closed store, and a backup of it.
func story(t *testing.T) (disk, copied *fsx.Mem) {
	disk, copied = fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, disk, vaulttest.Small)
	s.Group(vaulttest.Put("sealed", "SEALED"))
	tx := vaulttest.Put("line", "value")
	tx.Actor = "LINE"
	s.Group(tx)
	s.Group(s.Stage("chunked", strings.Repeat("x", 150)+"CHUNKED"+strings.Repeat("y", 150)))
	for i := range 140 { // past the first tile, so that startup does not read the line
		s.Group(vaulttest.Put("filler", strings.Repeat("f", 40+min(i, 8))))
	}
	s.Settle()
	s.Group(vaulttest.Put("open", "OPEN"))
	s.Settle()
	s.Backup(copied, backup.Options{})
	s.Close()
	return disk, copied
}

// flip changes a bit of what belongs to a key of the story, or changes it back. It returns the file.
func flip(t *testing.T, disk fsx.Disk, key string) string {
	t.Helper()
	for _, name := range slices.Concat(vaulttest.Walk(t, disk, "vaults/main/blocks"), vaulttest.Walk(t, disk, "vaults/main/log")) {
		if i := bytes.Index(vaulttest.ReadAll(disk, name), []byte(strings.ToUpper(key[1:]))); i > 0 {
			vaulttest.HurtAt(t, disk, name, int64(i-1))
			return name
		}
	}
	t.Fatalf("no file has %s", key)
	return ""
}

// known returns what a new process knows of the damage.
func known(t *testing.T, disk fsx.Disk) (findings []base.Finding, keys []string) {
	t.Helper()
	store, v := vaulttest.OpenMain(t, fsx.ReadOnly(disk), vaulttest.ReadingOptions())
	defer store.Close()
	st := v.Status()
	for _, a := range v.Affected(t.Context(), v.Damage().List()) {
		for _, k := range a.Keys {
			keys = append(keys, string(k.Key))
		}
	}
	slices.Sort(keys)
	return st.Scrub.Findings, slices.Compact(keys)
}

// finders meet the damage. Their errors are the subject of other tests.
var finders = map[string]func(t *testing.T, disk fsx.Disk, key string){
	"read": func(t *testing.T, disk fsx.Disk, key string) {
		store, v := vaulttest.OpenMain(t, disk, vaulttest.ReadingOptions())
		defer store.Close()
		e, _ := v.View().Get([]byte(key))
		_, _ = v.View().Record(e.Seq)
		if value, err := v.View().Value(e); err == nil {
			_, _ = value.WriteTo(io.Discard)
		}
	},
	"check": func(t *testing.T, disk fsx.Disk, _ string) { vaulttest.CheckAll(t, disk, true) },
	"scrub": func(t *testing.T, disk fsx.Disk, _ string) {
		store, v := vaulttest.OpenScrubbed(t, disk, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
		defer store.Close()
		vaulttest.ScrubOnce(t, v)
	},
	"backup": func(t *testing.T, disk fsx.Disk, _ string) {
		store, _ := vaulttest.OpenMain(t, disk, vaulttest.ReadingOptions())
		defer store.Close()
		_, _ = backup.Run(t.Context(), store, "main", fsx.NewMem(), backup.Options{})
	},
	"sync": func(t *testing.T, disk fsx.Disk, _ string) {
		mirror := fsx.NewMem()
		_, _ = vaulttest.SyncDisks(disk, mirror, delta.Options{})
		files, _ := mirror.ReadDir("vaults/main/meta/host")
		if slices.ContainsFunc(files, func(e fsx.Entry) bool { return strings.HasPrefix(e.Name, "damage") }) {
			t.Error("the mirror is called damaged")
		}
	},
}

func TestEveryFinderRecordsUntilTheRepair(t *testing.T) {
	t.Parallel()
	intact, copied := story(t)
	for by, find := range finders {
		for _, key := range []string{"open", "sealed", "chunked", "line"} {
			t.Run(by+"/"+key, func(t *testing.T) {
				disk := intact.Clone()
				file := flip(t, disk, key)
				find(t, disk, key)
				found, keys := known(t, disk)
				if !slices.Equal(keys, []string{key}) || !slices.ContainsFunc(found, func(f base.Finding) bool { return "vaults/main/"+f.File == file }) {
					t.Errorf("%s: the keys are %q, the findings %v", file, keys, found)
				}
				if r, err := vaulttest.Repair(disk, copied); err != nil || r.Failed() {
					t.Fatal(r, err)
				}
				if found, _ := known(t, disk); len(found) > 0 {
					t.Errorf("after the repair: %v", found)
				}
			})
		}
	}
}

func TestLostBlockNamesItsKeys(t *testing.T) {
	t.Parallel()
	intact, _ := story(t)
	for _, by := range []string{"read", "check"} {
		for _, key := range []string{"sealed", "chunked"} {
			disk := intact.Clone()
			vaulttest.Remove(t, disk, strings.TrimPrefix(flip(t, disk, key), "vaults/main/"))
			finders[by](t, disk, key)
			if found, keys := known(t, disk); !slices.Contains(keys, key) {
				t.Errorf("%s of %s: the keys are %q, the findings %v", by, key, keys, found)
			}
		}
	}
}

func TestOnlyAFullCheckClears(t *testing.T) {
	t.Parallel()
	disk, _ := story(t)
	flip(t, disk, "sealed")
	finders["read"](t, disk, "sealed")
	file := flip(t, disk, "sealed")
	store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
	defer store.Close()
	run := func(ctx context.Context, o check.Options, left int) {
		t.Helper()
		if _, err := check.Run(ctx, store, "main", o); !errors.Is(err, ctx.Err()) || len(v.Status().Damage) != left {
			t.Fatalf("%+v: %v; the damage is %v", o, err, v.Status().Damage)
		}
	}
	run(t.Context(), check.Options{Quick: true}, 1)
	ctx, cancel := context.WithCancel(t.Context())
	run(ctx, check.Options{Progress: func(int64, int64) { cancel() }}, 1)
	progress := "graven check 1\nbegan 2026-01-01T00:00:00Z\nblock sha256:" + file[len(file)-68:len(file)-4] + "\n"
	if err := v.Ledger().Dir.Replace(check.CheckFile, []byte(progress)); err != nil {
		t.Fatal(err)
	}
	run(t.Context(), check.Options{Resume: true}, 1)
	run(t.Context(), check.Options{}, 0)
}

// refusing is a receiver that fails, at the large value, with an error about its own files.
type refusing struct{}

func (r refusing) File(string, int64, bool) (io.Writer, error) { return r, nil }

func (refusing) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("CHUNKED")) {
		return 0, &fs.PathError{Op: "open", Path: "blocks/sealed/ab", Err: fs.ErrNotExist}
	}
	return len(p), nil
}

func TestReceiversFailureIsNotDamage(t *testing.T) {
	t.Parallel()
	disk, _ := story(t)
	store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
	defer store.Close()
	_, backupErr := backup.ToStream(t.Context(), store, "main", refusing{}, backup.Options{})
	syncErr := delta.Write(t.Context(), v, refusing{}, delta.Position{})
	if found := v.Status().Damage; backupErr == nil || syncErr == nil || len(found) > 0 {
		t.Errorf("backup: %v; sync: %v; damage: %v", backupErr, syncErr, found)
	}
}
