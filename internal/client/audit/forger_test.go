package audit_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/tlog"
)

// forger writes a log by hand and signs whatever it has written, which no real vault would.
type forger struct {
	signer   *proof.Signer
	lines    [][]byte
	tree     merkle.Tree
	nodes    map[merkle.NodeID]merkle.Hash
	now      time.Time
	state    state.Map
	versions map[string][]uint64
	wide     map[uint64][][]byte
	starts   []uint64             // of the groups, and of the next one
	states   map[uint64]state.Map // before each
}

// cheat is what is wrong with a group; the zero value is nothing.
type cheat struct {
	op     func(*record.Op) // of the first key
	omit   bool             // that key does not get into the state
	tx     func(*record.Tx)
	back   time.Duration
	commit func(*record.Commit)
}

const forgedValue = "all keys have this value"

var forgedPolicy = must((&record.Policy{Features: []string{"tx/1"}, Classes: []string{"main"}}).Append(nil))

func newForger(name string) *forger {
	g := record.DefaultGenesis()
	g.Name, g.Origin, g.Policy = name, "forger.example/"+name, record.IDOf(forgedPolicy)
	f := &forger{
		signer: must(proof.NewSigner(must(proof.GenerateKey(g.Origin, proof.TypeEd25519, rand.Reader)).SKey)),
		nodes:  map[merkle.NodeID]merkle.Hash{}, versions: map[string][]uint64{}, wide: map[uint64][][]byte{},
		starts: []uint64{0}, states: map[uint64]state.Map{}, now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
	}
	f.add(&g)
	f.commit(nil)
	return f
}

func (f *forger) add(body record.Body) {
	f.now = f.now.Add(time.Second)
	f.line(must(record.New(f.tree.Size(), f.now, body).Append(nil)))
}

func (f *forger) line(line []byte) {
	f.lines = append(f.lines, line)
	f.tree.AppendNodes(merkle.LeafHash(line), func(id merkle.NodeID, h merkle.Hash) { f.nodes[id] = h })
}

func joined(lines [][]byte) []byte { return append(bytes.Join(lines, []byte("\n")), '\n') }

func (f *forger) commit(change func(*record.Commit)) {
	start := f.starts[len(f.starts)-1]
	c := &record.Commit{Height: uint64(len(f.starts) - 1), Lines: record.IDOf(joined(f.lines[start:])), Root: f.tree.Root(), State: f.state.Root()}
	if start > 0 {
		prev := merkle.LeafHash(f.lines[start-1])
		c.Prev = &prev
	}
	if change != nil {
		change(c)
	}
	f.add(c)
	f.starts, f.states[f.tree.Size()] = append(f.starts, f.tree.Size()), f.state
}

// group puts keys, in a wide transaction if they are many.
func (f *forger) group(c cheat, keys ...string) {
	seq, edit, tx, req := f.tree.Size(), f.state.Edit(), &record.Tx{}, record.NewReq("", "", "", len(keys))
	var lines [][]byte
	var digests []merkle.Hash
	for i, key := range keys {
		f.versions[key] = append(f.versions[key], seq)
		seqs := append([]uint64{0}, f.versions[key]...) // by number
		n := uint64(len(seqs) - 1)
		op := record.Op{
			Kind: record.OpPut, Space: record.SpaceUser, Key: []byte(key), Value: record.IDOf([]byte(forgedValue)), Size: uint64(len(forgedValue)),
			N: n, Prev: seqs[n-1], Skip: seqs[record.J(n)],
		}
		if i == 0 && c.op != nil {
			c.op(&op)
		}
		line := must(op.Append(nil))
		do(req.OpLine(line))
		tx.Ops, lines, digests = append(tx.Ops, op), append(lines, line), append(digests, record.OpDigest(line))
		if i > 0 || !c.omit {
			do(edit.Put(state.Leaf{Key: op.StoredKey(), Digest: digests[i], Seq: seq, N: n, Created: seqs[1], Live: true}))
		}
	}
	if tx.Req = req.Sum(); len(keys) > 20 {
		all := joined(lines)
		tx.Ops, tx.Wide, f.wide[seq] = nil, &record.Wide{Lines: record.IDOf(all), Size: uint64(len(all)), Count: uint64(len(keys)), Root: merkle.RootOf(digests)}, lines
	}
	if c.tx != nil {
		c.tx(tx)
	}
	f.state, f.now = edit.Map(), f.now.Add(-c.back)
	f.add(tx)
	f.commit(c.commit)
}

// honest adds so many groups of two records.
func (f *forger) honest(groups int) {
	for range groups {
		f.group(cheat{}, fmt.Sprint("k", len(f.starts)%40))
	}
}

func (f *forger) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, len(ids))
	for i := range ids {
		hashes[i] = f.nodes[ids[i]]
	}
	return hashes, nil
}

