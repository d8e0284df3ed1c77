package matrix

import (
	"fmt"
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
	"sync/atomic"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// evictionSize is how much a test of eviction stores, in bytes.
type evictionSize struct {
	values, each int
	above        int // that stays on a disk
	disk         int // 0: the disks have no limit
}

var smallEviction = evictionSize{values: 6, each: 1 << 20, above: 3 << 19}

// TestClusterFourTimesItsDisks lets three nodes evict, and replaces one. With GRAVEN_RELEASE=1 the disks are small file
// systems, and the vault is four times as large as one of them.
func TestClusterFourTimesItsDisks(t *testing.T) {
	t.Parallel()
	size := smallEviction
	if tally.Release() {
		size = evictionSize{values: 192, each: 16 << 20, above: 64 << 20, disk: 768 << 20}
	}
	e := startEvicting(t, deployment{replicated: true}, size)
	e.fill()
	e.replaceNode()
	e.readBack()
}

func TestTenantsEvict(t *testing.T) {
	t.Parallel()
	for _, d := range deployments {
		if !d.tenant || d.replicated && testing.Short() {
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			e := startEvicting(t, d, smallEviction)
			e.fill()
			e.readBack()
		})
	}
}

// evicting is a vault whose nodes all archive and evict.
type evicting struct {
	*cell
	evictionSize
	downloaded atomic.Int64 // bytes of sealed blocks that the bucket has sent to any node
}

func startEvicting(t *testing.T, d deployment, size evictionSize) *evicting {
	program, e := proctest.Program(t), &evicting{evictionSize: size}
	bucket := newSite(t, program, deployment{listeners: []string{"--s3-listen"}})
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: bucket.nodes[0].flag("--s3-listen")})
			r.Out.Host = r.In.Host // which is signed
		},
		ModifyResponse: func(a *http.Response) error {
			if r := a.Request; r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blocks/sealed/") && a.Header.Get("Content-Type") != "application/xml" {
				e.downloaded.Add(a.ContentLength)
			}
			return nil
		},
	})
	t.Cleanup(proxy.Close)
	d.env = []string{
		"AWS_ENDPOINT_URL=" + proxy.URL, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + bucketOwner.s3.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + bucketOwner.s3.SecretAccessKey,
	}
	e.cell = &cell{site: layOutSite(t, program, d), t: t}
	for _, n := range e.nodes {
		e.equip(n)
	}
	e.start(t, e.nodes...)
	e.cell = newCell(t, e.site, "records")
	e.admin("retention", "set", "main", "--keep", "1y")
	return e
}

// equip gives a node its flags and its disk.
func (e *evicting) equip(n *node) {
	n.flags = append(n.flags, "--archive", "s3://main/ledger", "--archive-every", "200ms", "--evict-above", fmt.Sprint(e.above>>10, "KiB"))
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

func (e *evicting) fill() {
	for i := range e.values {
		e.at(e.nodes[i%len(e.nodes)], "put", fmt.Sprint("value", i), e.write(e.t, "value", e.value(i)))
		if i%12 == 11 { // a writer that is faster than the archive would be refused
			e.awaitEviction(i + 1)
		}
	}
	e.awaitEviction(e.values)
}

// replaceNode gives the cluster a new node in place of its last one.
func (e *evicting) replaceNode() {
	e.admin("key", "rotate") // otherwise so small a vault comes from the Raft log
	old, d := e.nodes[2], e.newNode(e.t, "d")
	e.equip(d)
	old.server.Kill()
	e.entry, e.nodes[2] = e.nodes[0], d
	e.put(e.entry, "without "+old.name, "v")
	e.admin("cluster", "remove", old.name, "--authority", "tickets/authority")
	e.admin("cluster", "add", d.name, "--address", d.peer, "--authority", "tickets/authority")
	before := e.downloaded.Load()
	e.start(e.t, d)
	e.put(d, "joined", "v")
	m := regexp.MustCompile(`started from a verified snapshot.* vault=` + e.vault + ` .* bytes=(\d+)`).FindStringSubmatch(d.server.said())
	if m == nil {
		e.t.Fatalf("the new node did not start from a snapshot:\n%s", d.server.said())
	}
	fromPeer, _ := strconv.Atoi(m[1])
	got, peer := e.evicted(d), e.evicted(e.entry)
	if fromBucket := int(e.downloaded.Load() - before); got.Blocks != peer.Blocks || fromBucket != 32*got.Blocks || fromPeer >= peer.LocalBytes+e.each/2 {
		e.t.Errorf("the new node has %+v and its peer %+v; it received %d bytes from the peer, and the bucket sent %d", got, peer, fromPeer, fromBucket)
	}
}

func (e *evicting) readBack() {
	place := "s3://main/ledger"
	if e.tenant {
		place += "/" + tenant
	}
	for _, n := range e.nodes {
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
		for i := range e.values {
			if e.at(n, "get", fmt.Sprint("value", i)) != e.value(i) {
				e.t.Errorf("node %s returns other bytes for value %d", n.name, i)
			}
		}
		e.contains(e.at(n, "check"), "ok")
	}
	e.admin("backup", "copy")
	e.local(e.t, "restore", "copy", "--store", "restored") // without stubs, so it has verified every block
}
