package backup_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// resign makes the manifest of a backup fit what is in its folder.
func resign(t *testing.T, d fsx.Disk, change func(*backup.Manifest)) {
	t.Helper()
	dir := fsx.NewDir(d, fsx.BackupRules())
	m, err := backup.ManifestIn(dir)
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range m.Files {
		name := f.Path()
		m.Files[i].Name, m.Files[i].Size = name, int64(len(vaulttest.ReadAll(d, name)))
		if m.Files[i].Hash, err = vaultdir.HashFirst(context.Background(), dir, name, m.Files[i].Size); err != nil {
			t.Fatal(err)
		}
	}
	change(m)
	if err := dir.Replace(backup.ManifestFile, vaulttest.Text(m)); err != nil {
		t.Fatal(err)
	}
}

// TestHostileBackups: a backup that was cut, edited or mixed with another, with a
// manifest that was made to fit, restores nothing.
func TestHostileBackups(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	sound := fsx.NewMem()
	s.Backup(sound, backup.Options{})
	s.Grow(2)
	newer := fsx.NewMem()
	s.Backup(newer, backup.Options{})
	other := fsx.NewMem()
	o := vaulttest.OtherVault(t)
	o.Backup(other, backup.Options{})
	sealed := vaulttest.FilesUnder(t, sound, "blocks/sealed")
	open := vaulttest.FilesUnder(t, sound, "blocks/open")
	theirs := vaulttest.FilesUnder(t, other, "blocks/sealed")
	for name, spoil := range map[string]func(d fsx.Disk){
		"a log of another vault": func(d fsx.Disk) {
			vaulttest.RewriteFile(t, d, vaultdir.LogName(0), vaulttest.ReadAll(other, vaultdir.LogName(0)))
			resign(t, d, func(*backup.Manifest) {})
		},
		"a block of another vault": func(d fsx.Disk) {
			vaulttest.RewriteFile(t, d, sealed[0], vaulttest.ReadAll(other, theirs[0]))
			resign(t, d, func(*backup.Manifest) {})
		},
		"a log cut at a commit": func(d fsx.Disk) {
			text := string(vaulttest.ReadAll(d, vaultdir.LogName(0)))
			i := strings.LastIndex(text[:len(text)/2], `"kind":"commit"`)
			vaulttest.RewriteFile(t, d, vaultdir.LogName(0), []byte(text[:i+strings.Index(text[i:], "\n")+1]))
			resign(t, d, func(*backup.Manifest) {})
		},
		"an open block cut": func(d fsx.Disk) {
			b := vaulttest.ReadAll(d, open[0])
			vaulttest.RewriteFile(t, d, open[0], b[:len(b)/2])
			resign(t, d, func(*backup.Manifest) {})
		},
		"an open block with a flipped bit": func(d fsx.Disk) {
			vaulttest.Hurt(t, d, open[0])
			resign(t, d, func(*backup.Manifest) {})
		},
		"a block not listed": func(d fsx.Disk) {
			resign(t, d, func(m *backup.Manifest) {
				for i, f := range m.Files {
					if f.Path() == sealed[0] {
						m.Files = append(m.Files[:i], m.Files[i+1:]...)
						return
					}
				}
			})
		},
		"the checkpoint of a newer one": func(d fsx.Disk) {
			resign(t, d, func(m *backup.Manifest) {
				n, err := backup.ManifestIn(fsx.NewDir(newer, nil))
				if err != nil {
					t.Fatal(err)
				}
				m.Note, *m.Head() = n.Note, *n.Head()
			})
		},
		"the checkpoint of another vault": func(d fsx.Disk) {
			resign(t, d, func(m *backup.Manifest) {
				n, err := backup.ManifestIn(fsx.NewDir(other, nil))
				if err != nil {
					t.Fatal(err)
				}
				m.Note, *m.Head() = n.Note, *n.Head()
			})
		},
		"another vault id":   func(d fsx.Disk) { resign(t, d, func(m *backup.Manifest) { *m.Vault() = record.VaultID{1} }) },
		"another vault name": func(d fsx.Disk) { resign(t, d, func(m *backup.Manifest) { *m.Name() = "else" }) },
		"a missing block": func(d fsx.Disk) {
			if err := d.Remove(sealed[0]); err != nil {
				t.Fatal(err)
			}
		},
		"a manifest cut short": func(d fsx.Disk) {
			b := vaulttest.ReadAll(d, backup.ManifestFile)
			vaulttest.RewriteFile(t, d, backup.ManifestFile, b[:len(b)*2/3])
		},
		"no end": func(d fsx.Disk) { vaulttest.RewriteFile(t, d, backup.ManifestFile, []byte(backup.Unfinished)) },
	} {
		d := sound.Clone()
		spoil(d)
		into, err := vaulttest.Restored(backup.In(d), false)
		if !errors.Is(err, base.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
		if entries, err := into.ReadDir(vaultdir.VaultsName); err == nil && len(entries) > 0 {
			t.Errorf("%s: the restore leaves %v", name, entries)
		}
		// The next backup to the same place makes it whole again, or says why not.
		damaged := name == "a manifest cut short"
		_, err = backup.Run(context.Background(), s.Store, "main", d, backup.Options{})
		if errors.Is(err, base.ErrConflict) {
			continue
		}
		if damaged && !errors.Is(err, base.ErrDamaged) {
			t.Errorf("%s: the next backup: %v", name, err)
		}
		if err == nil {
			_, err = vaulttest.Restored(backup.In(d), false)
		}
		if err != nil && !errors.Is(err, base.ErrDamaged) {
			t.Errorf("%s: the next backup: %v", name, err)
		}
	}
	for name, d := range map[string]*fsx.Mem{"another vault": other.Clone(), "ahead": newer.Clone()} {
		before := len(vaulttest.ReadAll(d, vaultdir.LogName(0)))
		v := s
		if name == "ahead" {
			v = &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(vaulttest.MustRestore(t, sound), 3)}
			v.Reopen()
		}
		if _, err := backup.Run(context.Background(), v.Store, "main", d, backup.Options{}); !errors.Is(err, base.ErrConflict) {
			t.Errorf("%s: %v", name, err)
		}
		if len(vaulttest.ReadAll(d, vaultdir.LogName(0))) != before {
			t.Errorf("%s was changed", name)
		}
	}
	s.Close()
	o.Close()
}

