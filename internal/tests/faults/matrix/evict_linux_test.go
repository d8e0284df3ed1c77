package matrix

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"graven/internal/storage/block"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// evictionSize is how much a test of eviction stores, in bytes.
type evictionSize struct {
	values, each int
	above        int // that stays on a disk
	disk         int // 0: the disks have no limit
	devices      int // that push their ledgers
}

var smallEviction = evictionSize{values: 6, each: 1 << 20, above: 3 << 19}

// TestClusterFourTimesItsDisks lets three nodes evict, and replaces one. Devices push before and after that. With
// GRAVEN_RELEASE=1 the disks are small file systems, the vault is four times as large as one, and there are 100 devices.
func TestClusterFourTimesItsDisks(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	size := smallEviction
	size.devices = 2
	if tally.Release() {
		size = evictionSize{values: 192, each: 16 << 20, above: 64 << 20, disk: 768 << 20, devices: 100}
	}
	e := startEvicting(t, deployment{replicated: true}, size)
	e.pushAll(t, e.edges)
	e.fill(0, size.values/2)
	e.replaceNode()
	e.pushAll(t, e.edges)
	e.fill(size.values/2, size.values)
	if size.disk > 0 {
		e.returnToFullDisk()
	}
	removeAfterRelease(newCell(t, e.site, "short-lived"))
	e.readBack()
}

func TestTenantsEvict(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, d := range deployments {
		if !d.tenant || d.replicated && !tally.Release() {
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			e := startEvicting(t, d, smallEviction)
			e.fill(0, e.values)
			e.readBack()
		})
	}
}

// evicting is a vault whose nodes all archive and evict.
type evicting struct {
	*cell
	evictionSize
	edges []edge

	mu         sync.Mutex
	downloaded map[string]int64 // guarded by mu: the bytes that the bucket has sent to any node, by the hash of their block
}

func startEvicting(t *testing.T, d deployment, size evictionSize) *evicting {
	program, e := proctest.Program(t), &evicting{evictionSize: size, downloaded: map[string]int64{}}
	bucket := newSite(t, program, deployment{listeners: []string{"--s3-listen"}})
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: bucket.nodes[0].flag("--s3-listen")})
			r.Out.Host = r.In.Host // which is signed
		},
		ModifyResponse: func(a *http.Response) error {
			r, query := a.Request, a.Request.URL.Query()
			// The scrub may read one chunk at any time. A download begins with the header.
			sample := r.Header.Get("Range") != "" && !strings.HasPrefix(r.Header.Get("Range"), "bytes=0-") && a.ContentLength != block.TrailerSize
			if r.Method == http.MethodGet && !sample && !query.Has("retention") && !query.Has("legal-hold") {
				e.mu.Lock()
				defer e.mu.Unlock()
				e.downloaded[strings.TrimSuffix(filepath.Base(r.URL.Path), ".blk")] += a.ContentLength
			}
			return nil
		},
	})
	t.Cleanup(proxy.Close)
	d.env = []string{
		"AWS_ENDPOINT_URL=" + proxy.URL, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + bucketOwner.s3.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + bucketOwner.s3.SecretAccessKey,
	}
	d.listeners = []string{"--debug-listen"}
	e.cell = &cell{site: layOutSite(t, program, d), t: t}
	for _, n := range e.nodes {
		e.equip(n)
	}
	if size.devices > 0 {
		e.edges = e.newEdges(t, size.devices)
	}
	e.start(t, e.nodes...)
	e.cell = newCell(t, e.site, "records")
	e.admin("retention", "set", "main", "--keep", "1y")
	return e
}

// equip gives a node its flags and its disk.
func (e *evicting) equip(n *node) {
	n.flags = append(n.flags, "--archive", "s3://main/ledger", "--archive-every", "200ms", "--evict-above", fmt.Sprint(e.above>>10, "KiB"),
		"--key-backup", e.path("saved-keys"), "--recovery-key", recoveryFile(e.t, "test.pub"))
	if e.disk == 0 {
		return
	}
	disk := e.path(n.name)
	if err := syscall.Mount("graven-test", disk, "tmpfs", 0, fmt.Sprint("size=", e.disk)); err != nil {
		e.t.Skipf("a small disk needs the right to mount a tmpfs (CAP_SYS_ADMIN): %v", err)
	}
	e.t.Cleanup(func() { must(e.t, syscall.Unmount(disk, syscall.MNT_DETACH)) }) // the node is still running
}

func (e *evicting) value(i int) string {
	b := make([]byte, e.each)
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(b)
	return string(b)
}

// evictedStatus is the member "evicted" of graven status.
type evictedStatus struct {
	Blocks     int      `json:"blocks"`
	Bytes      int      `json:"bytes"`
	LocalBytes int      `json:"local_bytes"`
	Archives   []string `json:"archives"`
}

func (e *evicting) evicted(n *node) evictedStatus {
	var status struct{ Evicted evictedStatus }
	e.decode(e.at(n, "status", "-o", "json"), &status)
	return status.Evicted
}

// awaitEviction waits until every node has evicted all that exceeds its limit, when so many values are written.
func (e *evicting) awaitEviction(written int) {
	for _, n := range e.nodes {
		n.server.Await(e.t, func() error {
			if got, want := e.evicted(n).Blocks, written-(e.above-1)/e.each; got < want {
				return fmt.Errorf("node %s has evicted %d blocks, expected %d", n.name, got, want)
			}
			return nil
		})
	}
}

// fill writes the values with numbers in [from, to).
func (e *evicting) fill(from, to int) {
	for i := from; i < to; i++ {
		e.at(e.nodes[i%len(e.nodes)], "put", fmt.Sprint("value", i), e.write(e.t, "value", e.value(i)))
		if i%12 == 11 { // a writer that is faster than the archive would be refused
			e.awaitEviction(i + 1)
		}
	}
	e.awaitEviction(to)
}

