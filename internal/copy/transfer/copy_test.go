package transfer_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/copy/transfer"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	. "graven/internal/testkit/vaulttest"
)

// peer is a vault in this process. Its hooks may be nil.
type peer struct {
	*Script
	disk *fsx.Mem

	mu   sync.Mutex // a scripted vault has one user at a time
	list func(*transfer.Listing)
	send func(p transfer.Part, b []byte) ([]byte, error)
	keys func(*proof.Keys)
}

// newPeer has index segments of two levels, sealed blocks of both kinds, open blocks, tiles and rotated keys.
func newPeer(t *testing.T) *peer {
	p := &peer{disk: fsx.NewMem()}
	p.Script = NewScript(t, p.disk, func(g *record.Genesis) { Small(g); g.RunRecords, g.FileRecords, g.BlockBytes = 16, 120, 4000 })
	for round := range 9 {
		if p.Grow(round); round == 3 {
			p.Rotate()
		}
	}
	p.Settle()
	t.Cleanup(p.Close)
	return p
}

func (p *peer) Listing(ctx context.Context) (*transfer.Listing, error) {
	list, err := transfer.List(ctx, p.Vault)
	if err == nil && p.list != nil {
		p.list(list)
	}
	return list, err
}

func (p *peer) Open(_ context.Context, part transfer.Part) (io.ReadCloser, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out bytes.Buffer
	err := transfer.Send(p.Vault.Ledger(), part, &out)
	b := out.Bytes()
	if err == nil && p.send != nil {
		b, err = p.send(part, b)
	}
	return io.NopCloser(bytes.NewReader(b)), err
}

func (p *peer) Keys(context.Context) (proof.Keys, error) {
	f, err := p.Vault.Founding()
	if err != nil {
		return proof.Keys{}, err
	}
	if p.keys != nil {
		p.keys(&f.Keys)
	}
	return f.Keys, nil
}

func (p *peer) options() transfer.Options {
	return transfer.Options{Name: "main", Vault: p.Vault.ID(), Genesis: record.ID(p.Vault.Ledger().Docs.Founder.Leaf)}
}

// emptyNode returns the disk of a node without vaults.
func emptyNode(t *testing.T) *fsx.Mem {
	mem := fsx.NewMem()
	dir := fsx.NewDir(mem, nil)
	if err := errors.Join(dir.MakeFolder(vaultdir.VaultsName), dir.MakeFolder(vaultdir.ClusterName)); err != nil {
		t.Fatal(err)
	}
	return mem
}

// copyTo is one run of a node that copies the vault.
func copyTo(d fsx.Disk, from transfer.Peer, o transfer.Options) (transfer.Result, error) {
	s, err := store.Open(context.Background(), ScriptHost(d, 7), ScriptOptions(), nil)
	if err != nil {
		return transfer.Result{}, err
	}
	defer s.Close()
	return transfer.Copy(context.Background(), s, from, o)
}

