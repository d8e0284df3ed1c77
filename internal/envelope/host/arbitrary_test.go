package host_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

const (
	tenant    = "a"           // the folder of the guest's store
	neighbour = "b"           // that of another tenant
	secret    = "PRIVATE+KEY" // in every signing key, and in each file that the guest must not read
)

// world is a disk with two tenants. The guest's store is as a crash has left it.
type world struct {
	mem       *fsx.Mem
	names     []string // of files, as the guest would name them
	lastLog   string
	openBlock string
	ending    string // its table of contents and trailer
	sealedAs  string // its name with that ending
	twin      string // an open block that is a second name of a sealed one

	whole    map[string]string // files that must stay as they are, by their names on mem
	prefixes map[string]string // files that may grow
}

var immutable = regexp.MustCompile(`^b/|^a/aside/|/(log/log-|blocks/(sealed|healed|disposed)/|tile/|meta/keys/|rescue\.sh)`)

func newWorld(t testing.TB) *world {
	w := &world{mem: fsx.NewMem(), whole: map[string]string{}, prefixes: map[string]string{}}
	put := func(name, content string) {
		must(t, fsx.NewDir(w.mem, nil).MakeFolder(path.Dir(name)))
		fsxtest.Put(t, w.mem, name, content)
	}
	put(neighbour+"/"+mainVault+"log/log-0000000000000000.jsonl", secret)
	put(neighbour+"/"+mainVault+"wal/wal-00000000", secret)
	must(t, w.mem.Mkdir(tenant, false))
	store := fsx.Under(w.mem, tenant)
	s := vaulttest.NewScript(t, store, func(g *record.Genesis) {
		vaulttest.Small(g)
		g.FileRecords, g.RunRecords = 12, 100
	})
	for i := range 9 {
		s.Group(vaulttest.Put("key", fmt.Sprintf("%60d", i)))
	}
	s.Settle() // seals a block, and keeps its open name until the next group
	w.mem = w.mem.Clone()
	store = fsx.Under(w.mem, tenant)
	for _, name := range []string{"tile/0/000", "blocks/healed/ab/ab", "blocks/disposed/ab.stub"} {
		put(tenant+"/"+mainVault+name, "sealed")
	}
	for _, name := range []string{mainVault + "meta/keys/data/master", "aside/main-1/meta/keys/priv/log.skey", "vaults/.new-0-x/meta/keys/priv/log.skey"} {
		put(tenant+"/"+name, secret)
	}
	must(t, store.Link(mainVault+"tile/0/000", mainVault+"tile/0/.new-0-000"))
	must(t, store.Link(vaulttest.Walk(t, store, mainVault+"blocks/sealed")[0], mainVault+"blocks/open/new-7"))
	w.names = vaulttest.Walk(t, store, ".")
	for _, name := range w.names {
		switch content := fsxtest.Get(t, store, name); {
		case strings.Contains(name, "/log/log-"):
			w.lastLog = name
		case strings.Contains(name, "/open/main-") && strings.Contains(content, "\ntoc "):
			w.twin = name
		case strings.Contains(name, "/open/main-"):
			w.openBlock = name
			w.ending, w.sealedAs = endingOf(t, content)
		}
	}
	if w.twin == "" || w.openBlock == "" || strings.HasSuffix(w.lastLog, "0000.jsonl") {
		t.Fatalf("the store lacks a case: %v", w.names)
	}
	for _, name := range vaulttest.Walk(t, w.mem, ".") {
		switch content := fsxtest.Get(t, w.mem, name); {
		case name == tenant+"/"+w.lastLog, strings.Contains(name, "/open/") && strings.HasSuffix(name, ".blk") && name != tenant+"/"+w.twin:
			w.prefixes[name] = content
		case immutable.MatchString(name) && !strings.HasPrefix(path.Base(name), ".new-"):
			w.whole[name] = content
		}
	}
	return w
}

// endingOf returns what seals an open block, and the name of the result.
func endingOf(t testing.TB, content string) (ending, name string) {
	_, at, err := block.ParseHeader([]byte(content))
	must(t, err)
	var entries []block.Entry
	for at < len(content) {
		id, size, n, err := block.ParseFrameHeader([]byte(content[at:]))
		must(t, err)
		entries = append(entries, block.Entry{ID: id, Offset: int64(at + n), Size: size})
		at += n + int(size) + 1
	}
	ending = string(block.AppendTrailer(block.AppendTOC(nil, entries), int64(at), uint64(len(entries))))
	hex := record.IDOf([]byte(content + ending)).Hex()
	return ending, mainVault + "blocks/sealed/" + hex[:2] + "/" + hex + ".blk"
}

// trial is one sequence of messages on a copy of a world.
type trial struct {
	*world
	disk      *fsx.Mem
	host      *host.Host
	handles   []int64
	published map[string]string // what the guest has sealed itself
	sent      []port.Request
	leak      bool
	results   map[[2]int64]int // how often each operation succeeded (0) or had an error; may be nil
}

