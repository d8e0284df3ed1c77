package transport

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/server"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// TestCutAtEveryOffset cuts the first connection of a sync at each of its bytes in turn, those of
// HTTP too. What goes over the line beyond an unbroken sync is the head of a request or two.
func TestCutAtEveryOffset(t *testing.T) {
	edge, before := newEdge(t, fsx.NewMem()), fsx.NewMem()
	centre := siteOn(t, before)
	must(delta.Sync(t.Context(), delta.SourceOf(edge.main()), centre.mirror()))
	noError(t, centre.Close())
	edge.write(2, 100)
	for _, way := range []string{"push", "pull"} {
		cutAt := func(offset int) (bytes int) {
			t.Run(fmt.Sprint(way, offset), func(t *testing.T) {
				l := &line{lasts: func() (n int) { n, offset = offset, math.MaxInt; return n }}
				centre := siteOn(t, before.Clone())
				from, to := ends(way, &site{edge.Store, t, edge.disk}, centre, l)
				must(Sync(t.Context(), from, to, Options{Patience: time.Minute}))
				same(t, edge, centre)
				bytes = int(l.bytes.Load())
			})
			return bytes
		}
		whole, worst, step := cutAt(math.MaxInt), 0, tally.Cases(499, 41, 1)
		for offset := tally.Offset(step); offset < whole && !t.Failed(); offset += step {
			worst = max(worst, cutAt(offset)-whole)
		}
		if t.Logf("%s: %d bytes, cut at every %d; a cut costs at most %d more", way, whole, step, worst); worst > 1500 || worst == 0 {
			t.Fail()
		}
	}
}

// TestWithinFivePercent counts every byte on a line that breaks all the time, in large values too.
func TestWithinFivePercent(t *testing.T) {
	tally.FromCI(t)
	const readings, small, large = 3000, 40, 3 << 20
	for _, way := range []string{"push", "pull"} {
		edge, centre := newEdge(t, fsx.NewMem()), siteOn(t, fsx.NewMem())
		known := &vault.Tx{} // a value that the mirror has is not missing
		known.Put([]byte("known"), vault.Bytes(make([]byte, 200<<10)), vault.PutOptions{})
		must(edge.main().Commit(t.Context(), known))
		must(delta.Sync(t.Context(), delta.SourceOf(edge.main()), centre.mirror()))
		had := edge.main().Status().LogBytes
		edge.write(readings, small)
		edge.write(1, large)
		must(edge.main().Commit(t.Context(), known))
		missing, random := edge.main().Status().LogBytes-had+readings*small+large, rand.New(rand.NewPCG(1, 2))
		l := &line{lasts: func() int { return random.IntN(100_000) }}
		from, to := ends(way, edge, centre, l)
		r := must(Sync(t.Context(), from, to, Options{Patience: time.Minute}))
		same(t, edge, centre)
		ratio := float64(l.bytes.Load()) / float64(missing)
		if t.Logf("%s: %d bytes were missing, %.4f times as many went over a line that broke %d times", way, missing, ratio, l.cuts.Load()); ratio > 1.05 || l.cuts.Load() < 80 {
			t.Fail()
		}
		if r.From != 4 || r.Size != edge.main().View().Size() || r.Records != r.Size-4 || r.Created {
			t.Errorf("%+v", r)
		}
	}
}

