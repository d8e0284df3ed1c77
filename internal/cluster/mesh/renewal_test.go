package mesh_test

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/mesh"
)

func (a authority) bound(t testing.TB, id mesh.NodeID, name string, from time.Time, validity time.Duration) (cert, key []byte) {
	t.Helper()
	cert, key, err := mesh.Issue(rand.Reader, from, a.cert, a.key, id, name, nil, validity)
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

// TestRenewal swaps a node's files through a symbolic link, as Kubernetes does.
func TestRenewal(t *testing.T) { synctest.Test(t, testRenewal) }

func testRenewal(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("skipped: symbolic links need privileges here")
	}
	const year = 365 * 24 * time.Hour
	ca, other, now := newAuthority(t), newAuthority(t), time.Now()
	link := files{filepath.Join(t.TempDir(), "data")}
	swap := func(cert, key, authorities []byte) {
		f := files{t.TempDir()}
		f.write(t, "node.crt", cert)
		f.write(t, "node.key", key)
		f.write(t, "ca.crt", authorities)
		if err := errors.Join(os.Symlink(f.dir, link.dir+".new"), os.Rename(link.dir+".new", link.dir)); err != nil {
			t.Fatal(err)
		}
	}
	cert, key := ca.bound(t, 1, "a", now, time.Hour)
	swap(cert, key, ca.cert)
	who, err := link.load()
	if err != nil {
		t.Fatal(err)
	}
	network := new(memory)
	a := network.start(t, 1, who, func(o *mesh.Options) { o.CheckRenewals, o.Quiet = true, 20*time.Millisecond })
	a.log.says(t, "certificate expires", "graven cluster renew")

	before := who.Expires()
	for says, bad := range map[string]func(){
		"for node b":       func() { cert, key := ca.bound(t, 1, "b", now, year); swap(cert, key, ca.cert) },
		"for another node": func() { cert, key := ca.bound(t, 2, "a", now, year); swap(cert, key, ca.cert) },
		"expired":          func() { cert, key := ca.bound(t, 1, "a", now.Add(-year), time.Hour); swap(cert, key, ca.cert) },
		"did not trust":    func() { cert, key := other.bound(t, 1, "a", now, year); swap(cert, key, other.cert) },
		"does not match":   func() { cert, _ := ca.bound(t, 1, "a", now, year); swap(cert, key, ca.cert) },
		"PEM data":         func() { swap(cert[:len(cert)/2], key, ca.cert) },
	} {
		bad()
		a.log.says(t, "the old ones stay in use", says)
		if !who.Expires().Equal(before) {
			t.Fatalf("%s: the certificate is in use", says)
		}
	}

	// The authority is extended too. The peer still has its first certificate.
	first := ca
	if ca.cert, err = mesh.ExtendAuthority(rand.Reader, now.Add(time.Minute), ca.cert, ca.key); err != nil {
		t.Fatal(err)
	}
	cert, key = ca.bound(t, 1, "a", now, year)
	swap(cert, key, ca.cert)
	a.log.says(t, "loaded new certificates")
	if e := who.Expiry(); e.Warning(now) != "" || !strings.Contains(mesh.Expiry{Node: e.Node, Authority: now}.Warning(now), "authority") {
		t.Errorf("the warnings of %+v are wrong", e)
	}
	b := network.start(t, 2, first.identity(t, "b"), nil)
	for from, to := range map[*node]*node{a: b, b: a} {
		if err := from.Probe(t.Context(), mesh.Peer{ID: to.id, Name: to.name, Address: to.address}); err != nil {
			t.Error(err)
		}
	}
}

// TestNameUsedAgain: the certificate of a removed node is of no use for a new node of its name.
func TestNameUsedAgain(t *testing.T) {
	ca := newAuthority(t)
	for _, id := range []mesh.NodeID{0, 2} { // release 0.1.0 issued certificates without an id
		cert, key := ca.bound(t, id, "b", time.Now(), time.Hour)
		a, removed := start(t, 1, ca.identity(t, "a"), nil), start(t, 3, identity(t, cert, key, ca.cert), nil)
		a.Set(mesh.Peer{ID: 3, Name: "b", Address: removed.address, Bound: true})
		removed.SetPeer(1, a.address, "a")
		a.log.says(t, "a node was refused", "another node of that name")
		a.log.says(t, "cannot be reached", "another node of that name")
	}
}

// TestFormerAddress keeps a peer whose address is mistyped as that of another node.
func TestFormerAddress(t *testing.T) {
	ca := newAuthority(t)
	a, b, c := start(t, 1, ca.identity(t, "a"), nil), start(t, 2, ca.identity(t, "b"), nil), start(t, 3, ca.identity(t, "c"), nil)
	introduce(a, b)
	wrong := mesh.Peer{ID: 2, Name: "b", Address: c.address, Former: b.address}
	if err := a.Probe(t.Context(), wrong); !errors.Is(err, mesh.ErrWrongPeer) {
		t.Errorf("the probe says %v", err)
	}
	a.Set(wrong)
	b.hears(t, a, "still there")
}

func TestStranger(t *testing.T) {
	ca, told := newAuthority(t), make(chan mesh.NodeID, 1)
	a := start(t, 1, ca.identity(t, "a"), func(o *mesh.Options) {
		o.Stranger = func(id mesh.NodeID, _ string) {
			select {
			case told <- id:
			default:
			}
		}
	})
	cert, key := ca.bound(t, 2, "b", time.Now(), time.Hour)
	start(t, 2, identity(t, cert, key, ca.cert), nil).SetPeer(1, a.address, "a")
	eventually(t, "a stranger is reported", func() bool { return len(told) == 1 })
}
