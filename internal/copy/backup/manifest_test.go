package backup_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestManifestVectors holds testdata/format/backup against the program: the manifest of
// a small vault's backup, and those of the versions before and after it.
func TestManifestVectors(t *testing.T) {
	target := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	s.Backup(target, backup.Options{WithKeys: true})
	s.Close()
	text := withRescueOfVector(t, vaulttest.ReadAll(target, backup.ManifestFile))
	version := func(v string) string {
		return "# graven-backup " + v + "\n" + strings.TrimPrefix(text, backup.ManifestHead)
	}
	for _, v := range []struct {
		name, text string
		is         error
	}{
		{"backup.txt", text, nil},
		{"unfinished.txt", backup.Unfinished, base.ErrDamaged},
		{"version-1.txt", version("1"), base.ErrInvalid},
		{"version-3.txt", rehashed(version("3")), base.ErrUnsupported},
	} {
		name := filepath.Join("..", "..", "..", "testdata", "format", "backup", v.name)
		if *vaulttest.Update {
			if err := os.WriteFile(name, []byte(v.text), 0o666); err != nil {
				t.Fatal(err)
			}
		}
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if string(b) != v.text {
			t.Errorf("%s is\n%s\nwanted\n%s", name, b, v.text)
		}
		m, err := backup.ParseManifest(b)
		if !errors.Is(err, v.is) {
			t.Errorf("%s: %v, wanted %v", name, err, v.is)
		}
		if err == nil && string(vaulttest.Text(m)) != v.text {
			t.Errorf("%s is written again as\n%s", name, vaulttest.Text(m))
		}
	}
}

// TestManifestWithoutItsEnd cuts a manifest behind each line, and puts an empty one there:
// without its last line nothing says that it is whole.
func TestManifestWithoutItsEnd(t *testing.T) {
	target := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, fsx.NewMem())
	s.Backup(target, backup.Options{})
	s.Close()
	text := ""
	for line := range strings.Lines(string(vaulttest.ReadAll(target, backup.ManifestFile))) {
		for _, end := range []string{"", "\n", "\n" + line} {
			if _, err := backup.ParseManifest([]byte(text + end)); !errors.Is(err, base.ErrDamaged) {
				t.Errorf("%d bytes and %q: %v", len(text), end, err)
			}
		}
		text += line
	}
	if _, err := backup.ParseManifest([]byte(text)); err != nil {
		t.Error(err)
	}
}

// TestSnapshotVectors holds testdata/format/snapshot against the program: what a small
// vault's snapshot writes, and a manifest of the version after it. The golden files of
// state pages are those of internal/storage/statestore.
func TestSnapshotVectors(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Wide("w", 5), s.Stage("big", strings.Repeat("0123456789", 15)))
	s.Group(vaulttest.Put("k", "one"))
	s.Group(vaulttest.Put("k", "two"))
	s.Snap()
	s.Close()
	const folder = "vaults/main/snapshots/"
	manifest := string(vaulttest.ReadAll(mem, folder+"snapshot-00000001/"+vaultdir.ManifestName))
	next := strings.Replace(manifest, "snapshot: 1\n", "snapshot: 2\n", 1)
	for name, text := range map[string]string{
		vaultdir.ManifestName:   manifest,
		vaultdir.PinnedBlocks:   string(vaulttest.ReadAll(mem, folder+"snapshot-00000001/"+vaultdir.PinnedBlocks)),
		vaultdir.PinnedSegments: string(vaulttest.ReadAll(mem, folder+"snapshot-00000001/"+vaultdir.PinnedSegments)),
		"kept":                  string(vaulttest.ReadAll(mem, folder+"kept")),
		"next-version.yaml":     next,
	} {
		name = filepath.Join("..", "..", "..", "testdata", "format", "snapshot", name)
		if *vaulttest.Update {
			if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
				t.Fatal(err)
			}
		}
		if b, err := os.ReadFile(name); err != nil || len(b) == 0 || string(b) != text {
			t.Errorf("%s is\n%s\nthe program writes\n%s\n%v", name, b, text, err)
		}
	}
	if m, err := vaultdir.ParseSnapshotManifest([]byte(manifest)); err != nil || string(m.Text()) != manifest {
		t.Errorf("%v; it is written again as\n%s", err, m.Text())
	}
	if _, err := vaultdir.ParseSnapshotManifest([]byte(next)); !errors.Is(err, base.ErrUnsupported) || errors.Is(err, base.ErrDamaged) {
		t.Errorf("a manifest of the next version: %v, wanted that it is unknown", err)
	}
}

// withRescueOfVector returns a manifest with the README.txt and rescue.sh that the frozen vector lists. Their texts are
// no part of the format, and change between releases.
func withRescueOfVector(t *testing.T, text []byte) string {
	frozen, err := os.ReadFile(filepath.Join("..", "..", "..", "testdata", "format", "backup", "backup.txt"))
	vector, vectorErr := backup.ParseManifest(frozen)
	m, parseErr := backup.ParseManifest(text)
	if err := errors.Join(err, vectorErr, parseErr); err != nil {
		t.Fatal(err)
	}
	if again := vaulttest.Text(m); string(again) != string(text) {
		t.Fatalf("the manifest\n%s\nis written again as\n%s", text, again)
	}
	for i, f := range m.Files {
		if f.Name == "README.txt" || f.Name == "rescue.sh" {
			m.Files[i], _ = vector.File(f.Name)
		}
	}
	return string(vaulttest.Text(m))
}
