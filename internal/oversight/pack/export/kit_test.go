package export

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/csv"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/oversight/timestamps"
	"graven/internal/sql"
	"graven/internal/testkit/retentiontest"
)

var ctx = context.Background()

// memory is a package in memory, and a sink.
type memory fstest.MapFS

type memoryFile struct {
	bytes.Buffer
	done func([]byte) error
}

func (f *memoryFile) Close() error { return f.done(f.Bytes()) }

func (m memory) Create(name string, size int64) (io.WriteCloser, error) {
	return &memoryFile{done: func(content []byte) error {
		if m[name] != nil || !layout.IsName(name) || size != UnknownSize && size != int64(len(content)) {
			return fmt.Errorf("the file %q, of %d bytes and announced with %d, is not allowed", name, len(content), size)
		}
		m.set(name, string(content))
		return nil
	}}, nil
}

func (m memory) set(name, content string) { m[name] = &fstest.MapFile{Data: []byte(content)} }

func (m memory) text(name string) string {
	if m[name] == nil {
		return "<no file " + name + ">"
	}
	return string(m[name].Data)
}

// trail returns the entries of trail.csv by the names of their columns.
func (m memory) trail() (entries []map[string]string) {
	rows, err := csv.NewReader(strings.NewReader(m.text(layout.TrailCSV))).ReadAll()
	if err != nil {
		panic(err)
	}
	for _, row := range rows[1:] {
		e := map[string]string{}
		for i, name := range rows[0] {
			e[name] = strings.TrimPrefix(row[i], "'")
		}
		entries = append(entries, e)
	}
	return entries
}

// outline has a line for each entry with these columns. "content" is that of the entry's file.
func (m memory) outline(columns ...string) string {
	var out strings.Builder
	for _, e := range m.trail() {
		if e["file"] != "" {
			e["content"] = m.text(e["file"])
		}
		var cells []string
		for _, name := range columns {
			if e[name] != "" {
				cells = append(cells, e[name])
			}
		}
		fmt.Fprintln(&out, strings.Join(cells, " "))
	}
	return out.String()
}

type fixture struct {
	*retentiontest.Fixture
	authority *tsatest.Authority
	page      *pageCheck
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{Fixture: retentiontest.New(t, base.Options{}), page: newPageCheck(t)}
	f.authority = tsatest.New(f.Clock.Real)
	return f
}

func (f *fixture) commit(build func(tx *vault.Tx)) uint64 {
	f.T.Helper()
	tx := &vault.Tx{}
	build(tx)
	r, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	return r.Seq
}

func (f *fixture) put(key, value string) uint64 { return f.Put(key, []byte(value), "", "") }

func (f *fixture) delete(key string) uint64 {
	return f.commit(func(tx *vault.Tx) { tx.Delete([]byte(key), vault.DeleteOptions{}) })
}

func (f *fixture) append(class, value string) uint64 {
	return f.commit(func(tx *vault.Tx) {
		tx.Class = class
		tx.Append(vault.Bytes([]byte(value)), "")
	})
}

// putMany puts n keys with a prefix, and as many without it between them, in one wide transaction.
func (f *fixture) putMany(prefix string, n int) uint64 {
	return f.commit(func(tx *vault.Tx) {
		for i := range n {
			tx.Put(fmt.Appendf(nil, "%s%04d", prefix, i), vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
			tx.Put(fmt.Appendf(nil, "zz-secret/%04d", i), vault.Bytes(nil), vault.PutOptions{})
		}
	})
}

func (f *fixture) sql(script string) {
	f.T.Helper()
	db, err := sql.Open(sql.Vault{Vault: f.Vault}, sql.Options{Rand: rand.Reader, Now: f.Clock.Now})
	f.Must(err)
	s, err := db.Session("clerk")
	f.Must(err)
	defer s.Close()
	list, err := sql.Parse(script)
	f.Must(err)
	for _, statement := range list {
		p, err := s.Prepare(statement, nil)
		f.Must(err)
		_, err = p.Run(ctx, nil, func([]any) error { return nil })
		f.Must(err)
		f.Must(s.End(ctx))
	}
}

func (f *fixture) hold(matter string, kind retention.ScopeKind, value string) {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, matter, retention.Scope{Kind: kind, Value: value}, retentiontest.By)
	f.Must(err)
}