func (f *forger) note() []byte {
	return must(f.signer.SignCheckpoint(proof.Checkpoint{Origin: f.signer.Origin(), Size: f.tree.Size(), Root: f.tree.Root()}))
}

func (f *forger) transition(size uint64) []byte {
	p := proof.TransitionProof{Size: size, Checkpoint: f.note()}
	var seqs []uint64
	if size > 0 {
		p.Before, seqs = f.lines[size-1], []uint64{size - 1}
	}
	for seq := size; seq < f.starts[slices.Index(f.starts, size)+1]; seq++ {
		p.Group, seqs = append(p.Group, proof.GroupRecord{Line: f.lines[seq], Ops: f.wide[seq]}), append(seqs, seq)
	}
	keys, _ := proof.GroupKeys(p.Group)
	p.State, p.Path = must(f.states[size].Partial(keys)), must(merkle.MultiProof(seqs, f.tree.Size(), f))
	return p.Encode()
}

// file is one of tlog-tiles; nil: there is none. Partial ones go when the full one is there.
func (f *forger) file(path string) []byte {
	if path == "checkpoint" {
		return f.note()
	}
	id, width, entries, err := merkle.ParseTilePath(path)
	if has := id.Width(f.tree.Size()); err != nil || width > has || width < has && has == merkle.TileWidth {
		return nil
	}
	if entries {
		return tlog.Bundle(f.lines[id.Index*merkle.TileWidth:][:width])
	}
	var hashes []merkle.Hash
	for i := range uint64(width) {
		hashes = append(hashes, f.nodes[merkle.NodeID{Level: id.Level * merkle.TileHeight, Index: id.Index*merkle.TileWidth + i}])
	}
	return merkle.TileBytes(hashes)
}

// den serves such logs as a server does. They do not change during a round.
type den struct {
	ledgerpbconnect.UnimplementedLedgerServiceHandler
	vaults map[string]*forger
}

func (f *forger) handler() http.Handler { return den{vaults: map[string]*forger{"main": f}}.handler() }

func (d den) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle(ledgerpbconnect.NewLedgerServiceHandler(d, connect.WithCompressMinBytes(1<<30)))
	mux.HandleFunc("/log/{vault}/{path...}", func(w http.ResponseWriter, r *http.Request) {
		b := d.vaults[r.PathValue("vault")].file(r.PathValue("path"))
		if b == nil {
			refuseAsServer(w, "not_found", http.StatusNotFound)
		}
		_, _ = w.Write(b)
	})
	mux.HandleFunc("/records/{vault}/{seq}", func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(joined(d.vaults[r.PathValue("vault")].wide[must(strconv.ParseUint(r.PathValue("seq"), 10, 64))]))
	})
	for _, route := range []string{"/records/{vault}/{seq}/{op}", "/values/"} {
		mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, forgedValue) })
	}
	return mux
}

func (d den) ListVaults(context.Context, *connect.Request[ledgerpb.ListVaultsRequest]) (*connect.Response[ledgerpb.ListVaultsResponse], error) {
	out := &ledgerpb.ListVaultsResponse{}
	for name, f := range d.vaults {
		out.Vaults = append(out.Vaults, &ledgerpb.Vault{Name: name, Vkeys: []string{f.signer.VKey()}})
	}
	return connect.NewResponse(out), nil
}

func (d den) ProveConsistency(_ context.Context, r *connect.Request[ledgerpb.ProveConsistencyRequest]) (*connect.Response[ledgerpb.ProveConsistencyResponse], error) {
	f, out := d.vaults[r.Msg.Vault], &ledgerpb.ProveConsistencyResponse{}
	for _, size := range r.Msg.OldSizes {
		p := proof.ConsistencyProof{Size: size, Root: must(merkle.RootFrom(size, f)), Path: must(merkle.ConsistencyProof(size, f.tree.Size(), f)), Checkpoint: f.note()}
		out.Proofs = append(out.Proofs, string(p.Encode()))
	}
	return connect.NewResponse(out), nil
}

func (d den) Prove(_ context.Context, r *connect.Request[ledgerpb.ProveRequest]) (*connect.Response[ledgerpb.ProveResponse], error) {
	word, number, _ := strings.Cut(r.Msg.Subject, ":")
	f, n := d.vaults[r.Msg.Vault], must(strconv.ParseUint(number, 10, 64))
	if word == "transition" {
		return connect.NewResponse(&ledgerpb.ProveResponse{Proof: string(f.transition(n))}), nil
	}
	file := proof.EncodeRecordProof(f.lines[n], n, must(merkle.InclusionProof(n, f.tree.Size(), f)), f.note())
	return connect.NewResponse(&ledgerpb.ProveResponse{Proof: string(file)}), nil
}

// refuseAsServer answers in JSON. A client takes any other error page for a proxy's.
func refuseAsServer(w http.ResponseWriter, code string, status int) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(`{"code":"` + code + `"}`))
}
