package services

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/envelope/image"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/simdevice"
)

// checkExport expects that the store's disk exports to a store without findings or notes.
func (m *machine) checkExport() {
	t, folder := m.t, m.t.TempDir()
	t.Helper()
	must(0, image.Export(must(image.Open(m.store.Cut(simdevice.LoseAll), image.Options{ReadOnly: true})), folder))
	store := must(local.Open(t.Context(), folder, base.Options{ReadOnly: true}))
	defer store.Close()
	report := must(check.Run(t.Context(), store, "main", check.Options{}))
	if len(report.Findings)+len(report.Notes) > 0 {
		t.Errorf("the export has the findings %v and the notes %q", report.Findings, report.Notes)
	}
	if signed := m.signer.signer.Last(); report.Size != signed.Size || report.Root != signed.Root {
		t.Errorf("the export has size %d and root %v, but %v was signed", report.Size, report.Root, signed)
	}
}

func TestTwoBoots(t *testing.T) {
	first := newMachine(t).boot()
	first.checkExport()
	e := first.run()
	written := e.write(0, 10, 5000, 300<<10)
	e.expect(written)
	e.kill()
	written = append(written, first.session(20)...)

	second := first.afterCut()
	if !strings.HasPrefix(first.vkey(), origin+"+") || second.vkey() != first.vkey() {
		t.Fatalf("the boots printed the keys %q and %q", first.vkey(), second.vkey())
	}
	e = second.run()
	e.expect(append(written, e.write(30)...))
	must(0, e.stop())
	second.checkExport()
	for _, m := range []*machine{first, second} {
		if len(m.console) != 2 || !strings.HasPrefix(m.console[1], "storage: the disk is open") {
			t.Errorf("the console shows %q, expected the key and the free space", m.console)
		}
	}
}

func TestPrivateKeysReachOnlyTheKeyDisk(t *testing.T) {
	m := newMachine(t)
	traffic := map[Peer][]byte{}
	m.observe = func(to Peer, message Message, _ int64) {
		traffic[to] = append(append(traffic[to], bytes.TrimRight(message.In, "\x00")...), bytes.TrimRight(message.Out, "\x00")...)
	}
	m.boot().session(10, 5000)
	m.boot().session(10)
	skeys := must(new(base.Options).ReadKeys(fsx.NewDir(m.signer.folder(keysFolder), nil)))
	if len(skeys) != 2 {
		t.Fatalf("the key disk has %d keys, expected those of the log and its cosigner", len(skeys))
	}
	for name, skey := range skeys {
		text := strings.TrimSpace(strings.SplitN(skey, "+", 5)[4])
		seed := must(base64.StdEncoding.DecodeString(text))[1:]
		if !bytes.Contains(traffic[PeerKeyDisk], []byte(text)) {
			t.Errorf("%s was not seen on its way to the key disk", name)
		}
		for place, seen := range map[string][]byte{
			"the store's disk": traffic[PeerStoreDisk], "a call of the signer": traffic[PeerSigner],
			"a call of the storage domain": traffic[PeerStorage], "the console": []byte(strings.Join(m.console, "")),
		} {
			if bytes.Contains(seen, seed) || bytes.Contains(seen, []byte(text)) || bytes.Contains(seen, hex.AppendEncode(nil, seed)) {
				t.Errorf("%s has the private key %s", place, name)
			}
		}
	}
}

func TestWrongDisksAreRefused(t *testing.T) {
	used, other, empty := newMachine(t).boot(), newMachine(t).boot(), newMachine(t)
	used.session(10)
	olderStore := clone(used.store)
	written := used.session(10)
	other.session(10, 10)
	for _, c := range []struct {
		name        string
		store, keys *simdevice.Device
		is          error
		says        string
	}{
		{"swapped", used.keys, used.store, base.ErrInvalid, "the disks may be swapped"},
		{"swapped at the first boot", empty.keys, empty.store, base.ErrInvalid, "the disks may be swapped"},
		{"two stores", used.store, other.store, base.ErrInvalid, "the disks may be swapped"},
		{"empty key disk", used.store, empty.keys, base.ErrNotFound, "attach the keys.img of that vault"},
		{"empty store", empty.store, used.keys, base.ErrRefused, "attach the store.img of that log"},
		{"key disk of another appliance", used.store, other.keys, base.ErrReadOnly, "the signer does not have the key " + used.vkey()},
		{"older store", olderStore, used.keys, base.ErrRefused, "has signed 6 records, but the store has only 4"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := boot(t, clone(c.store), clone(c.keys))
			_, err := m.start()
			if !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v, expected %q and %q", err, c.is, c.says)
			}
			hadNoKey := c.keys == empty.keys || c.keys == empty.store
			if hadNoKey && m.vkey() != "" {
				t.Error("a key was made")
			}
			// The mistake has not harmed the right disks.
			after := map[*simdevice.Device]*simdevice.Device{used.store: used.store, used.keys: used.keys}
			after[c.store], after[c.keys] = m.store, m.keys
			e := boot(t, clone(after[used.store]), clone(after[used.keys])).run()
			e.expect(append(e.write(10), written...))
		})
	}
}

// A backup of the key disk is always older than the store, and must be usable.
func TestOlderKeyDiskCatchesUp(t *testing.T) {
	m := newMachine(t).boot()
	olderStore, olderKeys := clone(m.store), clone(m.keys)
	written := m.session(10, 10)
	restored := boot(t, m.store, olderKeys)
	e := restored.run()
	e.expect(written)
	if _, err := boot(t, olderStore, clone(restored.keys)).start(); !errors.Is(err, base.ErrRefused) {
		t.Errorf("the older store then got %v", err)
	}
	e.expect(e.write(10))
}

func TestUnusableDiskIsNotWritten(t *testing.T) {
	foreign, damaged := simdevice.New(keyBytes), formatted(keyBytes)
	must(foreign.WriteAt(bytes.Repeat([]byte("another file system "), 1000), 0))
	must(damaged.WriteAt(bytes.Repeat([]byte{1}, 64<<10), 100))
	for _, c := range []struct {
		disk *simdevice.Device
		says string
	}{
		{simdevice.New(keyBytes), "init --appliance"},
		{simdevice.New(0), "init --appliance"},
		{foreign, "init --appliance"},
		{damaged, "damaged"},
		{nil, "its driver has halted"},
	} {
		if c.disk != nil {
			c.disk.Watch(func(op simdevice.Op) error {
				t.Errorf("%s: the disk got %+v", c.says, op)
				return nil
			})
		}
		for name, m := range map[string]*machine{
			"the store's disk: ": boot(t, c.disk, formatted(keyBytes)),
			"the key disk: ":     boot(t, formatted(storeBytes), c.disk),
		} {
			_, err := m.start()
			if err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v, expected %q and %q", err, name, c.says)
			}
			if m.vkey() != "" || !strings.Contains(m.console[0], c.says) {
				t.Errorf("the console shows %q, expected %q and no key", m.console, c.says)
			}
		}
	}
}