// isCopy demands a vault that passes a check, has the peer's head, needs no repair at startup, and can sign.
func (p *peer) isCopy(d fsx.Disk) error {
	if _, err := d.Stat("vaults/.new-copy-main"); err == nil {
		return errors.New("the folder of the copy is left")
	}
	s, err := store.Open(context.Background(), ScriptHost(d, 8), ScriptOptions(), nil)
	if err != nil {
		return err
	}
	v, err := s.Vault(context.Background(), "main")
	if err == nil {
		if st := v.Status(); v.View().Head() != p.Vault.View().Head() || len(st.Recovered)+len(st.Notes) > 0 {
			err = fmt.Errorf("the copy has the status %+v", st)
		}
	}
	if err == nil {
		_, err = CommitGroup(v, Put("written", "to the copy"))
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	if r := CheckAll(p.T, d, true); len(r.Findings) > 0 {
		return fmt.Errorf("check finds %v", r.Findings)
	}
	return nil
}

func (p *peer) mustCopy(d fsx.Disk, o transfer.Options) transfer.Result {
	p.T.Helper()
	r, err := copyTo(d, p, o)
	if err == nil {
		err = p.isCopy(d)
	}
	if err != nil {
		p.T.Fatal(err)
	}
	return r
}

func TestCopy(t *testing.T) {
	p := newPeer(t)
	if r := p.mustCopy(emptyNode(t), p.options()); r.Size < 256 || r.Replayed > 32 {
		t.Errorf("%d of %d records were replayed", r.Replayed, r.Size)
	}
	o := p.options()
	o.Rebuild = true
	if r := p.mustCopy(emptyNode(t), o); r.Replayed != r.Size {
		t.Errorf("a rebuild has replayed %d of %d records", r.Replayed, r.Size)
	}
	young := &peer{Script: NewScript(t, fsx.NewMem(), nil)}
	defer young.Close()
	young.mustCopy(emptyNode(t), young.options())
}

// refused demands that a copy from a lying peer fails, and that the next one from an honest peer works.
func (p *peer) refused(what string, o transfer.Options, again bool) {
	p.T.Helper()
	d := emptyNode(p.T.(*testing.T))
	if _, err := copyTo(d, p, o); !errors.Is(err, base.ErrDamaged) {
		p.T.Errorf("%s: the error is %v", what, err)
	}
	if _, err := d.Stat("vaults/main"); err == nil {
		p.T.Fatalf("%s: the vault was installed", what)
	}
	if p.list, p.send, p.keys = nil, nil, nil; again {
		p.mustCopy(d, p.options())
	}
}

func TestWrongByte(t *testing.T) {
	p := newPeer(t)
	kinds := map[string]string{} // the last file of each folder
	p.send = func(part transfer.Part, b []byte) ([]byte, error) {
		kind := part.Name[:strings.LastIndex(part.Name, "/")]
		if part.Block != nil {
			kind = fmt.Sprint("sealed ", part.Block.Number == nil)
		}
		kinds[kind] = max(kinds[kind], part.Name)
		return b, nil
	}
	p.mustCopy(emptyNode(t), p.options())
	if len(kinds) != 9 {
		t.Fatalf("the copy has read %v", kinds)
	}
	for _, name := range slices.Sorted(maps.Values(kinds)) {
		for _, at := range []int{0, 1, 2} {
			p.send = func(part transfer.Part, b []byte) ([]byte, error) {
				if part.Name == name {
					b[(len(b)-1)*at/2] ^= 1
				}
				return b, nil
			}
			p.refused(fmt.Sprint(name, " at ", at, "/2"), p.options(), at == 1)
		}
	}
}

// These files and listings are well formed, and still not the vault's.
func TestLyingPeer(t *testing.T) {
	p := newPeer(t)
	older, err := p.Listing(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	p.Group(Put("newer", "record"))
	for what, change := range map[string]func(*transfer.Listing){
		"an older checkpoint": func(l *transfer.Listing) { l.Checkpoint = older.Checkpoint },
		"no signature":        func(l *transfer.Listing) { l.Checkpoint, _, _ = bytes.Cut(l.Checkpoint, []byte("—")) },
		"a shorter log":       func(l *transfer.Listing) { l.Log = l.Log[:len(l.Log)-1] },
		"no open blocks":      func(l *transfer.Listing) { l.Open = nil },
		"a key as a log file": func(l *transfer.Listing) { l.Log[0].Name = vaultdir.LogKey },
		"a missing file":      func(l *transfer.Listing) { l.State[0].Name = "state/99999999.pages" },
	} {
		p.list = change
		p.refused(what, p.options(), false)
	}

	other, err := proof.GenerateKeys(p.Vault.Origin(), ScriptHost(nil, 77).Rand)
	if err != nil {
		t.Fatal(err)
	}
	p.keys = func(k *proof.Keys) { *k = other }
	p.refused("other keys", p.options(), false)
	p.keys = func(k *proof.Keys) { k.Log.SKey = other.Log.SKey }
	p.refused("another private key", p.options(), false)

	o := p.options()
	o.Genesis[0]++
	p.refused("another first record", o, false)
}

// An open block has no hash in the log. One of these artifacts is before the end of the index, and one after it.
func TestForgedArtifact(t *testing.T) {
	p := &peer{Script: NewScript(t, fsx.NewMem(), func(g *record.Genesis) { g.RunOps = 12 })}
	defer p.Close()
	p.Group(Put("indexed", "forge me"))
	p.Group(Wide("ends the run", 12))
	p.Settle()
	p.Group(Put("last", "replace me"))
	p.Settle()
	forge := func(old, forged string) {
		frame := func(s string) []byte {
			return block.AppendFrame(nil, block.Artifact{ID: record.IDOf([]byte(s)), Bytes: []byte(s)})
		}
		p.send = func(_ transfer.Part, b []byte) ([]byte, error) {
			return bytes.Replace(b, frame(old), frame(forged), 1), nil
		}
		p.refused("another artifact in an open block than "+old, p.options(), true)
	}
	forge("forge me", "forgery!")
	forge("replace me", "a forgery!")
}

// A twin has the same id and keys, and another history. Its pages and segments are consistent in themselves.
func TestFilesOfAnotherHistory(t *testing.T) {
	var twins [2]*peer
	for i := range twins {
		twins[i] = &peer{Script: NewScript(t, fsx.NewMem(), Small)}
		defer twins[i].Close()
		twins[i].Grow(1 + i)
		twins[i].Settle()
	}
	lists, err := twins[1].Listing(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range []string{"state/", "index/"} {
		from := &mixed{twins[0], twins[1], folder}
		twins[0].list = func(l *transfer.Listing) {
			if folder == "state/" {
				l.State = lists.State
			} else {
				l.Index = lists.Index
			}
		}
		if _, err := copyTo(emptyNode(t), from, twins[0].options()); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "root") {
			t.Errorf("with %s of another history the error is %v", folder, err)
		}
	}
}

// mixed sends the files of one folder from another vault.
type mixed struct {
	*peer
	other  *peer
	folder string
}

func (m *mixed) Open(ctx context.Context, p transfer.Part) (io.ReadCloser, error) {
	if strings.HasPrefix(p.Name, m.folder) {
		return m.other.Open(ctx, p)
	}
	return m.peer.Open(ctx, p)
}

// The peer seals its open blocks, merges its segments and removes its pages after each of its first listings.
func TestCopyBesideAWriter(t *testing.T) {
	p, listings := newPeer(t), 0
	p.list = func(*transfer.Listing) {
		if listings++; listings <= 2 {
			p.Fill(fmt.Sprint("more", listings))
			p.Fill(fmt.Sprint("yet more", listings))
			p.Close() // removes the pages that maps in memory still pin
			p.Reopen()
		}
	}
	if p.mustCopy(emptyNode(t), p.options()); listings != 3 {
		t.Errorf("the copy took %d listings, expected 3", listings)
	}
}

func TestLostPeerResumes(t *testing.T) {
	p, lost := newPeer(t), errors.New("the peer is gone")
	whole := p.mustCopy(emptyNode(t), p.options()).Received
	var sent int64
	p.send = func(_ transfer.Part, b []byte) ([]byte, error) {
		if sent += int64(len(b)); sent > whole*9/10 {
			return nil, lost
		}
		return b, nil
	}
	d := emptyNode(t)
	if _, err := copyTo(d, p, p.options()); !errors.Is(err, lost) {
		t.Fatal(err)
	}
	p.send = nil
	if rest := p.mustCopy(d, p.options()).Received; rest > whole/2 {
		t.Errorf("%d of %d bytes were sent again", rest, whole)
	}
}

func TestFullDisk(t *testing.T) {
	p := newPeer(t)
	for room := int64(1); ; room *= 2 {
		mem, writes := emptyNode(t), atomic.Int64{}
		_, err := copyTo(fsx.Fault(mem, func(c fsx.Call) error {
			if c.Op == "write" && writes.Add(1) > room {
				return fsx.ErrNoSpace
			}
			return nil
		}), p, p.options())
		if err == nil {
			return
		}
		if left, _ := mem.ReadDir("vaults"); !errors.Is(err, base.ErrFull) || len(left) > 0 {
			t.Fatalf("after %d writes the error is %v, and %v is left", room, err, left)
		}
	}
}

// After a power cut at any point the vault is there and whole, or the copy resumes.
func TestPowerCut(t *testing.T) {
	p := &peer{Script: BackedUpVault(t, fsx.NewMem())}
	defer p.Close()
	p.Settle()
	mem := emptyNode(t)
	mem.Record()
	if _, err := copyTo(mem, p, p.options()); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	EachCrash(t, mem, 2, func(state *fsx.CrashState, _ int) error {
		mu.Lock()
		defer mu.Unlock()
		if _, err := state.Disk.Stat("vaults/main"); err != nil {
			if _, err := copyTo(state.Disk, p, p.options()); err != nil {
				return err
			}
		}
		return p.isCopy(state.Disk)
	})
}

// The root of a segment covers its ids, also when the peer has dropped them.
func TestDroppedIDs(t *testing.T) {
	p := newPeer(t)
	drop := func(wrong byte) func(*transfer.Listing) {
		return func(l *transfer.Listing) {
			i := slices.IndexFunc(l.Index, func(f transfer.File) bool { return strings.HasPrefix(f.Name, "index/ids/") })
			sum := record.IDOf(ReadAll(p.disk, "vaults/main/"+l.Index[i].Name))
			sum[0] ^= wrong
			l.Dropped[l.Index[i].Name] = sum
			l.Index = slices.Delete(l.Index, i, i+1)
		}
	}
	p.list = drop(1)
	p.refused("a wrong hash", p.options(), false)
	p.list = drop(0)
	if _, err := copyTo(emptyNode(t), p, p.options()); err != nil {
		t.Error(err)
	}
}

// A peer sends the second copies of artifacts that have rotted in a sealed and in an open block.
func TestPeerWithSecondCopies(t *testing.T) {
	p := &peer{disk: fsx.NewMem()}
	p.Script = NewScript(t, p.disk, nil)
	defer p.Close()
	p.Group(Put("sealed", "rots in a sealed block"))
	if _, err := p.Vault.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.Group(Put("open", "rots in an open block"))
	p.Settle()
	for _, name := range FilesBelow(t, p.disk, "vaults/main/blocks") {
		if at := bytes.Index(ReadAll(p.disk, name), []byte("rots in")); at >= 0 {
			Overwrite(t, p.disk, name, int64(at), []byte("R"))
		}
	}
	p.refused("rotten blocks", p.options(), false)
	p.Group(Put("again", "rots in a sealed block", "and again", "rots in an open block"))
	p.mustCopy(emptyNode(t), p.options())
}

func TestSendsNoKeys(t *testing.T) {
	v := BackedUpVault(t, fsx.NewMem())
	defer v.Close()
	for _, name := range []string{vaultdir.LogKey, "log/../" + vaultdir.LogKey, "meta/keys/data/master", "wal/wal-0", ""} {
		if err := transfer.Send(v.Vault.Ledger(), transfer.Part{File: transfer.File{Name: name, Size: 10}}, io.Discard); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("%q: %v", name, err)
		}
	}
}
