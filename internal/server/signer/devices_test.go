//go:build !wasip1

package signer

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/server/signer/device"
	"graven/internal/server/signer/device/devicetest"
	"graven/internal/testkit/proctest"
)

const deviceOrigin = "example.com/log"

// deviceDesk is a running signer with unused keys for deviceOrigin. The log's is the Transit key "first".
type deviceDesk struct {
	*desk
	transit *devicetest.Transit
	first   *proof.MessageSigner
	client  *Client
	store   string
}

func newDeviceDesk(t testing.TB) *deviceDesk {
	dir := t.TempDir()
	d := &deviceDesk{desk: &desk{t: t, dir: t.TempDir(), socket: dir + "/s"}, transit: devicetest.NewTransit(t), client: NewClient(dir + "/s"), store: dir + "/store"}
	d.first = d.addDevice(deviceOrigin, "first")
	d.addFile(deviceOrigin, "cosigner", proof.TypeMLDSA44)
	d.start()
	t.Cleanup(func() { d.end() })
	return d
}

func (d *deviceDesk) addDevice(origin, name string) *proof.MessageSigner {
	ref := d.transit.Reference(d.t, origin, name)
	key, err := ref.Open()
	check(d.t, errors.Join(err, os.WriteFile(filepath.Join(d.dir, name+".keyref"), ref.Encode(), 0o600)))
	s, err := proof.NewMessageSignerFrom(origin, key)
	check(d.t, err)
	return s
}

func (d *deviceDesk) addFile(origin, name string, typ byte) (vkey string) {
	pair, err := proof.GenerateKey(origin, typ, rand.Reader)
	check(d.t, errors.Join(err, os.WriteFile(filepath.Join(d.dir, name+".skey"), []byte(pair.SKey), 0o600)))
	return pair.VKey
}

func (d *deviceDesk) create(origin string) (*store.Store, *vault.Vault) {
	s, err := local.Create(d.t.Context(), d.store, base.CreateOptions{Origin: origin}, base.Options{Signer: d.client})
	check(d.t, err)
	d.t.Cleanup(func() { _ = s.Close() })
	v, err := s.Vault(d.t.Context(), "main")
	check(d.t, err)
	return s, v
}

func (d *deviceDesk) propose(v *vault.Vault, c rules.AuthorityChange, by ...*proof.MessageSigner) *proof.Proposal {
	p, err := v.ProposeAuthority(c)
	check(d.t, err)
	for _, key := range by {
		check(d.t, p.Sign(key))
	}
	return p
}

func (d *deviceDesk) writesWith(v *vault.Vault, key *proof.MessageSigner) {
	d.t.Helper()
	r, err := put(v, rand.Text())
	check(d.t, err)
	vkey, _ := proof.ParseVKey(key.VKey())
	_, err = proof.OpenCheckpoint(r.Checkpoint, vkey)
	check(d.t, err)
	if files, _ := filepath.Glob(d.store + "/vaults/" + v.Name() + "/meta/keys/priv/*"); len(files) > 0 {
		d.t.Errorf("the store has %s", files)
	}
}

// await waits until the signer's answer to GET / is of a kind, or nil.
func (d *deviceDesk) await(c *Client, want error) {
	proctest.Eventually(d.t, func() error {
		if err := c.Ready(); !errors.Is(err, want) {
			return fmt.Errorf("got %v, expected %v", err, want)
		}
		return nil
	})
}

func TestFirstKeys(t *testing.T) {
	t.Parallel()
	d := newDeviceDesk(t)
	s, _ := d.create("example.com/unlisted")
	create := func(name, origin string, want error) *vault.Vault {
		t.Helper()
		v, err := s.CreateVault(t.Context(), base.CreateOptions{Vault: name, Origin: origin})
		if !errors.Is(err, want) {
			t.Fatalf("vault %s: got %v, expected %v", name, err, want)
		}
		return v
	}
	create("main", deviceOrigin, base.ErrVaultExists)
	d.transit.Fail("first")
	create("a", deviceOrigin, device.ErrUnavailable)
	d.transit.Fail("")
	d.await(d.client, nil)
	d.writesWith(create("a", deviceOrigin, nil), d.first) // neither failure has used the origin up
	create("b", deviceOrigin, base.ErrInvalid)

	check(t, os.WriteFile(d.dir+"/broken.keyref", []byte("x"), 0o600))
	d.addFile("files", "files-log", proof.TypeEd25519)
	create("c", "files", base.ErrInvalid)
	d.addFile("files", "files-cosigner", proof.TypeMLDSA44)
	create("c", "files", nil)
	create("d", "files", nil)
	d.end()
	create("e", "example.com/signer-down", base.ErrNoSigner)
	for name, own := range map[string]bool{"main": true, "c": false, "d": true} {
		if s.Describe(name).Keys != own {
			t.Errorf("vault %s has its own keys: %v", name, !own)
		}
	}
}

