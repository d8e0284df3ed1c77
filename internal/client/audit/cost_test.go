package audit_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
	"testing"

	"graven/internal/client/audit"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
	"graven/internal/testkit/tally"
)

// metered counts what goes over a connection, both ways.
type metered struct {
	net.Conn
	bytes *atomic.Int64
}

func (m metered) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	m.bytes.Add(int64(n))
	return n, err
}

func (m metered) Write(p []byte) (int, error) {
	m.bytes.Add(int64(len(p)))
	return m.Conn.Write(p)
}

// TestProbeCost: a vault has grown, and its published checkpoint has three lines of ML-DSA.
func TestProbeCost(t *testing.T) {
	t.Parallel()
	l := newLedger(t)
	o := newSite(t, l).options(t, l.vkey, audit.Probe)
	var bytes atomic.Int64
	o.Transport = &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return metered{c, &bytes}, err
	}}
	for i := range 150 {
		if l.put("a"); i == 41 {
			passes(t, o)
		}
	}
	head := must(l.vault.OpenCheckpoint(l.vault.View().Checkpoint()))
	do(l.vault.Publish())
	_ = l.vault.Endorse(head, []proof.NoteSignature{ // the length of what is published tells whether it worked
		must(newCosigner("w1", proof.TypeMLDSA44).Sign(head, 1)), must(newCosigner("w2", proof.TypeMLDSA44).Sign(head, 1)),
	})
	published, _, _ := prove.Resource(l.vault.View(), "checkpoint")
	bytes.Store(0)
	r := passes(t, o)
	growth := bytes.Swap(0)
	o.Samples, o.Values = 20, audit.NoValues
	passes(t, o)
	t.Logf("growth to %d records: %d bytes; a sample: %d; the published checkpoint has %d", r.Size, growth, (bytes.Load()-growth)/20, len(published))
	const longest = 54 * 45 // the hashes of a proof in a log of 2^53 records, the most that there can be
	if growth+longest > 4000 || r.Size != head.Size || len(published) < 9000 {
		t.Error("wanted at most 4,000 bytes at any size")
	}
}

// live is the heap that is in use, in KiB. Tests that ask do not run beside others.
func live() int64 {
	var m runtime.MemStats
	for range 100 { // twice at least, for what pools and cleanups held
		before := m.TotalAlloc
		runtime.GC()
		// What workers allocate during a collection outlasts it, in use or not.
		if runtime.ReadMemStats(&m); before > 0 && m.TotalAlloc-before < 1<<20 {
			break
		}
	}
	return int64(m.HeapAlloc >> 10)
}

// scale chooses a size by how long the tests may take.
func scale(short, usual, deep int) int {
	switch {
	case os.Getenv("GRAVEN_DEEP") != "":
		return deep
	case testing.Short():
		return short
	}
	return usual
}

// TestThousandVaults replays them all, and goes on from their pages when some have grown.
func TestThousandVaults(t *testing.T) {
	tally.FromCI(t)
	n, d := scale(50, 1000, 5000), den{vaults: map[string]*forger{}}
	for _, name := range numbered("v", n) {
		d.vaults[name] = newForger(name)
	}
	s := newSite(t, nil)
	var rounds, records, routines int
	var base, peak int64
	a := must(audit.Open(audit.Options{Dir: t.TempDir(), URLs: []string{s.url}, TrustFirstKey: true, Samples: 1, Workers: 8, Memory: 2 << 20, Report: func(r audit.Report) {
		if rounds, records = rounds+1, records+int(r.Records); rounds%(n/5) == 0 {
			peak, routines = max(peak, live()-base), max(routines, runtime.NumGoroutine())
		}
	}}))
	defer a.Close()
	base = live()
	for _, grown := range []int{n, n / 10} {
		base -= live()
		for _, name := range numbered("v", grown) {
			d.vaults[name].group(cheat{}, numbered("key", 100)...)
		}
		base += live() // that is the server's
		s.show(d.handler())
		do(a.Once(t.Context()))
	}
	t.Logf("%d vaults of 100 keys: at most %d KiB of heap, %d goroutines", n, peak, routines)
	if rounds != 2*n || records != 4*n+n/5 || peak > 5<<10+int64(n) || routines > 200 {
		t.Errorf("%d rounds over %d records; wanted at most 5 MiB, and 1 KiB a vault", rounds, records)
	}
}

// TestHugeVault: the state is many times the memory.
func TestHugeVault(t *testing.T) {
	tally.FromCI(t)
	groups, f := scale(60, 200, 2000), newForger("main")
	for g := range groups {
		f.group(cheat{}, numbered(fmt.Sprint(g*7919%1000, "/", g, "/"), 500)...)
	}
	var asked, peak atomic.Int64
	s := newSite(t, editing(f.handler(), "/records/", func([]byte) {
		if asked.Add(1)%int64(groups/10) == 0 {
			peak.Store(max(peak.Load(), live()))
		}
	}))
	o := s.options(t, f.signer.VKey(), audit.Replay)
	o.Memory, o.Workers = 2<<20, 1
	base := live()
	passes(t, o)
	t.Logf("%d keys: at most %d KiB of heap", groups*500, peak.Load()-base)
	if peak.Load()-base > 4<<10 {
		t.Error("wanted at most 4 MiB")
	}
}
