package timestamps

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

const vectors = "../../../testdata/format/timestamps"

// vectorStamps is how many time stamps the evidence of each value has.
var vectorStamps = map[int]int{0: 5, 2: 5, 20: 4, 33: 2, 34: 1}

func folder(t *testing.T, name string) fsx.Disk {
	disk, err := osfs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Close() })
	return disk
}

func writeVectors(t *testing.T) {
	f := newFixture(t)
	for i, hash := range []string{"", "", stamping.SHA512, ""} {
		if n := []int{3, 30, 0, 1}[i]; n > 0 {
			f.write(n)
		}
		f.Clock.Pass(200 * day)
		f.authority.Reissue(nil)
		f.renew(hash)
	}
	f.write(1)
	f.stamp()
	dir, packed := t.TempDir(), &bytes.Buffer{}
	_, err := backup.Run(ctx, f.Store, "main", folder(t, dir), backup.Options{})
	f.Must(err)
	archive := zip.NewWriter(packed)
	f.Must(archive.AddFS(os.DirFS(dir)))
	f.Must(archive.Close())
	f.Must(os.WriteFile(filepath.Join(vectors, "backup.zip"), packed.Bytes(), 0o644))
	f.Must(os.WriteFile(filepath.Join(vectors, "root.pem"), tsa.EncodeCertificates([]*x509.Certificate{f.authority.Root}), 0o644))
	for i := range vectorStamps {
		der, err := f.stamper().Evidence(ctx, f.values[i].seq, record.IDOf(f.values[i].bytes))
		f.Must(err)
		f.Must(os.WriteFile(filepath.Join(vectors, fmt.Sprintf("value-%d.ers", i)), der, 0o644))
	}
}

// TestVectors restores a stored vault, which must give the same evidence records for ever.
func TestVectors(t *testing.T) {
	if *vaulttest.Update {
		writeVectors(t)
	}
	f := &retentiontest.Fixture{T: t}
	read := func(name string) []byte {
		file, err := os.ReadFile(filepath.Join(vectors, name))
		f.Must(err)
		return file
	}
	store, err := store.OpenForRestore(ctx, base.Host{Disk: fsx.NewMem(), Now: retentiontest.NewClock().Now, Rand: rand.Reader}, base.Options{}, scrub.New)
	f.Must(err)
	defer store.Close()
	archive, err := zip.OpenReader(filepath.Join(vectors, "backup.zip"))
	f.Must(err)
	defer archive.Close()
	dir := t.TempDir()
	f.Must(os.CopyFS(dir, archive))
	_, err = backup.Restore(ctx, store, backup.In(folder(t, dir)), backup.RestoreOptions{})
	f.Must(err)
	v, err := store.Vault(ctx, "main")
	f.Must(err)
	roots, err := tsa.ParseCertificates(read("root.pem"))
	f.Must(err)
	for i, stamps := range vectorStamps {
		e, err := v.View().Get(fmt.Appendf(nil, "key/%d", i))
		f.Must(err)
		want := read(fmt.Sprintf("value-%d.ers", i))
		if got, err := New(v, Options{}).Evidence(ctx, e.Seq, e.Value); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the evidence of value %d is not that of the vector: %v", i, err)
		}
		proven, err := evidence.Parse(want)
		f.Must(err)
		if result, err := proven.Verify(strings.NewReader(fmt.Sprint("value ", i)), roots, time.Date(2032, 6, 1, 0, 0, 0, 0, time.UTC)); err != nil || result.Stamps != stamps {
			t.Errorf("value %d: %+v, %v; want %d stamps", i, result, err, stamps)
		}
	}
}