// bytesOf are the files of a disk with their bytes.
func bytesOf(t testing.TB, d fsx.Disk) map[string]string {
	t.Helper()
	got := map[string]string{}
	for _, name := range vaulttest.FilesUnder(t, d, ".") {
		got[name] = string(vaulttest.ReadAll(d, name))
	}
	return got
}

// TestBackupOverADamagedManifest: what the folder holds is not known then, and nothing
// of it is touched. One that says unfinished is gone on from.
func TestBackupOverADamagedManifest(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	older := fsx.NewMem()
	s.Backup(older, backup.Options{WithKeys: true})
	s.Grow(2)
	s.Backup(older, backup.Options{})
	text := vaulttest.ReadAll(older, backup.ManifestFile)
	for name, bad := range map[string]string{
		"empty": "", "cut": string(text[:len(text)/2]), "another text": "hello\n", "a byte more": string(text) + "\n",
		"another size": strings.Replace(string(text), "# length ", "# length 1", 1),
	} {
		d := older.Clone()
		vaulttest.RewriteFile(t, d, backup.ManifestFile, []byte(bad))
		before := bytesOf(t, d)
		r, err := backup.Run(context.Background(), s.Store, "main", d, backup.Options{})
		if !errors.Is(err, base.ErrDamaged) || r != nil || !strings.Contains(err.Error(), backup.ManifestFile) || !strings.Contains(err.Error(), "another directory") {
			t.Errorf("%s: %+v %v", name, r, err)
		}
		if !maps.Equal(bytesOf(t, d), before) {
			t.Errorf("%s: the folder was changed", name)
		}
	}
	d := fsx.NewMem()
	if err := fsx.NewDir(d, fsx.BackupRules()).Replace(backup.ManifestFile, []byte(backup.Unfinished)); err != nil {
		t.Fatal(err)
	}
	s.Backup(d, backup.Options{})
	s.Close()
}