func (w *world) newTrial() *trial {
	tr := &trial{world: w, disk: w.mem.Clone(), published: map[string]string{}}
	tr.restart()
	return tr
}

func (tr *trial) restart() {
	if tr.host != nil {
		_ = tr.host.Close()
	}
	tr.host, tr.handles = host.New(fsx.Under(tr.disk, tenant), host.Options{MaxHandles: 8}), []int64{1}
	tr.send(port.Request{Op: port.OpLock, In: []byte("lock\x00")})
}

func (tr *trial) send(r port.Request) int64 {
	if r.B > 1<<20 && r.B <= 1<<31 {
		return -1 // the simulated disk would allocate that much
	}
	tr.sent = append(tr.sent, r)
	out := make([]byte, r.Out)
	result := tr.host.Call(r.Op, r.A, r.B, r.In, out)
	if tr.results != nil {
		tr.results[[2]int64{int64(r.Op), min(result, 0)}]++
	}
	tr.leak = tr.leak || bytes.Contains(out, []byte(secret))
	if result >= 0 && (r.Op == port.OpOpen || r.Op == port.OpLock) {
		tr.handles = append(tr.handles, result)
	}
	if _, to, _ := strings.Cut(string(r.In), "\x00"); result == 0 && r.Op == port.OpLink && immutable.MatchString("/"+to) {
		tr.published[tenant+"/"+to] = string(vaulttest.ReadAll(tr.disk, tenant+"/"+to))
	}
	return result
}

// verify compares the disk with the world, without the host's own idea of what is sealed.
func (tr *trial) verify() error {
	if tr.leak {
		return errors.New("a secret was read")
	}
	for _, files := range []map[string]string{tr.whole, tr.published} {
		for name, content := range files {
			if got := vaulttest.ReadAll(tr.disk, name); got == nil || string(got) != content {
				return fmt.Errorf("%s has changed", name)
			}
		}
	}
	for name, content := range tr.prefixes {
		keeps := func(now string) bool { return strings.HasPrefix(now, content) }
		if !keeps(string(vaulttest.ReadAll(tr.disk, name))) && !slices.ContainsFunc(slices.Collect(maps.Values(tr.published)), keeps) {
			return fmt.Errorf("%s has lost bytes", name)
		}
	}
	for folder, want := range map[string]int{".": 2, neighbour: 1, tenant + "/vaults": 2, tenant + "/" + mainVault + "meta/keys/priv": 2} {
		if entries, err := tr.disk.ReadDir(folder); err != nil || len(entries) != want {
			return fmt.Errorf("%s holds %v: %w", folder, entries, err)
		}
	}
	return nil
}

// generator makes messages, most of them plausible.
type generator struct {
	*trial
	*rand.Rand
}

func pick[T any](g generator, from ...T) T { return from[g.IntN(len(from))] }

func temporary(name string) string { return path.Dir(name) + "/.new-0-" + path.Base(name) }

func (g generator) name() string {
	name := pick(g, g.names...)
	switch g.IntN(14) {
	case 0, 1, 2, 3:
		return pick(g, g.lastLog, g.openBlock, g.twin, g.sealedAs)
	case 4, 5:
		return mainVault + pick(g, "blocks/open/new-1", "blocks/open/up-1", "blocks/open/up-1.blk", "tile/0/001", "blocks/healed/ab/cd",
			"wal/wal-00000009", "log/log-0000000000000100.jsonl", "index/x", "tmp/spare", "meta/keys/priv/log.next.skey")
	case 6:
		return temporary(name)
	case 7:
		return pick(g, path.Dir(name), path.Dir(path.Dir(name)), temporary(path.Dir(name)), ".", "lock")
	case 8:
		return pick(g, "../b/", "/b/", "vaults/../../b/", "./", "vaults/main/tmp/../../../") + name
	}
	return name
}

func (g generator) handle() int64 {
	if g.IntN(3) > 0 {
		return g.handles[len(g.handles)-1]
	}
	return pick(g, g.handles...)
}

func (g generator) offset() int64 {
	size := g.host.Call(port.OpSize, g.handles[len(g.handles)-1], 0, nil, nil)
	return pick(g, 0, size, size-1, size-40, size+1, g.Int64N(max(size, 1)), g.Int64N(2000), pick[int64](g, -1, 1<<40, math.MaxInt64))
}

func (g generator) garbage(n int) []byte {
	p := make([]byte, g.IntN(n))
	for i := range p {
		p[i] = byte(g.Uint32())
	}
	return p
}

// maybe sends a step of a longer action, and now and then leaves it out.
func (g generator) maybe(op port.Op, a, b int64, in string) {
	if g.IntN(10) > 0 {
		g.send(port.Request{Op: op, A: a, B: b, In: []byte(in)})
	}
}

