package mesh_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"graven/internal/cluster/mesh"
)

// TestRefused has nodes call that may not come in. Each time the log of the one that is called
// must say why, and that of the caller must too, as far as it can know.
func TestRefused(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	old, oldKey := ca.issue(t, "a", time.Now().Add(-48*time.Hour))
	foreign, foreignKey := other.issue(t, "a", time.Now())
	both := append(bytes.Clone(ca.cert), other.cert...)
	for _, c := range []struct {
		name   string
		who    mesh.Identity
		change func(*mesh.Options)
		speaks uint16
		called []string // words in the log of b
		caller []string // and in that of the node that calls
	}{
		{"another authority", identity(t, foreign, foreignKey, both), nil, 1, []string{"unknown authority"}, []string{"peer=b", "tls"}},
		{"expired", identity(t, old, oldKey, ca.cert), nil, 1, []string{"certificate has expired"}, []string{"peer=b", "expired certificate"}},
		{"another name", ca.identity(t, "mallory"), nil, 1, []string{"node mallory claims to be node 1, but that id belongs to a"}, []string{"node mallory claims"}},
		{"the id of another", ca.identity(t, "a"), func(o *mesh.Options) { o.Node = 3 }, 1, []string{"node a claims to be node 3, but that id belongs to c"}, []string{"node a claims"}},
		{"the id of the one that is called", ca.identity(t, "a"), func(o *mesh.Options) { o.Node = 2 }, 1, []string{"claims to be node 2, which is this node"}, []string{"which is this node"}},
		{"an unknown id", ca.identity(t, "a"), func(o *mesh.Options) { o.Node = 9 }, 1, []string{"this node has no peer 9", "must join the cluster first"}, []string{"no peer 9"}},
		{"another cluster", ca.identity(t, "a"), func(o *mesh.Options) { o.Cluster[3] = 0xee }, 1, []string{"node a belongs to cluster", "c10000ee"}, []string{"belongs to cluster"}},
		{"another protocol", ca.identity(t, "a"), nil, 2, []string{"supports protocols 1-1 and the other node supports 2-2"}, []string{"none in common"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := start(t, 2, ca.identity(t, "b"), nil)
			b.SetPeer(1, "127.0.0.1:1", "a")
			b.SetPeer(3, "127.0.0.1:1", "c")
			a := startSpeaking(t, 1, c.who, c.speaks, c.speaks, c.change)
			a.SetPeer(8, b.address, "b") // whatever a thinks of b's id
			a.Send(8, []byte("let me in"))
			b.log.says(t, c.called...)
			a.log.says(t, c.caller...)
			b.Close()
			if len(b.frames) > 0 || a.Peers()[0].Connected {
				t.Errorf("it came in: %+v", a.Peers())
			}
		})
	}
}

// TestImpostor has a node answer at the address of another.
func TestImpostor(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	alias, aliasKey := ca.issue(t, "mallory", time.Now(), "b", "127.0.0.1") // a host may be called as a node is
	foreign, foreignKey := other.issue(t, "b", time.Now())
	for _, c := range []struct {
		name string
		who  mesh.Identity
		says string
	}{
		{"another name", ca.identity(t, "mallory"), "valid for mallory, not b"},
		{"another node with the name of its host", identity(t, alias, aliasKey, ca.cert), "the certificate belongs to node mallory, not to b"},
		{"another authority", identity(t, foreign, foreignKey, ca.cert), "unknown authority"},
	} {
		t.Run(c.name, func(t *testing.T) {
			impostor := start(t, 2, c.who, nil)
			a := start(t, 1, ca.identity(t, "a"), nil)
			impostor.SetPeer(1, a.address, "a")
			a.SetPeer(2, impostor.address, "b")
			a.Send(2, []byte("a secret"))
			a.log.says(t, "peer=b", c.says)
			impostor.Close()
			if len(impostor.frames) > 0 {
				t.Error("it was told a secret")
			}
		})
	}
}

// TestNewProtocol has releases meet that have only one protocol in common.
func TestNewProtocol(t *testing.T) {
	ca := newAuthority(t)
	a, b := startSpeaking(t, 1, ca.identity(t, "a"), 1, 3, nil), startSpeaking(t, 2, ca.identity(t, "b"), 3, 5, nil)
	introduce(a, b)
	b.hears(t, a, "new")
	a.hears(t, b, "old")
	if x, y := a.status(t, b).Protocol, b.status(t, a).Protocol; x != 3 || y != 3 {
		t.Errorf("they speak %d and %d", x, y)
	}
}

