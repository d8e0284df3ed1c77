package device_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh/agent"

	"graven/internal/format/proof"
	"graven/internal/server/signer/device"
	"graven/internal/server/signer/device/devicetest"
	"graven/internal/testkit/savedtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func vector(name string) string { return string(must(os.ReadFile("testdata/" + name + ".keyref"))) }

func fails(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, expected %v with %q", err, kind, text)
	}
}

func TestReferenceVectors(t *testing.T) {
	t.Parallel()
	vkey := must(proof.ParseVKey("example.com/ledger+84b45cea+Ae3vrGI7rPUoVFTK1AzdLCBPIgGCWV/iAw7Xl3LaUYdC"))
	for name, want := range map[string]device.Reference{
		"agent": {VKey: vkey, Agent: "/run/hsm/agent socket"},
		"transit": {
			VKey: vkey, Transit: "https://vault.example.com:8200/v1/transit/keys/ledger", Version: 3,
			TokenFile: "/etc/graven/transit.token", CAFile: "/etc/graven/ca.pem", Namespace: "bank/ledger",
		},
	} {
		if got := string(want.Encode()); got != vector(name) {
			t.Errorf("%s is written as %s", name, got)
		}
		for _, form := range savedtest.Reversible() {
			file := []byte(form.Change(vector(name)))
			if got, err := device.ParseReference(file); err != nil || !reflect.DeepEqual(got, want) || !device.IsReference(file) {
				t.Errorf("%s, %s: %+v, %v", name, form.Name, got, err)
			}
		}
	}
}

func TestBadReferences(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"reference 1", "reference 2", "only version"},
		{"version 3\n", "", "field version"},
		{"version 3", "version 0", "field version"},
		{"version 3", "version 3\nversion 4", "repeated"},
		{"namespace", "command", "unknown"},
		{"vkey e", "vkey x", "field vkey"},
		{"https://", "http://", "unencrypted"},
		{"https://", "https://user:secret@", "Transit URL"},
		{"/keys/", "/sign/", "Transit URL"},
		{"token-file /", "token-file ", "not absolute"},
		{"token-file /etc/graven/transit.token\n", "", "token file"},
		{"version 3", "version 3\nssh-agent /s", "SSH agent"},
	} {
		file := strings.NewReplacer(c[0], c[1], "ca-file /etc/graven/ca.pem\n", "").Replace(vector("transit"))
		_, err := device.ParseReference([]byte(file))
		fails(t, err, device.ErrReference, c[2])
	}
}

func FuzzReference(f *testing.F) {
	f.Add([]byte(vector("agent")))
	f.Add([]byte(vector("transit")))
	f.Fuzz(func(t *testing.T, file []byte) {
		if r, err := device.ParseReference(file); err == nil && !reflect.DeepEqual(must(device.ParseReference(r.Encode())), r) {
			t.Errorf("%q changes when it is written", file)
		}
	})
}

func TestTransit(t *testing.T) {
	t.Parallel()
	f, ctx := devicetest.NewTransit(t), t.Context()
	ref := f.Reference(t, "safe", "a")
	key := must(ref.Open())
	f.Latest.Store(2) // the reference stays with version 1
	for token, why := range map[string]string{"expired": "permission denied", "": "one token", "a\nb": "one token"} {
		must(0, os.WriteFile(ref.TokenFile, []byte(token), 0o600))
		fails(t, key.Probe(ctx), device.ErrUnavailable, why)
	}
	for _, form := range savedtest.Reversible() {
		must(0, os.WriteFile(ref.TokenFile, []byte(form.Change("dummy\n")), 0o600))
		if err := key.Probe(ctx); err != nil {
			t.Errorf("%s: %v", form.Name, err)
		}
	}
	other, untrusted := ref, ref
	other.Version, untrusted.CAFile = 2, ""
	fails(t, must(other.Open()).Probe(ctx), device.ErrUnavailable, "does not match")
	fails(t, must(untrusted.Open()).Probe(ctx), device.ErrUnavailable, "certificate")
	other.Version = 9
	_, err := device.Find(ctx, other, "safe", "")
	fails(t, err, device.ErrReference, "no version 9")

	f.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.PathValue("key") != "a" {
			t.Error("the redirect was followed")
		}
		http.Redirect(w, r, "b", http.StatusTemporaryRedirect)
		return true
	})
	fails(t, key.Probe(ctx), device.ErrUnavailable, "redirects")

	limited, expire := context.WithCancel(ctx)
	f.Intercept(func(_ http.ResponseWriter, r *http.Request) bool { expire(); <-ctx.Done(); return true })
	fails(t, key.Probe(limited), device.ErrUnavailable, "canceled")
	must(0, os.Chmod(ref.TokenFile, 0o644))
	fails(t, key.Probe(ctx), device.ErrUnavailable, "chmod")
}

func TestAgent(t *testing.T) {
	t.Parallel()
	place, keys, ctx := device.Reference{Agent: filepath.Join(t.TempDir(), "s")}, agent.NewKeyring(), t.Context()
	listen := func(serve func(net.Conn)) (stop func()) {
		l := must(net.Listen("unix", place.Agent))
		var serving sync.WaitGroup
		serving.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				serve(conn)
				_ = conn.Close()
			}
		})
		return func() { _ = l.Close(); serving.Wait() }
	}
	answer := func(conn net.Conn) { _ = agent.ServeAgent(keys, conn) }
	stop := listen(answer)
	_, err := device.Find(ctx, place, "safe", "")
	fails(t, err, device.ErrReference, "no Ed25519 key")
	var private ed25519.PrivateKey
	for _, name := range []string{"a", "b"} {
		private = ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name))
		must(0, keys.Add(agent.AddedKey{PrivateKey: private, Comment: name}))
	}
	_, err = device.Find(ctx, place, "safe", "")
	fails(t, err, device.ErrReference, `choose one of "a"`)
	key := must(must(device.Find(ctx, place, "safe", "b")).Open())
	stop()
	fails(t, key.Probe(ctx), device.ErrUnavailable, place.Agent)

	limited, expire := context.WithCancel(ctx)
	stop = listen(func(conn net.Conn) { expire(); _, _ = io.Copy(io.Discard, conn) })
	fails(t, key.Probe(limited), device.ErrUnavailable, "canceled")
	stop()

	defer listen(answer)()
	sig := must(must(proof.NewMessageSignerFrom("safe", key)).Sign([]byte("m")))
	if !reflect.DeepEqual(sig.Sig, ed25519.Sign(private, []byte("m"))) {
		t.Error("the restarted agent signed with another key")
	}
	must(0, keys.RemoveAll())
	fails(t, key.Probe(ctx), device.ErrUnavailable, "ssh-add")
}
