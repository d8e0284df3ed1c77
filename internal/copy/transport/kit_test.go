package transport

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/storage/fsx"
)

const rootToken, edgeToken = "the-token-of-the-server", "the-token-of-an-edge"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// site is a store, which stays open until the test ends.
type site struct {
	*store.Store
	t    testing.TB
	disk fsx.Disk
}

func siteOn(t testing.TB, disk fsx.Disk) *site {
	s := must(store.OpenForSync(t.Context(), base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader}, base.Options{}, scrub.New))
	t.Cleanup(func() { _ = s.Close() })
	return &site{s, t, disk}
}

// newEdge is a site with the vault "main".
func newEdge(t testing.TB, disk fsx.Disk) *site {
	s := siteOn(t, disk)
	must(s.CreateVault(t.Context(), base.CreateOptions{}))
	return s
}

func (s *site) main() *vault.Vault    { return must(s.Vault(s.t.Context(), "main")) }
func (s *site) mirror() *delta.Mirror { return delta.NewMirror(s.Store, "main", delta.Options{}) }

// write commits values of so many random bytes, each in a group of its own.
func (s *site) write(n, size int) {
	for i := range n {
		tx := &vault.Tx{Actor: "sensor"}
		tx.Put(fmt.Append(nil, "reading/", i), must(s.main().Stage(s.t.Context(), io.LimitReader(rand.Reader, int64(size)))), vault.PutOptions{})
		must(s.main().Commit(s.t.Context(), tx))
	}
}

// serve offers the store, over a line if there is one.
func (s *site) serve(l *line, o server.Options) *Remote {
	o.Token = rootToken
	h := httptest.NewUnstartedServer(must(server.New(s.Store, o)))
	if l != nil {
		l.Listener, h.Listener = h.Listener, l
	}
	h.Start()
	s.t.Cleanup(h.Close)
	return &Remote{URL: h.URL, Vault: "main", Token: rootToken, Transport: h.Client().Transport}
}

// sums are those of the files that are equal in a vault and its mirrors.
func (s *site) sums() map[string][32]byte {
	dir, sums := fsx.NewDir(s.disk, nil).Sub("vaults/main"), map[string][32]byte{}
	for names := []string{"checkpoint", "log", "blocks", "tile"}; len(names) > 0; names = names[1:] {
		if b, err := dir.ReadFile(names[0], 1<<30); err == nil {
			sums[names[0]] = sha256.Sum256(b)
		}
		entries, _ := dir.ReadDir(names[0])
		for _, e := range entries {
			names = append(names, names[0]+"/"+e.Name)
		}
	}
	return sums
}

func same(t testing.TB, a, b *site) {
	t.Helper()
	want, got := a.sums(), b.sums()
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got)) {
		if want[name] != got[name] {
			t.Fatalf("%s has the hash %.4x at the source, %.4x in the mirror", name, want[name], got[name])
		}
	}
	if len(want) < 4 {
		t.Fatalf("%d files", len(want))
	}
}

// line lets so many bytes over each connection, both ways together, and then breaks it.
type line struct {
	net.Listener
	lasts       func() int // of the next one
	bytes, cuts atomic.Int64
	broken      sync.RWMutex // shared by connections that broke, until the server is done with them
}

func (l *line) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	l.broken.Lock() // no real line is back sooner
	defer l.broken.Unlock()
	return &conn{Conn: c, line: l, left: l.lasts()}, err
}

type conn struct {
	net.Conn
	line *line
	mu   sync.Mutex
	left int // below 0: it is broken
	done func()
}

func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left = -1; c.done != nil {
		c.done()
	}
	return c.Conn.Close()
}

// pass says how many of some bytes get through, and whether that was the end.
func (c *conn) pass(n int) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left < 0 {
		return 0, net.ErrClosed
	}
	passed := min(n, c.left)
	c.line.bytes.Add(int64(passed))
	if c.left -= n; c.left < 0 {
		c.line.cuts.Add(1)
		c.line.broken.RLock()
		c.done = sync.OnceFunc(c.line.broken.RUnlock)
		return passed, net.ErrClosed
	}
	return passed, nil
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	n, cut := c.pass(n)
	if cut != nil {
		_ = c.Conn.Close()
	}
	return n, cmp.Or(cut, err)
}

func (c *conn) Write(p []byte) (int, error) {
	n, cut := c.pass(len(p))
	n, err := c.Conn.Write(p[:n])
	if cut != nil {
		_ = c.Conn.Close()
	}
	return n, cmp.Or(cut, err)
}

// ends are those of a push or a pull between two sites.
func ends(way string, edge, centre *site, l *line) (delta.Source, delta.Target) {
	if way == "push" {
		return delta.SourceOf(edge.main()), centre.serve(l, server.Options{})
	}
	return edge.serve(l, server.Options{}), centre.mirror()
}