// TestBackupLooksAtWhatIsThere: what is gone from a backup, or was changed there, is
// not taken as there by the next one, which can be restored. Signing keys that are not
// in the vault's backup any more are not listed, and what stands there is not touched.
func TestBackupLooksAtWhatIsThere(t *testing.T) {
	tally.FromCI(t)
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	sound := fsx.NewMem()
	s.Backup(sound, backup.Options{WithKeys: true})
	m, err := backup.ManifestIn(fsx.NewDir(sound, nil))
	if err != nil {
		t.Fatal(err)
	}
	for _, grown := range []bool{false, true} {
		if grown {
			s.Grow(2)
		}
		for _, f := range m.Files {
			for how, spoil := range map[string]func(fsx.Disk) error{
				"gone":    func(d fsx.Disk) error { return d.Remove(f.Path()) },
				"changed": func(d fsx.Disk) error { vaulttest.Hurt(t, d, f.Path()); return nil },
				"longer": func(d fsx.Disk) error {
					vaulttest.RewriteFile(t, d, f.Path(), append(vaulttest.ReadAll(d, f.Path()), 'x'))
					return nil
				},
			} {
				if how == "changed" && strings.HasPrefix(f.Path(), "blocks/sealed/") {
					continue // it is not read again
				}
				d := sound.Clone()
				if err := spoil(d); err != nil {
					t.Fatal(err)
				}
				r := s.Backup(d, backup.Options{})
				now, err := backup.ManifestIn(fsx.NewDir(d, nil))
				if err != nil {
					t.Fatal(err)
				}
				if _, err := vaulttest.Restored(backup.In(d), false); err != nil {
					t.Errorf("%s %s: %v", f.Path(), how, err)
				}
				_, listed := now.File(f.Path())
				if isKey := f.Path() == vaultdir.LogKey || f.Path() == vaultdir.CosignerKey; isKey {
					if exists, _ := fsx.NewDir(d, nil).Exists(f.Path()); listed || len(r.Notes) != 1 || !strings.Contains(r.Notes[0].Text, f.Path()) || exists == (how == "gone") {
						t.Errorf("%s %s: listed %v, there %v, notes %q", f.Path(), how, listed, exists, r.Notes)
					}
					continue
				}
				for _, f := range now.Files {
					if f.Grows {
						continue // at least as long
					}
					if got, _, err := vaultdir.HashFile(context.Background(), fsx.NewDir(d, nil), f.Path()); err != nil || got != f.Hash {
						t.Errorf("%s: %s %v", how, f.Path(), err)
					}
				}
			}
		}
	}
	s.Close()
}