// TestWhoMay: an edge fills its own mirror with its own log, and can do nothing else; values go to who may audit.
func TestWhoMay(t *testing.T) {
	edge, stranger, centre := newEdge(t, fsx.NewMem()), newEdge(t, fsx.NewMem()), newEdge(t, fsx.NewMem())
	edges := must(server.ParseEdges(fmt.Sprintf("# one edge\nsensor-1 %s %s\n", edge.main().VKeys()[0], server.TokenCredential(edgeToken))))
	first := centre.serve(nil, server.Options{PublicLogs: true, Edges: func() []server.Edge { return edges }})
	as := func(token, vault string) *Remote { return &Remote{URL: first.URL, Token: token, Vault: vault} }
	for token, g := range map[string]server.Grant{"audit": {Roles: []string{"audit"}}, "read": {Roles: []string{"read"}}, "admin": {Roles: []string{"admin"}}, "prefix": {Roles: []string{"audit"}, Prefix: "a/"}} {
		g.Actor, g.Credential = "somebody", server.TokenCredential(token)
		must(g.Put(t.Context(), edge.main(), retention.Change{Actor: "a test"}))
	}
	for i, c := range []struct {
		from delta.Source
		to   delta.Target
		want error
	}{
		{delta.SourceOf(stranger.main()), as(edgeToken, "sensor-1"), base.ErrOtherKey},
		{delta.SourceOf(edge.main()), as("", "sensor-1"), base.ErrDenied},
		{delta.SourceOf(edge.main()), as(edgeToken, "sensor-2"), base.ErrDenied},
		{delta.SourceOf(edge.main()), as(rootToken, "main"), base.ErrVaultExists},
		{delta.SourceOf(edge.main()), as(rootToken, "../up"), base.ErrInvalid},
		{delta.SourceOf(edge.main()), as(edgeToken, "sensor-1"), nil},
		{delta.SourceOf(edge.main()), as("admin", "sensor-1"), base.ErrDenied},
		{delta.SourceOf(stranger.main()), as(rootToken, "sensor-1"), base.ErrConflict},
		{as(edgeToken, "sensor-1"), nil, base.ErrDenied},
		{as("read", "sensor-1"), nil, base.ErrDenied},
		{as("prefix", "sensor-1"), nil, base.ErrDenied},
		{as("audit", "main"), nil, base.ErrDenied},
		{as("audit", "sensor-1"), nil, nil},
	} {
		if c.to == nil {
			c.to = siteOn(t, fsx.NewMem()).mirror()
			if _, err := c.from.(*Remote).Disk(t.Context()).Stat("checkpoint"); !errors.Is(err, c.want) {
				t.Errorf("case %d, a file: %v, wanted %v", i, err, c.want)
			}
		}
		if _, err := Sync(t.Context(), c.from, c.to, Options{}); !errors.Is(err, c.want) {
			t.Errorf("case %d: %v, wanted %v", i, err, c.want)
		}
	}
	for _, name := range []string{"meta/keys/priv/log.skey", "meta/keys/priv/", "log%2F..%2Fmeta%2Fkeys%2Fpriv%2Flog.skey", "blocks/healed/%2E%2E/%2E%2E/", "meta/host/clean"} {
		if _, err := first.ask(t.Context(), request{path: "files/" + name, answer: io.Discard}); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestCentreCountsContradictions: its operator learns of them without the edge's help.
func TestCentreCountsContradictions(t *testing.T) {
	disk := fsx.NewMem()
	edge, centre := newEdge(t, disk), must(server.New(siteOn(t, fsx.NewMem()).Store, server.Options{Token: rootToken}))
	twin, h := siteOn(t, disk.Clone()), httptest.NewServer(centre)
	defer h.Close()
	to := &Remote{URL: h.URL, Vault: "main", Token: rootToken}
	edge.write(1, 10)
	must(Sync(t.Context(), delta.SourceOf(edge.main()), to, Options{}))
	for i, want := range []error{base.ErrLost, base.ErrFork} {
		_, err := Sync(t.Context(), delta.SourceOf(twin.main()), to, Options{})
		said := httptest.NewRecorder()
		centre.Metrics().ServeHTTP(said, httptest.NewRequest("GET", "/", nil))
		if counted := strings.Contains(said.Body.String(), fmt.Sprintln(`graven_mirror_contradictions_total{vault="main"}`, i+1)); !counted || !errors.Is(err, want) {
			t.Errorf("%v, wanted %v; counted: %v", err, want, counted)
		}
		twin.write(2, 10)
	}
	tenant := siteOn(t, fsx.NewMem()).serve(nil, server.Options{Gateway: "Shown"})
	if _, err := Sync(t.Context(), delta.SourceOf(edge.main()), tenant, Options{}); err != nil {
		t.Errorf("to a tenant: %v", err)
	}
}

// TestPullIsARead: of a vault whose reads are recorded no delta leaves without its record.
func TestPullIsARead(t *testing.T) {
	edge := newEdge(t, fsx.NewMem())
	policy, number := edge.main().Policy()
	policy.Reads = "strict"
	must(edge.main().SetPolicy(t.Context(), policy, number))
	must(Sync(t.Context(), edge.serve(nil, server.Options{}), siteOn(t, fsx.NewMem()).mirror(), Options{}))
	must(must(edge.Vault(t.Context(), "main.reads")).View().Get([]byte("range/")))
}

// TestSilence: a server that takes a connection and says nothing is given up.
func TestSilence(t *testing.T) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	silent := &Remote{URL: "http://" + l.Addr().String(), Vault: "main", Silence: 20 * time.Millisecond}
	if r, err := Sync(t.Context(), silent, siteOn(t, fsx.NewMem()).mirror(), Options{Patience: 100 * time.Millisecond}); !errors.Is(err, base.ErrInterrupted) || r.Breaks == 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// TestSmallStick carries a vault in a folder that has room for a part of its largest value.
func TestSmallStick(t *testing.T) {
	const room = 100_000
	edge, centre, stick := newEdge(t, fsx.NewMem()), siteOn(t, fsx.NewMem()), Folder{t.TempDir(), "main"}
	edge.write(1, 450_000)
	for trip := 1; trip <= 5; trip++ {
		edge.write(1, 10)
		if must(Sync(t.Context(), delta.SourceOf(edge.main()), stick, Options{})).Carried > room {
			noError(t, os.Truncate(stick.path(deltaSuffix), room))
		}
		if _, err := stick.Deliver(t.Context(), centre.mirror()); trip < 5 && !errors.Is(err, base.ErrInterrupted) || trip == 5 && err != nil {
			t.Fatalf("trip %d: %v", trip, err)
		}
	}
	same(t, edge, centre)
	if _, err := Sync(t.Context(), delta.SourceOf(newEdge(t, fsx.NewMem()).main()), stick, Options{}); !errors.Is(err, base.ErrConflict) {
		t.Errorf("at another edge: %v", err)
	}
}

// TestRepair heals log and blocks from a mirror's server, and leaves there what is sound here.
func TestRepair(t *testing.T) {
	edge, centre := newEdge(t, fsx.NewMem()), siteOn(t, fsx.NewMem())
	edge.write(20, 1000)
	must(edge.main().Snapshot(t.Context())) // which seals
	edge.write(20, 1000)
	hurt := slices.Collect(maps.Keys(edge.sums()))
	edge.write(1, 8<<20)
	must(delta.Sync(t.Context(), delta.SourceOf(edge.main()), centre.mirror()))
	noError(t, edge.Release("main"))
	dir, files := fsx.NewDir(edge.disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Append}}), 0
	for _, name := range hurt {
		if f, err := dir.Append("vaults/main/"+name, false); err == nil && path.Ext(name) != "" {
			must(f.WriteAt([]byte("rotten"), must(f.Size())/2))
			files++
		}
	}
	l := &line{lasts: func() int { return 80_000 }}
	r := must(repair.Run(t.Context(), edge.Store, "main", centre.serve(l, server.Options{}).Disk(t.Context()), repair.Options{}))
	if r.Failed() || r.Damaged() != files || files < 4 || l.bytes.Load() > 1<<20 || l.cuts.Load() == 0 {
		t.Errorf("%d files were hurt; %d bytes, %d cuts: %+v", files, l.bytes.Load(), l.cuts.Load(), r)
	}
	same(t, edge, centre)
}