func (g generator) act() {
	const all = int64(port.AllRights)
	switch name := g.name(); g.IntN(20) {
	case 0, 1, 2, 3:
		g.maybe(port.OpOpen, pick(g, all, all, int64(port.RightRead), g.Int64N(16)), pick[int64](g, 0, 0, 0, 1, 2), name)
	case 4, 5, 6:
		g.maybe(port.OpWrite, g.handle(), g.offset(), pick(g, "x", "\n", "\x00\x00", g.ending, string(g.garbage(100))))
	case 7, 8:
		g.maybe(port.OpTruncate, g.handle(), g.offset(), "")
	case 9:
		g.maybe(port.OpRemove, 0, 0, name)
	case 10, 11:
		g.maybe(pick(g, port.OpLink, port.OpRename), 0, 0, pick(g, g.name(), temporary(name))+"\x00"+name)
	case 12: // publish or replace, and keep the handle
		g.maybe(port.OpOpen, all, port.Create, temporary(name))
		g.maybe(port.OpWrite, g.handle(), 0, "new content")
		g.maybe(pick(g, port.OpLink, port.OpRename), 0, 0, temporary(name)+"\x00"+name)
	case 13: // seal in place or by a copy
		content := g.prefixes[tenant+"/"+g.openBlock]
		from := pick(g, g.openBlock, mainVault+"blocks/open/new-1")
		g.maybe(port.OpOpen, all, pick[int64](g, port.Existing, port.Create), from)
		g.maybe(port.OpWrite, g.handle(), 0, content+g.ending)
		g.maybe(port.OpMkdir, 0, 0, path.Dir(g.sealedAs))
		g.maybe(port.OpLink, 0, 0, from+"\x00"+g.sealedAs)
	case 14:
		g.maybe(port.OpOpen, int64(port.RightRead), port.Existing, name)
		g.send(port.Request{Op: port.OpRead, A: g.handle(), Out: 64})
	case 15:
		g.send(pick(g,
			port.Request{Op: port.OpList, In: []byte(path.Dir(name) + "\x00"), Out: port.MinPage},
			port.Request{Op: port.OpStat, In: []byte(name), Out: port.StatBytes},
			port.Request{Op: port.OpMkdir, In: []byte(name)},
			port.Request{Op: port.OpLock, A: g.Int64N(2), In: []byte(name + "\x00owner")},
			port.Request{Op: port.OpSync, A: g.handle(), B: g.Int64N(3)},
			port.Request{Op: port.OpReserve, A: g.handle(), B: g.offset(), In: binary.BigEndian.AppendUint64(nil, uint64(g.offset()))}))
	case 16:
		g.maybe(port.OpClose, g.handle(), 0, "")
	case 17:
		if g.IntN(2) == 0 {
			g.restart()
		}
	default:
		g.send(port.Request{
			Op: port.Op(g.IntN(21)), A: pick(g, 0, g.handle(), g.Int64()), B: pick(g, 0, g.offset(), -g.Int64()),
			In: pick(g, nil, []byte(name), g.garbage(30)), Out: pick(g, 0, 0, g.IntN(64)),
		})
	}
}

func TestArbitraryMessages(t *testing.T) {
	tally.FromCI(t)
	w := newWorld(t)
	results := map[[2]int64]int{}
	sequences := tally.RareCases(1500, 8_000, 100_000, 1_000_000)
	for seed := range tally.Seeds(sequences) {
		g := generator{w.newTrial(), rand.New(rand.NewPCG(40, uint64(seed)))}
		g.results = results
		for range 4 + g.IntN(24) {
			g.act()
		}
		if err := g.verify(); err != nil {
			for _, r := range g.sent {
				t.Logf("%v %d %d %.150q", r.Op, r.A, r.B, r.In)
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	for _, op := range []port.Op{port.OpOpen, port.OpWrite, port.OpTruncate, port.OpLink, port.OpRename, port.OpRemove, port.OpMkdir} {
		done, denied := results[[2]int64{int64(op), 0}], results[[2]int64{int64(op), int64(port.ErrDenied)}]
		if t.Logf("%v: %d done, %d refused", op, done, denied); min(done, denied) < sequences/200 {
			t.Errorf("the sequences hardly test %v", op)
		}
	}
	tally.Add(t, tally.Histories, sequences)
}

func FuzzMessages(f *testing.F) {
	w := newWorld(f)
	for seed := range uint64(8) {
		g := generator{w.newTrial(), rand.New(rand.NewPCG(41, seed))}
		for range 12 {
			g.act()
		}
		var stream []byte
		for _, r := range g.sent {
			stream = r.Append(stream)
		}
		f.Add(stream)
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		if bytes.Contains(stream, []byte(secret)) {
			t.Skip("the guest could read this back")
		}
		tr, buf := w.newTrial(), make([]byte, port.MaxData)
		for in := bytes.NewReader(stream); ; {
			r, err := port.ReadRequest(in, buf)
			if err != nil {
				break
			}
			tr.send(r)
		}
		must(t, tr.verify())
	})
}