// TestRestoreOfWhatNoBackupHolds: files that a manifest lists, with everything made to
// fit, and that no backup of the vault can have.
func TestRestoreOfWhatNoBackupHolds(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	sound := fsx.NewMem()
	s.Backup(sound, backup.Options{})
	s.Close()
	o := vaulttest.OtherVault(t)
	other := fsx.NewMem()
	o.Backup(other, backup.Options{})
	o.Close()
	open := vaulttest.FilesUnder(t, sound, "blocks/open")
	theirs := vaulttest.FilesUnder(t, other, "blocks/sealed")[0]
	add := func(t *testing.T, d fsx.Disk, name string, b []byte) {
		dir := fsx.NewDir(d, fsx.RestoreRules())
		if err := dir.PublishBytes(name, b); err != nil {
			t.Fatal(err)
		}
		resign(t, d, func(m *backup.Manifest) {
			m.List(append(m.Files, backup.BackedUp{Name: name, Hash: record.IDOf(b), Size: int64(len(b))}))
		})
	}
	for name, spoil := range map[string]func(t *testing.T, d fsx.Disk){
		"a sealed block of another vault": func(t *testing.T, d fsx.Disk) { add(t, d, theirs, vaulttest.ReadAll(other, theirs)) },
		"junk as a sealed block": func(t *testing.T, d fsx.Disk) {
			add(t, d, backup.SealedBlock(record.IDOf([]byte("junk"))), []byte("junk"))
		},
		"junk as an open block":      func(t *testing.T, d fsx.Disk) { add(t, d, "blocks/open/main-00000099.blk", []byte("junk")) },
		"an open block of new class": func(t *testing.T, d fsx.Disk) { add(t, d, "blocks/open/other-00000000.blk", []byte("junk")) },
		"a log file":                 func(t *testing.T, d fsx.Disk) { add(t, d, vaultdir.LogName(1<<40), []byte("junk")) },
		"junk behind an open block": func(t *testing.T, d fsx.Disk) {
			vaulttest.RewriteFile(t, d, open[0], append(vaulttest.ReadAll(d, open[0]), "junk"...))
			resign(t, d, func(*backup.Manifest) {})
		},
		"zeros behind an open block": func(t *testing.T, d fsx.Disk) {
			vaulttest.RewriteFile(t, d, open[0], append(vaulttest.ReadAll(d, open[0]), make([]byte, 100)...))
			resign(t, d, func(*backup.Manifest) {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := sound.Clone()
			spoil(t, d)
			into, err := vaulttest.Restored(backup.In(d), false)
			if !errors.Is(err, base.ErrDamaged) {
				t.Error(err)
			}
			if entries, err := into.ReadDir(vaultdir.VaultsName); err == nil && len(entries) > 0 {
				t.Errorf("the restore leaves %v", entries)
			}
		})
	}
}

// endless is a stream of one file that repeats a text for ever, and counts what is taken.
type endless struct {
	text string
	read int64
}

func (e *endless) Next() (string, io.Reader, error) { return backup.ManifestFile, e, nil }

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.text[(e.read+int64(i))%int64(len(e.text))]
	}
	e.read += int64(len(p))
	return len(p), nil
}

// TestEndlessManifests are refused when more came than can be meant.
func TestEndlessManifests(t *testing.T) {
	target := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	s.Backup(target, backup.Options{})
	s.Close()
	text := string(vaulttest.ReadAll(target, backup.ManifestFile))
	head, _, _ := strings.Cut(text, "# checkpoint\n")
	list := strings.Index(text, "# length")
	for _, c := range []struct {
		head, more string
		most       int64
	}{
		{"", "#", 2 * backup.MaxManifestLine},
		{backup.ManifestHead, "# unfinished\n# unfinished\n", 2 * backup.MaxManifestLine},
		{head + "# checkpoint\n", "#>\n", 4 * vaultdir.MaxCheckpoint},
		{head + "# checkpoint\n", "#>" + strings.Repeat("x", 1000) + "\n", 4 * vaultdir.MaxCheckpoint},
		{text[:list], "# length 1\n", 2 * backup.MaxManifestLine},
		{text[:list], text[list : list+300], 2 * backup.MaxManifestLine},
	} {
		src := &endless{text: c.more}
		_, err := backup.ReadManifest(io.MultiReader(strings.NewReader(c.head), src))
		if !errors.Is(err, base.ErrDamaged) || src.read > c.most {
			t.Errorf("%.30q for ever: %v after %d bytes", c.more, err, src.read)
		}
	}
}

