package export

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"graven/internal/format/proof"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/verify"
)

func names(t *testing.T, dir string) string {
	t.Helper()
	found, err := fs.Glob(os.DirFS(dir), "*")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(found, " ")
}

func TestStreamToFolder(t *testing.T) {
	f := newFixture(t)
	f.put(strings.Repeat("long", 100), "value")
	var stream bytes.Buffer
	sink := NewTar(&stream, t.TempDir())
	defer sink.Abort()
	_, err := Write(ctx, f.Vault, pack.Selection{}, sink, Options{})
	f.Must(errors.Join(err, sink.Commit()))
	verifier, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)

	parent := t.TempDir()
	f.Must(os.Mkdir(filepath.Join(parent, "empty"), 0o755))
	for _, name := range []string{"empty", "new"} {
		dir := filepath.Join(parent, name)
		for _, cut := range []int{0, 700, stream.Len() / 2 &^ 511, stream.Len() - 2048} {
			folder, err := CreateFolder(dir)
			f.Must(err)
			if err := Unpack(context.Background(), bytes.NewReader(stream.Bytes()[:cut]), folder, nil); !errors.Is(err, ErrStream) {
				t.Errorf("a stream that ends after %d bytes gives %v", cut, err)
			}
			f.Must(folder.Abort())
			expect(t, "what is left", names(t, parent)+names(t, dir), "empty")
		}
		folder, err := CreateFolder(dir)
		f.Must(err)
		f.Must(errors.Join(Unpack(context.Background(), bytes.NewReader(stream.Bytes()), folder, nil), folder.Commit(), folder.Abort()))
		_, err = verify.Package(ctx, os.DirFS(dir), verifier, verify.Options{})
		f.Must(err)
		for _, taken := range []string{dir, filepath.Join(dir, pack.ReportFile)} {
			if _, err := CreateFolder(taken); !errors.Is(err, fs.ErrExist) {
				t.Errorf("%s gives %v", taken, err)
			}
		}
	}
}

func TestUnpackRefusesWhatNoPackageHas(t *testing.T) {
	for _, h := range []tar.Header{
		{Name: "../report.txt"},
		{Name: "/report.txt"},
		{Name: "files/000001/../../../x.txt"},
		{Name: `files/000001/1-0\..\x.txt`},
		{Name: "files/000001/1-0.html"},
		{Name: "files/000001/1-0.txt", Typeflag: tar.TypeSymlink, Linkname: "elsewhere"},
		{Name: "index.html", Typeflag: tar.TypeLink, Linkname: "checkpoint"},
		{Name: "checkpoint"}, // a second time
	} {
		var stream bytes.Buffer
		w := tar.NewWriter(&stream)
		if err := errors.Join(w.WriteHeader(&tar.Header{Name: "checkpoint"}), w.WriteHeader(&h), w.WriteHeader(&tar.Header{Name: pack.ReportFile}), w.Close()); err != nil {
			t.Fatal(err)
		}
		parent := t.TempDir()
		folder, err := CreateFolder(filepath.Join(parent, "out"))
		if err != nil {
			t.Fatal(err)
		}
		if err := Unpack(context.Background(), &stream, folder, nil); !errors.Is(err, ErrStream) && !errors.Is(err, fs.ErrExist) {
			t.Errorf("%q gives %v", h.Name, err)
		}
		if err := folder.Abort(); err != nil || names(t, parent) != "" {
			t.Errorf("%q leaves %q: %v", h.Name, names(t, parent), err)
		}
	}
}

func TestSpoolIsEncryptedAndNameless(t *testing.T) {
	var stream bytes.Buffer
	temp := t.TempDir()
	sink := NewTar(&stream, temp)
	defer sink.Abort()
	w, _ := sink.Create(pack.ReportFile, UnknownSize)
	piece := []byte(strings.Repeat("secret ", spoolMemory/10))
	for range 5 {
		if _, err := w.Write(piece); err != nil {
			t.Fatal(err)
		}
	}
	onDisk := make([]byte, 1<<10)
	if _, err := w.(*spool).file.ReadAt(onDisk, 0); err != nil || bytes.Contains(onDisk, []byte("secret")) || names(t, temp) != "" {
		t.Errorf("the spool is %.20q in %q: %v", onDisk, names(t, temp), err)
	}
	m := memory{}
	if err := errors.Join(w.Close(), sink.Commit(), Unpack(context.Background(), &stream, m, nil)); err != nil {
		t.Fatal(err)
	}
	if got, _ := fs.ReadFile(fstest.MapFS(m), pack.ReportFile); !bytes.Equal(got, bytes.Repeat(piece, 5)) {
		t.Error("the file changed in the spool")
	}
}
