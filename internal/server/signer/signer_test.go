//go:build !wasip1

package signer

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/local"
)

// desk is a signer process and its folder.
type desk struct {
	t      testing.TB
	dir    string
	socket string
	end    func()
	calls  atomic.Int64 // connections that came in
}

// counted counts connections.
type counted struct {
	net.Listener
	n *atomic.Int64
}

func (l *counted) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.n.Add(1)
	}
	return c, err
}

// newDesk moves the signing keys of a store's vaults to a signer, which begins where they are.
func newDesk(t testing.TB, store string, vaults ...string) *desk {
	t.Helper()
	d := &desk{t: t, dir: filepath.Join(t.TempDir(), "signer")}
	d.socket = filepath.Join(filepath.Dir(d.dir), "s")
	check(t, os.Mkdir(d.dir, 0o700))
	for _, vault := range vaults {
		for _, name := range []string{"log", "cosigner"} {
			check(t, os.Rename(filepath.Join(store, "vaults", vault, "meta/keys/priv", name+".skey"), filepath.Join(d.dir, vault+"-"+name+".skey")))
		}
	}
	for _, vault := range vaults {
		d.accept(filepath.Join(store, "vaults", vault))
	}
	d.start()
	t.Cleanup(func() { d.end() })
	return d
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (d *desk) open() (*Signer, base.Host) {
	d.t.Helper()
	host, err := local.Host(d.dir)
	check(d.t, err)
	s, err := OpenWithDevices(host, base.Options{})
	check(d.t, err)
	return s, host
}

// accept takes the checkpoint of a vault's folder.
func (d *desk) accept(vault string) {
	d.t.Helper()
	s, host := d.open()
	note, err := os.ReadFile(filepath.Join(vault, "checkpoint"))
	check(d.t, err)
	_, _, err = s.Accept(note)
	check(d.t, errors.Join(err, s.Close(), host.Close()))
}

func (d *desk) start() {
	d.t.Helper()
	s, host := d.open()
	l, err := net.Listen("unix", d.socket)
	check(d.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	l = &counted{l, &d.calls}
	go func() { ended <- s.Serve(ctx, l, slog.New(slog.DiscardHandler)) }()
	d.end = func() {
		d.end = func() {}
		cancel()
		if err := errors.Join(<-ended, s.Close(), host.Close()); err != nil {
			d.t.Error(err)
		}
	}
}

// newStore makes a store with some vaults, closed.
func newStore(t testing.TB, vaults ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "store")
	s, err := local.Create(t.Context(), dir, base.CreateOptions{Vault: vaults[0]}, base.Options{})
	check(t, err)
	for _, name := range vaults[1:] {
		_, err := s.CreateVault(t.Context(), base.CreateOptions{Vault: name})
		check(t, err)
	}
	check(t, s.Close())
	return dir
}

func (d *desk) vault(store, name string) (*vault.Vault, func() error, error) {
	s, err := local.Open(context.Background(), store, base.Options{Signer: NewClient(d.socket), SnapshotCommits: -1, SnapshotEvery: -1})
	if err != nil {
		return nil, nil, err
	}
	v, err := s.Vault(context.Background(), name)
	if err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	return v, s.Close, nil
}

func put(v *vault.Vault, key string) (*vault.Receipt, error) {
	tx := &vault.Tx{Actor: "me", ID: key}
	tx.Put([]byte(key), vault.Bytes([]byte(key)), vault.PutOptions{})
	return v.Commit(context.Background(), tx)
}

// TestTwoCopies: of two copies of a vault that are written only one gets signatures, and one that was
// put back gets none until a person says so.
func TestTwoCopies(t *testing.T) {
	store := newStore(t, "main")
	d := newDesk(t, store, "main")
	old := filepath.Join(t.TempDir(), "old")
	check(t, os.CopyFS(old, os.DirFS(store)))
	one, closeOne, err := d.vault(store, "main")
	check(t, err)
	two, closeTwo, err := d.vault(old, "main") // at this moment they are the same
	check(t, err)
	r, err := put(one, "first")
	check(t, err)
	keys := one.VKeys()
	verifier, err := proof.NewVerifier(keys[0])
	check(t, err)
	file, err := r.Proof()
	check(t, err)
	if _, err := verifier.Verify(file); err != nil {
		t.Errorf("what was signed elsewhere: %v", err)
	}
	if _, err := put(two, "second"); !errors.Is(err, base.ErrRefused) || !strings.Contains(err.Error(), r.Root.String()) || !strings.Contains(err.Error(), two.View().Head().Root.String()) && !strings.Contains(err.Error(), "size 4") {
		t.Errorf("a second history: %v", err)
	}
	_ = closeTwo() // it is poisoned
	_, err = put(one, "third")
	check(t, errors.Join(err, closeOne()))
	// What was put back has less than was signed, and a group that was never signed.
	if _, _, err := d.vault(old, "main"); !errors.Is(err, base.ErrRefused) {
		t.Errorf("a vault that was rolled back: %v", err)
	}
	if s, err := local.Open(t.Context(), old, base.Options{ReadOnly: true, Signer: NewClient(d.socket)}); err != nil {
		t.Error(err)
	} else if v, err := s.Vault(t.Context(), "main"); err != nil || v.View().Size() != 2 {
		t.Errorf("what it had published is read all the same: %v", errors.Join(err, s.Close()))
	} else {
		check(t, s.Close())
	}
	d.end()
	d.accept(filepath.Join(old, "vaults/main"))
	d.start()
	two, closeTwo, err = d.vault(old, "main")
	check(t, err)
	_, err = put(two, "fourth")
	check(t, errors.Join(err, closeTwo()))
	if _, _, err := d.vault(store, "main"); !errors.Is(err, base.ErrRefused) {
		t.Errorf("the copy that was given up: %v", err)
	}
}

// TestManyVaults: the vaults of a store share one connection, and each has a history of its own.
func TestManyVaults(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	store := newStore(t, names...)
	d := newDesk(t, store, names...)
	s, err := local.Open(t.Context(), store, base.Options{Signer: NewClient(d.socket)})
	check(t, err)
	var all sync.WaitGroup
	for _, name := range names {
		v, err := s.Vault(t.Context(), name)
		check(t, err)
		all.Go(func() {
			for n := range 20 {
				if _, err := put(v, fmt.Sprint(n)); err != nil {
					t.Errorf("vault %s: %v", name, err)
				}
			}
		})
	}
	all.Wait()
	check(t, s.Close())
	if n := d.calls.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

// TestSignerAway: while the signer is away nothing is acknowledged, and writing goes on by itself when it is back.
func TestSignerAway(t *testing.T) {
	store := newStore(t, "main")
	d := newDesk(t, store, "main")
	v, end, err := d.vault(store, "main")
	check(t, err)
	first, err := put(v, "first")
	check(t, err)
	d.end()
	size := v.View().Size()
	if _, err := put(v, "away"); !errors.Is(err, base.ErrNoSigner) || errors.Is(err, base.ErrUnknown) {
		t.Errorf("without a signer: %v", err)
	}
	if v.View().Size() != size {
		t.Errorf("it grew to %d", v.View().Size())
	}
	d.start()
	_, err = put(v, "away")
	check(t, err)
	again, err := put(v, "first") // a receipt of an older size, signed once more
	check(t, err)
	if !again.Replayed || !bytes.Equal(again.Checkpoint, first.Checkpoint) {
		t.Errorf("the first receipt again is %s, was %s", again.Checkpoint, first.Checkpoint)
	}
	w, err := v.View().Cosigned()
	check(t, err)
	if n, err := proof.ParseNote(w.Checkpoint()); err != nil || len(n.Sigs) != 2 {
		t.Errorf("cosigned is %s: %v", w.Checkpoint(), err)
	}
	check(t, end())
}

// TestSignerPurposes: a checkpoint is signed as one alone, and so is a document; an actor's request never.
func TestSignerPurposes(t *testing.T) {
	d := newDesk(t, newStore(t, "main"), "main")
	c := NewClient(d.socket)
	keys, err := c.VKeys()
	check(t, err)
	var key, other proof.VKey
	for _, text := range keys {
		k, err := proof.ParseVKey(text)
		check(t, err)
		if k.Type() == proof.TypeEd25519 {
			key = k
		} else {
			other = k
		}
	}
	doc := &record.Document{Kind: record.KindPolicy, Number: 1, Doc: record.IDOf(nil)}
	good := doc.SignedMessage(record.VaultID{1}, 0, merkle.LeafHash(nil))
	sig, err := c.SignDocument(key, good)
	if err = errors.Join(err, key.VerifyMessage(good, sig)); err != nil {
		t.Errorf("a document: %v", err)
	}
	head := headOf(key.Name(), 7)
	for name, message := range map[string][]byte{
		"a checkpoint":  head.Text(),
		"a request":     record.SigMessage(record.VaultID{1}, record.IDOf(nil)),
		"a cosignature": append([]byte("cosignature/v1\ntime 1\n"), head.Text()...),
		"both":          append(bytes.Clone(good), head.Text()...),
		"nothing":       nil,
	} {
		if sig, err := c.SignDocument(key, message); !errors.Is(err, base.ErrRefused) {
			t.Errorf("%s as a document: %v, %v", name, sig, err)
		}
	}
	if _, err := c.SignDocument(other, good); !errors.Is(err, base.ErrRefused) {
		t.Errorf("with the second key: %v", err)
	}
	none := func(uint64, uint64) ([]merkle.Hash, error) { return nil, nil }
	for name, head := range map[string]proof.Checkpoint{
		"greater, unproven": head, "smaller": headOf(key.Name(), 1), "same size": headOf(key.Name(), 2), "another log": headOf("other.example/log", 2),
	} {
		for _, k := range []proof.VKey{key, other} {
			if sig, err := c.SignCheckpoint(k, head, 0, none); !errors.Is(err, base.ErrRefused) {
				t.Errorf("%s: %v, %v", name, sig, err)
			}
		}
	}
}

// TestGarbage: whatever comes over the socket, the signer goes on.
func TestGarbage(t *testing.T) {
	store := newStore(t, "main")
	d := newDesk(t, store, "main")
	v, end, err := d.vault(store, "main")
	check(t, err)
	for i, text := range []string{
		"", "\n\n\n", strings.Repeat("x", 1<<20), "POST /sign-checkpoint HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n\r\n" + strings.Repeat("y", 1<<20),
		"POST /sign-checkpoint HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nkey \n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + rand.Text(), "POST /sign-document HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nkey",
	} {
		c, err := net.Dial("unix", d.socket)
		check(t, err)
		_, _ = io.WriteString(c, text) // it may hang up in the middle
		if i%2 == 0 {
			check(t, c.(*net.UnixConn).CloseWrite())
			answer, _ := io.ReadAll(c)
			if bytes.Contains(answer, []byte(" 200 ")) {
				t.Errorf("%.40q was answered with %s", text, answer)
			}
		}
		check(t, c.Close())
		_, err = put(v, fmt.Sprint(i))
		check(t, err)
	}
	check(t, end())
}

func FuzzPetition(f *testing.F) {
	p := petition{key: "a+01234567", time: 1, old: 2, path: []merkle.Hash{{1}, {2}}, head: headOf("a", 5)}
	f.Add(p.append(nil))
	p.path = nil
	f.Add(p.append(nil))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := parsePetition(text)
		if err == nil && !bytes.Equal(p.append(nil), text) {
			t.Errorf("%q is spelled %q", text, p.append(nil))
		}
	})
}