// TestMemoryOfAManifest: the longest that is taken costs what is promised.
func TestMemoryOfAManifest(t *testing.T) {
	target := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	s.Backup(target, backup.Options{})
	s.Close()
	m, err := backup.ManifestIn(fsx.NewDir(target, nil))
	if err != nil {
		t.Fatal(err)
	}
	const files = 20_000
	list := make([]backup.BackedUp, files)
	for i := range list {
		id := record.IDOf(fmt.Append(nil, i))
		list[i] = backup.BackedUp{Name: backup.SealedBlock(id), Hash: id}
	}
	m.List(list)
	text := vaulttest.Text(m)
	m, list = nil, nil
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	if m, err = backup.ParseManifest(text); err != nil || len(m.Files) != files {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if each := (int64(after.HeapAlloc) - int64(before.HeapAlloc)) / files; each*backup.MaxBackupFiles > 256<<20 {
		t.Errorf("%d bytes a file, so %d files take %d MiB", each, backup.MaxBackupFiles, each*backup.MaxBackupFiles>>20)
	}
	runtime.KeepAlive(m)
	runtime.KeepAlive(text)
}

// TestRestoreTakesNoMoreThanIsListed: a file that goes on behind its length is refused there.
func TestRestoreTakesNoMoreThanIsListed(t *testing.T) {
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	defer s.Close()
	stream := &memStream{}
	if _, err := backup.ToStream(context.Background(), s.Store, "main", stream, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	for _, sized := range []bool{true, false} {
		for i, name := range stream.names {
			if i == 0 {
				continue
			}
			src := &swollen{memStream: memStream{names: stream.names, files: stream.files}, at: i, sized: sized}
			_, err := vaulttest.Restored(src, false)
			if backup.MadeAgain(name) == errors.Is(err, base.ErrDamaged) || !backup.MadeAgain(name) && err == nil {
				t.Errorf("%s with more behind it: %v", name, err)
			}
			if most := int64(stream.files[i].Len()) + 1; src.more.read > most || sized && src.more.read > 0 {
				t.Errorf("%s with more behind it: %d bytes were read of what was behind", name, src.more.read)
			}
		}
	}
}

// swollen is a stream of which one file goes on for ever.
type swollen struct {
	memStream
	at    int
	sized bool
	more  endless
}

func (m *swollen) Next() (string, io.Reader, error) {
	name, r, err := m.memStream.Next()
	if err != nil || m.next-1 != m.at {
		return name, r, err
	}
	m.more.text = "0"
	r = io.MultiReader(r, &m.more)
	if m.sized {
		return name, sizedReader{r}, nil
	}
	return name, r, nil
}

type sizedReader struct{ io.Reader }

func (sizedReader) Size() int64 { return 1 << 40 }

// TestBackupOfADamagedVault stops, says where, and leaves the earlier backup.
func TestBackupOfADamagedVault(t *testing.T) {
	mem, target := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	first := s.Backup(target, backup.Options{})
	s.Grow(2)
	s.Close()
	for _, name := range append(vaulttest.FilesUnder(t, mem, "vaults/main/blocks"), vaulttest.FilesUnder(t, mem, "vaults/main/log")...) {
		if strings.HasSuffix(name, "current") || strings.Contains(name, "healed") {
			continue
		}
		short := strings.TrimPrefix(name, "vaults/main/")
		m, err := backup.ManifestIn(fsx.NewDir(target, nil))
		if err != nil {
			t.Fatal(err)
		}
		d, to := mem.Clone(), target.Clone()
		vaulttest.Hurt(t, d, name)
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 3), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		_, err = backup.Run(context.Background(), store, "main", to, backup.Options{})
		if had, listed := m.File(short); listed && !had.Grows && strings.HasPrefix(short, "blocks/sealed/") {
			// It is not read again, unless the vault needs it to open.
			if err != nil && !strings.Contains(err.Error(), short) {
				t.Errorf("%s, which the backup has already: %v", short, err)
			}
		} else if !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), short) {
			t.Errorf("%s: %v", short, err)
		} else if r, err := backup.ManifestIn(fsx.NewDir(to, nil)); err != nil || r.Head().Size != first.Size {
			t.Errorf("%s: the earlier backup: %v", short, err)
		}
		if _, err := vaulttest.Restored(backup.In(to), false); err != nil {
			t.Errorf("%s: the earlier backup: %v", short, err)
		}
		_ = store.Close() // of a damaged vault
	}
}