// TestRemovedPeer removes a peer that is connected.
func TestRemovedPeer(t *testing.T) {
	ca := newAuthority(t)
	// With so much patience a does not ask by itself whether it is still welcome.
	a, b := start(t, 1, ca.identity(t, "a"), func(o *mesh.Options) { o.Quiet = time.Hour }), start(t, 2, ca.identity(t, "b"), nil)
	introduce(a, b)
	b.hears(t, a, "before")
	b.RemovePeer(1)
	eventually(t, "a hears that it was removed", func() bool { return strings.Contains(a.status(t, b).Problem, "must join the cluster first") })
	if len(b.Peers()) != 0 {
		t.Errorf("b still knows %+v", b.Peers())
	}
	b.SetPeer(1, a.address, "a")
	b.hears(t, a, "after")
}

// good is a frame as node 1 sends it, byte for byte: if it must change, so must the protocol.
const good = "\x00\x00\x00\x02\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\xc1\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01hi"

// poster returns a way to send node 1's requests to b without a mesh, each over a connection of
// its own. It returns the status and the text of the answer, or the error.
func poster(t *testing.T, ca authority, b *node) func(path string, body io.Reader) string {
	cert, key := ca.issue(t, "a", time.Now())
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.cert)
	return func(path string, body io.Reader) string {
		transport := &http.Transport{
			TLSClientConfig:   &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, ServerName: "b"},
			ForceAttemptHTTP2: true,
		}
		defer transport.CloseIdleConnections()
		r, err := http.NewRequest(http.MethodPost, "https://"+b.address+path, body)
		if err != nil {
			return err.Error()
		}
		r.Header = http.Header{"Graven-Cluster": {"c1000000000000000000000000000001"}, "Graven-Node": {"1"}, "Graven-Protocols": {"1-1"}}
		answer, err := transport.RoundTrip(r)
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if err != nil {
			return err.Error()
		}
		return answer.Status + ": " + string(text)
	}
}

// TestOneStream has a peer come again while its earlier connection seems to stand, and a frame
// of that is still at work.
func TestOneStream(t *testing.T) {
	ca := newAuthority(t)
	begun, free := make(chan string), make(chan struct{})
	b := start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		o.Receive = func(_ mesh.NodeID, frame []byte) { begun <- string(frame); <-free }
	})
	b.SetPeer(1, "127.0.0.1:1", "a")
	post := poster(t, ca, b)
	first, second := make(chan string, 1), make(chan string, 1)
	body, sender := io.Pipe() // never ends by itself
	go func() { first <- post("/frames", body) }()
	if _, err := io.WriteString(sender, good); err != nil {
		t.Fatal(err)
	}
	if f := <-begun; f != "hi" {
		t.Fatalf("the first frame is %q", f)
	}
	go func() { second <- post("/frames", strings.NewReader(good[:32]+"ho")) }()
	select {
	case f := <-begun:
		t.Fatalf("frame %q came while the one before was at work", f)
	case <-time.After(100 * time.Millisecond): // long enough for a fault to show; nothing waits for it
	}
	free <- struct{}{}
	if f := <-begun; f != "ho" {
		t.Fatalf("the second frame is %q", f)
	}
	free <- struct{}{}
	if got := <-first; !strings.Contains(got, "a newer connection has replaced this one") {
		t.Errorf("the first connection is told %q", got)
	}
	if got := <-second; got != "200 OK: " {
		t.Errorf("the second connection is told %q", got)
	}
}

// TestHostileFrames sends what are no frames, with a good certificate.
func TestHostileFrames(t *testing.T) {
	ca := newAuthority(t)
	b := start(t, 2, ca.identity(t, "b"), nil)
	b.SetPeer(1, "127.0.0.1:1", "a")
	post := poster(t, ca, b)
	for _, c := range []struct{ name, body, says string }{
		{"text", "GET / HTTP/1.1 and so on and so forth", "claims to have 1195725856 bytes"},
		{"torn", good + good[:33], "unexpected EOF"},
		{"for another", good[:15] + "\x03" + good[16:], "claims to be from node 3, but arrived on a connection from node 1"},
		{"of another cluster", good[:31] + "\x02hi", "belongs to cluster c1000000000000000000000000000002"},
		{"of another protocol", good[:5] + "\x09" + good[6:], "uses protocol 9"},
		{"of another time", good[:7] + "\x01" + good[8:], "expected zero"},
	} {
		if got := post("/frames", strings.NewReader(c.body)); !strings.HasPrefix(got, "400 ") || !strings.Contains(got, c.says) {
			t.Errorf("%s: the answer is %q", c.name, got)
		}
	}
	if got := post("/frames", strings.NewReader(good)); got != "200 OK: " {
		t.Errorf("a good frame: the answer is %q", got)
	}
	if got := post("/elsewhere", nil); !strings.HasPrefix(got, "404 ") {
		t.Errorf("without a handler: the answer is %q", got)
	}
	b.Close()
	close(b.frames)
	for f := range b.frames {
		if f != (frame{1, "hi"}) {
			t.Errorf("this came as a frame: %+v", f)
		}
	}
}
