package faults

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestClusterJoin lets a new node join a vault of 200 MiB while clients read and write. It is
// killed at any moment of its copy, and started again, until it is there. It never loses the blocks it has got,
// nor gets them again; what it serves in the end is proven, and its files are those of the others.
func TestClusterJoin(t *testing.T) {
	tally.FromRelease(t)
	mebibytes := tally.Cases(200, 200, 5<<10) // a smaller vault is copied before the node can be killed
	newWires(t, 1, tally.Kills, 3)
	c := newNodes(t, proctest.Program(t), 3, tally.Kills, 3)
	began := time.Now()
	keys, size := c.fill(int64(mebibytes) << 20)
	t.Logf("%d values with %d MiB were written in %v", len(keys), size>>20, time.Since(began))

	crowd := newCrowd(c, 2, 50*time.Millisecond)
	m := &node{name: "joins", place: c.wires.places[3], program: c.all[0].program}
	c.ask(c.all[0], "cluster", "add", m.name, "--address", addressOf(3)+":"+peerPort, "--authority", c.path("tickets/authority"))
	c.all = append(c.all[:3:3], m)

	r := rand.New(rand.NewPCG(8, 8))
	has, kills, resumed := int64(0), 0, 0
	for there := false; ; kills++ {
		c.start(m)
		until := has + 1 + r.Int64N(size/4)
		life, late := time.Now(), time.Duration(r.Int64N(int64(time.Second)))
		for now := has; !there && now < until; time.Sleep(10 * time.Millisecond) {
			if kills%3 == 0 && time.Since(life) > late {
				break // at any time, also before it has got anything
			}
			if time.Since(life) > longEnough {
				t.Fatalf("the new node stands still at byte %d of %d: %s", now, size, c.problem(m))
			}
			c.alive(m)
			now = c.blockBytes(m)
			there = c.problem(m) == ""
		}
		if there {
			break
		}
		c.stop(m, syscall.SIGKILL)
		now := c.blockBytes(m)
		if now < has {
			t.Fatalf("after kill %d the new node has %d bytes of blocks, it had %d", kills, now, has)
		}
		if has = now; has > 0 && len(c.lines(m)) == 0 { // the vault has no name yet
			resumed++
		}
		t.Logf("killed after %v with %d of %d bytes", time.Since(life), has, size)
	}
	if kills < 3 || resumed == 0 {
		t.Errorf("the new node was killed %d times, %d of them during its copy; expected 3 and 1", kills, resumed)
	}
	came := c.received(m)
	t.Logf("%d MiB came to the new node", came>>20)
	const inFlight = 32 << 20 // what a kill loses: the buffers of four transfers, and entries of the Raft log
	if came < size || came > min(2*size, size+int64(kills+1)*inFlight) {
		t.Errorf("%d bytes came to the new node, for values with %d: it began again", came, size)
	}
	c.serves(m, keys, r)
	seen, err := crowd.end()
	if err != nil {
		t.Fatal(err)
	}
	c.alike()
	if err := judge(seen, c.lines(m)); err != nil {
		t.Fatal(err)
	}
	tally.Add(t, tally.Kills, kills)
}

// blockBytes is how many bytes of sealed blocks a node has, in the vault or in its unfinished copy.
func (c *nodes) blockBytes(m *node) (n int64) {
	for _, folder := range []string{".new-copy-main", "main"} {
		_ = filepath.WalkDir(c.path(m.name+"/vaults/"+folder+"/blocks/sealed"), func(_ string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				if info, err := e.Info(); err == nil {
					n += info.Size()
				}
			}
			return nil // files come and go
		})
	}
	return n
}

// fill writes values until they have so many bytes: half of the bytes in values that travel with
// their records, the rest in longer ones. It returns the keys.
func (c *nodes) fill(total int64) (keys []string, size int64) {
	c.t.Helper()
	var mu sync.Mutex // guards keys, size
	var work sync.WaitGroup
	for i, m := range c.all {
		cl, _ := c.client(longEnough, m) // one node, for what is sent ahead stays there until it is committed
		r := rand.New(rand.NewPCG(uint64(i), 7))
		work.Go(func() {
			for short := int64(0); ; {
				mu.Lock()
				full := size >= total
				mu.Unlock()
				if full {
					return
				}
				n := 1 + r.Int64N(client.MaxInline)
				if short > 10<<20 {
					n, short = client.MaxInline+r.Int64N(20<<20), 0
				}
				short += n
				key := fmt.Sprintf("value/%d/%d", r.Uint64(), n)
				ctx := context.Background()
				content, err := cl.Stage(ctx, bytes.NewReader(noise(key)), n)
				if err == nil {
					_, err = cl.Commit(ctx, new(client.Tx).Put([]byte(key), content, client.PutOptions{}))
				}
				if err != nil {
					c.t.Errorf("%s: %v", key, err)
					return
				}
				mu.Lock()
				keys, size = append(keys, key), size+n
				mu.Unlock()
			}
		})
	}
	work.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
	return keys, size
}

// lengthOf is how long the value of a key is.
func lengthOf(key string) int {
	n, err := strconv.Atoi(key[strings.LastIndex(key, "/")+1:])
	if err != nil {
		panic(err)
	}
	return n
}

// noise is the value of a key. It cannot be compressed.
func noise(key string) []byte {
	b := make([]byte, lengthOf(key))
	_, _ = rand.NewChaCha8(record.IDOf([]byte(key))).Read(b)
	return b
}

// serves reads some values through one node, with their proofs.
func (c *nodes) serves(m *node, keys []string, r *rand.Rand) {
	c.t.Helper()
	cl, _ := c.client(longEnough, m)
	long, short := 5, 25
	r.Shuffle(len(keys), func(i, k int) { keys[i], keys[k] = keys[k], keys[i] })
	for _, key := range keys {
		left := &short
		if lengthOf(key) > client.MaxInline {
			left = &long
		}
		if *left--; *left < 0 {
			continue
		}
		found, err := cl.Lookup(c.t.Context(), []byte(key), record.Moment{})
		if err != nil {
			c.t.Fatalf("%s: %v", key, err)
		}
		value := cl.Value(c.t.Context(), []byte(key), found.Version)
		got, err := io.ReadAll(value)
		_ = value.Close()
		if err != nil || !bytes.Equal(got, noise(key)) {
			c.t.Fatalf("%s has %d other bytes: %v", key, len(got), err)
		}
	}
	if long > 0 || short > 0 {
		c.t.Errorf("there were too few values to read: %d more long ones were wanted, and %d short ones", long, short)
	}
}

// received is how many bytes have come to a node's machine since it is there.
func (c *nodes) received(m *node) (n int64) {
	var text []byte
	var err error
	if closed := m.place.do(func() { text, err = os.ReadFile("/proc/thread-self/net/dev") }); closed != nil || err != nil {
		c.t.Fatal(closed, err)
	}
	for line := range strings.Lines(string(text)) {
		if name, numbers, _ := strings.Cut(strings.TrimSpace(line), ":"); name == "eth0" {
			if _, err := fmt.Sscan(numbers, &n); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	return n
}