// returnToFullDisk lets a node miss three times as many values as it has space for.
func (e *evicting) returnToFullDisk() {
	late, missed := e.nodes[1], 12
	var disk syscall.Statfs_t // while it runs, because it gives up its reserves when it stops
	must(e.t, errors.Join(syscall.Statfs(e.path(late.name), &disk), late.server.stop()))
	for range missed {
		e.at(e.nodes[0], "put", fmt.Sprint("value", e.values), e.write(e.t, "value", e.value(e.values)))
		e.values++
	}
	ballast, err := os.Create(e.path(late.name, "ballast"))
	must(e.t, err)
	must(e.t, errors.Join(syscall.Fallocate(int(ballast.Fd()), 0, 0, int64(disk.Bavail)*int64(disk.Bsize)-int64(missed/3*e.each)), ballast.Close()))
	e.start(e.t, late)
	e.awaitEviction(e.values)
	must(e.t, os.Remove(ballast.Name()))
}

// replaceNode gives the cluster a new node in place of its last one.
func (e *evicting) replaceNode() {
	e.admin("key", "rotate") // otherwise so small a vault comes from the Raft log
	old, d := e.nodes[2], e.newNode(e.t, "d")
	e.equip(d)
	e.give(e.t, d, "--edges", e.path("edges"))
	old.server.Kill()
	e.entry, e.nodes[2] = e.nodes[0], d
	e.put(e.entry, "without "+old.name, "v")
	e.admin("cluster", "remove", old.name, "--authority", "tickets/authority")
	e.admin("cluster", "add", d.name, "--address", d.peer, "--authority", "tickets/authority")
	e.mu.Lock()
	clear(e.downloaded)
	e.mu.Unlock()
	e.start(e.t, d)
	e.put(d, "joined", "v")
	m := regexp.MustCompile(`started from a verified snapshot.* vault=` + e.vault + ` .* bytes=(\d+)`).FindStringSubmatch(d.server.said())
	if m == nil {
		e.t.Fatalf("the new node did not start from a snapshot:\n%s", d.server.said())
	}
	fromPeer, _ := strconv.Atoi(m[1])
	got, peer := e.evicted(d), e.evicted(e.entry)
	if got.Blocks != peer.Blocks || fromPeer >= peer.LocalBytes+e.each/2 {
		e.t.Errorf("the new node has %+v and its peer %+v; it has received %d bytes", got, peer, fromPeer)
	}
	stubs, _ := filepath.Glob(e.inVault(d, "blocks/evicted/*.stub"))
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range stubs {
		hash := strings.TrimSuffix(filepath.Base(name), ".stub")
		if n := e.downloaded[hash]; n < block.TrailerSize || n > 10*block.TrailerSize { // a copy may begin again
			e.t.Errorf("the bucket has sent %d bytes of block %s, expected its trailer", n, hash)
		}
	}
}

func (e *evicting) metrics(n *node) string {
	a, err := http.Get("http://" + n.flag("--debug-listen") + strings.TrimPrefix(n.url, n.gateway) + "/metrics")
	must(e.t, err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	must(e.t, err)
	return string(text)
}

// readAll runs a command that reads the whole vault. Its time grows with the vault, so only the test's timeout limits it.
func (e *evicting) readAll(args ...string) string {
	e.t.Helper()
	out, err := e.command(args...).CombinedOutput()
	if err != nil {
		e.t.Fatalf("graven %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (e *evicting) readBack() {
	place := "s3://main/ledger"
	if e.tenant {
		place += "/" + tenant
	}
	for k, n := range e.nodes {
		got := e.evicted(n)
		stubs, _ := filepath.Glob(e.inVault(n, "blocks/evicted/*.stub"))
		sealed, _ := filepath.Glob(e.inVault(n, "blocks/sealed/*/*.blk"))
		local := 0
		for _, name := range sealed {
			info, err := os.Stat(name)
			must(e.t, err)
			local += int(info.Size())
		}
		if got.Blocks != len(stubs) || got.Bytes < got.Blocks*e.each || local > e.above || got.LocalBytes < local || got.LocalBytes > local+e.each/2 ||
			len(got.Archives) != 1 || !strings.HasPrefix(got.Archives[0], place) {
			e.t.Errorf("node %s has %d stubs and %d bytes of sealed blocks, and reports %+v", n.name, len(stubs), local, got)
		}
		e.contains(e.at(n, "status"), fmt.Sprintf("evicted    %d blocks of ", got.Blocks))
		e.contains(e.metrics(n), fmt.Sprintf("graven_vault_evicted_blocks{vault=%q} %d\n", e.vault, got.Blocks))
		// Of a large vault, each node returns a third of the values, and the newest one checks them all.
		for i := range e.values {
			if (e.disk == 0 || i%len(e.nodes) == k) && e.at(n, "get", fmt.Sprint("value", i)) != e.value(i) {
				e.t.Errorf("node %s returns other bytes for value %d", n.name, i)
			}
		}
		if e.disk == 0 || k == len(e.nodes)-1 {
			e.contains(e.readAll(e.through(n, "token", []string{"check"})...), "ok: ")
		}
	}
	e.readAll(e.through(e.entry, "token", []string{"backup", "--ledger-only", "copy"})...)
	e.readAll("restore", "--ledger-only", "copy", "--store", "restored") // without stubs, so it has verified every block
	must(e.t, e.entry.server.stop())
	e.contains(e.local(e.t, "--store", e.entry.store, "--vault", e.vault, "status"), " to "+place)
}