// hasty is a disk on which 30 days pass in a minute: it syncs no file.
type hasty struct{ fsx.Disk }

type hastyFile struct{ fsx.File }

func (h hasty) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := h.Disk.Open(name, mode)
	return hastyFile{f}, err
}

func (hastyFile) Sync() error { return nil }

// BenchmarkCatchUp pushes the readings of 30 days to a centre: a million, or GRAVEN_READINGS. Beside it
// stand a copy of log and blocks with a sync of each file, and what graven check takes to replay them.
func BenchmarkCatchUp(b *testing.B) {
	n, _ := strconv.Atoi(cmp.Or(os.Getenv("GRAVEN_READINGS"), "1000000"))
	for _, together := range []int{1, 100} {
		b.Run(fmt.Sprint(together, "-a-commit"), func(b *testing.B) {
			dir := b.TempDir()
			edge, centre := newEdge(b, hasty{must(local.Host(dir)).Disk}), siteOn(b, must(local.Host(b.TempDir())).Disk)
			began := time.Now()
			for i := 0; i < n; {
				tx := &vault.Tx{Actor: "sensor"}
				for end := i + together; i < end; i++ {
					at := began.Add(30 * 24 * time.Hour / time.Duration(n) * time.Duration(i)).UnixMilli()
					tx.Put(fmt.Append(nil, "reading/", at), vault.Bytes(fmt.Appendf(nil, `{"at":%d,"celsius":%.2f}`, at, 20+rand.NormFloat64())), vault.PutOptions{})
				}
				must(edge.main().Commit(b.Context(), tx))
			}
			must(edge.main().Snapshot(b.Context())) // so that none is due, and it stands still
			noError(b, edge.Release("main"))
			l := &line{lasts: func() int { return math.MaxInt }}
			from, to := ends("push", edge, centre, l)
			syscall.Sync()
			b.ResetTimer()
			r := must(Sync(b.Context(), from, to, Options{}))
			b.StopTimer()
			same(b, edge, centre)
			names, copies := edge.sums(), b.TempDir()
			began = time.Now()
			for name := range names {
				if path.Ext(name) != "" {
					in, out := must(os.Open(path.Join(dir, "vaults/main", name))), must(os.Create(path.Join(copies, path.Base(name))))
					must(io.Copy(out, in))
					noError(b, errors.Join(out.Sync(), out.Close(), in.Close()))
				}
			}
			copying := time.Since(began)
			began = time.Now()
			must(check.Run(b.Context(), centre.Store, "main", check.Options{}))
			took := b.Elapsed().Seconds()
			for unit, value := range map[string]float64{
				"readings/s": float64(n) / took, "MB/s": float64(r.Bytes) / 1e6 / took, "x-missing": float64(l.bytes.Load()) / float64(r.Bytes),
				"x-copy": took / copying.Seconds(), "x-check": took / time.Since(began).Seconds(),
			} {
				b.ReportMetric(value, unit)
			}
		})
	}
}