func (f *fixture) shred(subject string) uint64 {
	f.T.Helper()
	r, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: subject, Partial: true, Change: retentiontest.By})
	f.Must(err)
	return r.Shredded[0].Seq
}

// expire closes a class whose period is a day, and disposes of its blocks.
func (f *fixture) expire(class string) uint64 {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: class, Keep: retention.Period{Seconds: 86400}, Mode: retention.Governance, Closed: true}, retentiontest.By)
	f.Must(err)
	f.Clock.Pass(48 * time.Hour)
	r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Class: class, Change: retentiontest.By})
	f.Must(err)
	if len(r.Disposed) == 0 {
		f.T.Fatalf("nothing was disposed of: %+v", r)
	}
	return r.Disposed[0].Seq
}

// RoundTrip asks the authority without a network.
func (f *fixture) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f.authority.ServeHTTP(w, r)
	return w.Result(), nil
}

func (f *fixture) stamp() *timestamps.Stamper {
	f.T.Helper()
	s := timestamps.New(f.Vault, timestamps.Options{Client: &http.Client{Transport: f}, Now: f.Clock.Now})
	_, err := s.Set(ctx, stamping.Settings{Authorities: []stamping.Authority{{URL: "http://tsa.test", Roots: [][]byte{f.authority.Root.Raw}}}}, retentiontest.By)
	f.Must(err)
	_, err = s.Stamp(ctx)
	f.Must(err)
	return s
}

func (f *fixture) verify(m memory, o verify.Options) (*verify.Result, error) {
	v, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)
	o.Now = f.Clock.Real()
	result, err := verify.Package(ctx, fstest.MapFS(m), v, o)
	f.page.add(m, f.Vault.VKeys()[0], o, err)
	return result, err
}

// export writes a package, and requires that it verifies.
func (f *fixture) export(s pack.Selection, at uint64) (memory, *pack.Report) {
	f.T.Helper()
	m := memory{}
	report, err := Write(ctx, f.Vault, s, m, Options{At: record.Moment{At: at}})
	f.Must(err)
	result, err := f.verify(m, verify.Options{})
	f.Must(err)
	if !bytes.Equal(result.Report.Text(), report.Text()) || !result.Signed {
		f.T.Fatalf("the verifier found\n%s\nbut the writer reported\n%s", result.Report.Text(), report.Text())
	}
	return m, report
}

// reseal does what the owner of the log's key can do after changing a package: it makes the pages, the checksums and
// the signature fit again. Only the proofs are left to expose the change. edit may be nil.
func (f *fixture) reseal(m memory, edit func(*pack.Report)) {
	f.T.Helper()
	sign, err := f.Vault.View().ReportSigner()
	f.Must(err)
	f.resealWith(sign, m, edit)
}

func (f *fixture) resealWith(sign func([]byte) ([]byte, error), m memory, edit func(*pack.Report)) {
	f.T.Helper()
	note, err := proof.ParseNote(m[pack.ReportFile].Data)
	f.Must(err)
	report, err := pack.ParseReport(note.Text)
	f.Must(err)
	if edit != nil {
		before := record.AppendString(nil, string(report.Summary()))
		edit(report)
		m.set(layout.PageIndex, strings.Replace(m.text(layout.PageIndex), string(before), string(record.AppendString(nil, string(report.Summary()))), 1))
	}
	var sums bytes.Buffer
	for line := range strings.Lines(m.text(layout.Sums)) {
		if name := line[66 : len(line)-1]; m[name] != nil && name != pack.ReportFile {
			f.Must(writeSum(&sums, name, record.IDOf(m[name].Data)))
		}
	}
	report.Sums = record.IDOf(sums.Bytes())
	signed, err := sign(report.Text())
	f.Must(err)
	f.Must(writeSum(&sums, pack.ReportFile, record.IDOf(signed)))
	m.set(pack.ReportFile, string(signed))
	m.set(layout.Sums, sums.String())
}

func prefix(p string) pack.Selection { return pack.Selection{Prefix: []byte(p)} }

func expect(t testing.TB, what, got, expected string) {
	t.Helper()
	if expected = strings.TrimPrefix(expected, "\n"); got != expected {
		t.Errorf("%s is\n%s\nexpected\n%s", what, got, expected)
	}
}
