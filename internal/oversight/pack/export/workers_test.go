package export

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/verify"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/util/pipeline"
)

var workerCounts = []int{1, 2, 16}

// varied adds enough to [rich] for several lists, parts and steps.
func varied(t *testing.T, random *rand.Rand) *fixture {
	f := rich(t)
	for n := range 6 {
		f.commit(func(tx *vault.Tx) {
			for _, key := range random.Perm(4000)[:[]int{3, 400}[n%2]] {
				value := fmt.Appendf(nil, "<value %d %d>%*s", n, key, random.IntN(600), "")
				tx.Put(fmt.Appendf(nil, "a/%d", key), vault.Bytes(value), vault.PutOptions{})
			}
		})
	}
	return f
}

func (f *fixture) writeWith(workers int, s pack.Selection, sink Sink) error {
	done := 0.0
	_, err := Write(pipeline.WithWorkers(ctx, workers), f.Vault, s, sink, Options{Now: f.Clock.Now(), Share: func(share float64) {
		if share < done || share > 1 {
			f.T.Errorf("the progress goes from %v to %v", done, share)
		}
		done = share
	}})
	if err == nil && done < 0.9 {
		f.T.Errorf("the progress ends at %v", done)
	}
	return err
}

// verdict returns all that a verification says, including how far it got.
func (f *fixture) verdict(workers int, dir fs.FS) (string, error) {
	v, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)
	var files int
	o := verify.Options{Now: f.Clock.Real(), Concurrent: true, Progress: func(n int, _ int64) { files = n }}
	r, err := verify.Package(pipeline.WithWorkers(ctx, workers), dir, v, o)
	if err != nil {
		return fmt.Sprint(files, err), err
	}
	return fmt.Sprint(files, string(r.Report.Text()), r.Says, r.FirstStamp, r.LastStamp, r.Expires, r.Proof.Subject()), nil
}

func TestWorkersWriteTheSamePackage(t *testing.T) {
	f := varied(t, rand.New(rand.NewPCG(1, 2)))
	selection, first := pack.Selection{}, memory{}
	f.Must(f.writeWith(1, selection, first))
	expected, err := f.verdict(1, fstest.MapFS(first))
	f.Must(err)

	var tarred, zipped bytes.Buffer
	tarSink, zipSink := NewTar(&tarred, t.TempDir()), NewZip(&zipped, t.TempDir())
	folder, err := CreateFolder(t.TempDir())
	f.Must(err)
	unpacked, err := CreateFolder(t.TempDir())
	f.Must(err)
	f.Must(errors.Join(f.writeWith(2, selection, tarSink), tarSink.Commit(), Unpack(pipeline.WithWorkers(ctx, 16), &tarred, unpacked, nil)))
	f.Must(errors.Join(f.writeWith(16, selection, zipSink), zipSink.Commit(), f.writeWith(16, selection, folder)))
	unzipped, err := zip.NewReader(bytes.NewReader(zipped.Bytes()), int64(zipped.Len()))
	f.Must(err)
	for i, dir := range []fs.FS{unpacked.FS(), unzipped, folder.FS()} { // the report has the hash of all files
		got, _ := f.verdict(workerCounts[i], dir)
		expect(t, fmt.Sprint("the verdict on package ", i), got, expected)
	}
}

// failingSink refuses the files whose names have a text.
type failingSink struct {
	memory
	text string
}

func (s failingSink) Create(name string, size int64) (io.WriteCloser, error) {
	if strings.Contains(name, s.text) {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrPermission)
	}
	return s.memory.Create(name, size)
}

func TestWorkersStopAtTheSameDamage(t *testing.T) {
	f := varied(t, rand.New(rand.NewPCG(3, 4)))
	f.Must(f.Vault.Publish())
	for name, content := range retentiontest.Files(t, f.Disk) {
		for _, value := range []string{"<value 3 ", "<value 5 "} {
			if at := bytes.LastIndex(content, []byte(value)); at >= 0 && strings.Contains(name, "blocks/") {
				file, err := f.Disk.Open(name, fsx.ReadWrite)
				f.Must(err)
				_, err = file.WriteAt([]byte("!"), int64(at))
				f.Must(errors.Join(err, file.Close()))
			}
		}
	}
	for refused, kind := range map[string]error{"nothing": base.ErrDamaged, "evidence/": fs.ErrPermission} {
		var first string
		for _, workers := range workerCounts {
			sink := failingSink{memory{}, refused}
			err := f.writeWith(workers, prefix("a/"), sink)
			got := fmt.Sprint(len(sink.memory), err)
			first = cmp.Or(first, got)
			if got != first || !errors.Is(err, kind) {
				t.Errorf("%d workers give %s, and one gives %s; expected %v", workers, got, first, kind)
			}
		}
	}
}

// spoil changes one file, of a random kind.
func (m memory) spoil(random *rand.Rand) {
	kinds := []string{"files/", "files/000002", "stored/", "proofs/lists/", "proofs/records/", "pages/0", "trail.csv", "trail.jsonl", "tables/"}
	kind := kinds[random.IntN(len(kinds))]
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(name string) bool { return !strings.HasPrefix(name, kind) })
	if len(names) == 0 {
		return
	}
	name := names[random.IntN(len(names))]
	content := m.text(name)
	switch at := random.IntN(len(content) + 1); random.IntN(5) {
	case 0:
		delete(m, name)
	case 1:
		m.set(name, content[:at/2])
	default:
		m.set(name, content[:at]+"\x01"+content[at:])
	}
}

func TestWorkersFindTheSameForgery(t *testing.T) {
	random := rand.New(rand.NewPCG(tally.Seed(5), 6))
	f, good := varied(t, random), memory{}
	f.Must(f.writeWith(2, pack.Selection{}, good))
	for i := range tally.RareCases(4, 8, 40, 300) {
		m := maps.Clone(good)
		for range 1 + i%3 {
			m.spoil(random)
		}
		if i%2 == 0 {
			f.reseal(m, nil)
		}
		expected, err := f.verdict(1, fstest.MapFS(m))
		refused(t, fmt.Sprint("case ", i), err, "")
		for _, workers := range workerCounts[1:] {
			got, _ := f.verdict(workers, fstest.MapFS(m))
			expect(t, fmt.Sprintf("case %d with %d workers", i, workers), got, expected)
		}
	}
}

func TestAnEarlySyncFailsTheCommit(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux syncs early")
	}
	folder, err := CreateFolder(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for range writeBackFiles {
		folder.early.add(filepath.Join(folder.staging, "missing"))
	}
	if err := folder.Commit(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the commit gives %v", err)
	}
}