func TestRotateToDevices(t *testing.T) {
	t.Parallel()
	d := newDeviceDesk(t)
	s, v := d.create("")
	one, two := d.addDevice(v.Origin(), "one"), d.addDevice(v.Origin(), "two")
	enact := func(p *proof.Proposal, want error) {
		t.Helper()
		if _, err := v.Enact(t.Context(), p); !errors.Is(err, want) {
			t.Fatalf("got %v, expected %v", err, want)
		}
	}
	enact(d.propose(v, rules.AuthorityChange{LogKey: one.VKey()}, one), base.ErrInvalid) // the signer lacks the cosigner's key
	enact(d.propose(v, rules.AuthorityChange{LogKey: one.VKey(), CosignerKey: d.addFile(v.Origin(), "c", proof.TypeMLDSA44)}, one), nil)
	d.writesWith(v, one)
	before := v.View().Head()

	enact(d.propose(v, rules.AuthorityChange{LogKey: two.VKey()}, two), base.ErrRefused)
	p := d.propose(v, rules.AuthorityChange{LogKey: two.VKey()}, one, two)
	d.transit.Fail("two")
	enact(p, device.ErrUnavailable)
	d.writesWith(v, one) // a key that is not in force stops nothing
	check(t, d.client.Ready())
	d.transit.Fail("")
	d.await(NewClient(d.socket), nil)
	enact(p, nil)
	d.writesWith(v, two)

	before.Size = v.View().Size()
	check(t, d.client.Begin(before))
	for _, key := range []*proof.MessageSigner{one, two} {
		vkey, _ := proof.ParseVKey(key.VKey())
		if _, err := d.client.SignCheckpoint(vkey, before, 0, nil); !errors.Is(err, base.ErrRefused) {
			t.Errorf("a second history under %s: %v", vkey.KeyName(), err)
		}
	}
	check(t, s.Close())
	d.end()
	check(t, os.Remove(d.dir+"/"+headsFile))
	d.start()
	if _, _, err := d.vault(d.store, "main"); !errors.Is(err, base.ErrRefused) {
		t.Errorf("a signer without its memory: %v", err)
	}
}

// The device and the signer's folder are both lost. An offline key names new keys.
func TestLostDevice(t *testing.T) {
	t.Parallel()
	d := newDeviceDesk(t)
	s, v := d.create(deviceOrigin)
	safe := d.addDevice("safe", "safe")
	_, err := v.Enact(t.Context(), d.propose(v, rules.AuthorityChange{Add: []string{safe.VKey()}}, d.first))
	check(t, errors.Join(err, s.Close()))
	d.end()
	d.dir = t.TempDir()
	next, cosigner := d.addDevice(deviceOrigin, "next"), d.addFile(deviceOrigin, "c", proof.TypeMLDSA44)
	d.start()
	p := d.propose(v, rules.AuthorityChange{LogKey: next.VKey(), CosignerKey: cosigner}, safe, next)
	s, err = local.Open(t.Context(), d.store, base.Options{Signer: NewClient(d.socket)})
	check(t, err)
	defer s.Close()
	_, err = s.Adopt(t.Context(), "main", vault.AdoptOptions{NothingNewer: true, Successor: p})
	check(t, err)
	v, err = s.Vault(t.Context(), "main")
	check(t, err)
	d.writesWith(v, next)
}

func TestIdleDeviceFails(t *testing.T) {
	t.Parallel()
	d := newDeviceDesk(t)
	_, v := d.create(deviceOrigin)
	d.transit.Fail("first")
	d.await(d.client, device.ErrUnavailable)
	if _, err := put(v, "refused"); !errors.Is(err, base.ErrNoSigner) || errors.Is(err, base.ErrUnknown) {
		t.Errorf("a write: %v", err)
	}
	d.transit.Fail("")
	d.await(d.client, nil)
	d.writesWith(v, d.first)
}

func TestHealthCallsNoDevice(t *testing.T) {
	t.Parallel()
	d := newDeviceDesk(t)
	d.end()
	idle := devicetest.NewTransit(t)
	check(t, os.WriteFile(d.dir+"/first.keyref", idle.Reference(t, deviceOrigin, "first").Encode(), 0o600))
	idle.Intercept(func(http.ResponseWriter, *http.Request) bool { t.Error("the device was called"); return false })
	s, host := d.open()
	s.serveHealth(nil, nil) // a healthy signer writes nothing
	check(t, s.Close())
	s, err := Open(host, base.Options{})
	check(t, err)
	if slices.Contains(s.VKeys(), d.first.VKey()) {
		t.Error("Open has loaded a reference")
	}
	check(t, errors.Join(s.Close(), host.Close()))
}

// BenchmarkSlowDevice commits with a device that takes 20 ms for a signature.
func BenchmarkSlowDevice(b *testing.B) {
	for _, callers := range []int64{1, 8, 64, 256} {
		b.Run(fmt.Sprint(callers), func(b *testing.B) {
			d := newDeviceDesk(b)
			_, v := d.create(deviceOrigin)
			var signatures, commits atomic.Int64
			d.transit.Intercept(func(http.ResponseWriter, *http.Request) bool {
				signatures.Add(1)
				time.Sleep(20 * time.Millisecond)
				return false
			})
			b.ResetTimer()
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					for range b.N {
						if _, err := put(v, fmt.Sprint(commits.Add(1))); err != nil {
							b.Error(err)
						}
						time.Sleep(time.Millisecond) // a client's round trip
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(commits.Load())/b.Elapsed().Seconds(), "commits/s")
			b.ReportMetric(float64(commits.Load())/float64(signatures.Load()), "commits/signature")
		})
	}
}

func TestNoKeyFilesWhileASignerWithDevicesIsDown(t *testing.T) {
	t.Parallel()
	d := newDeviceDesk(t)
	s, _ := d.create("example.com/unlisted")
	d.end()
	options := base.CreateOptions{Vault: "second", Origin: deviceOrigin}
	if _, err := s.CreateVault(t.Context(), options); !errors.Is(err, base.ErrBusy) {
		t.Errorf("got %v, expected a refusal", err)
	}
	d.start()
	v, err := s.CreateVault(t.Context(), options)
	check(t, err)
	d.writesWith(v, d.first)
}
