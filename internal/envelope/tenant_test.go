//go:build linux || darwin || freebsd

package envelope

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

func TestHostSignsOneHistory(t *testing.T) {
	const origin = "example.com/one"
	folder := newFolder(t, origin)
	tenant, err := folder.Open()
	if err != nil {
		t.Fatal(err)
	}
	first := tenant.Last()
	// extend returns the request for the first two records and the subtree of two more.
	extend := func(records string) *wire.Sign {
		more := merkle.LeafHash([]byte(records))
		return &wire.Sign{Head: proof.Checkpoint{Origin: origin, Size: 4, Root: merkle.NodeHash(first.Root, more)}, Old: 2, Path: []merkle.Hash{more}}
	}
	signs := func(m wire.Message) bool {
		_, reply, _, err := wire.Cut(tenant.Sign(wire.Append(nil, 1, m), func(error) {}))
		if err != nil {
			t.Fatal(err)
		}
		_, signed := reply.(*wire.Data)
		return signed
	}
	for name, change := range map[string]func(*wire.Sign){
		"another origin": func(m *wire.Sign) { m.Head.Origin = "example.com/two" },
		"no proof":       func(m *wire.Sign) { m.Path = nil },
		"another root":   func(m *wire.Sign) { m.Head.Root[0]++ },
		"an unknown key": func(m *wire.Sign) { m.Key = 2 },
		"an empty log":   func(m *wire.Sign) { m.Head.Size, m.Path = 0, nil },
	} {
		m := extend("honest")
		if change(m); signs(m) {
			t.Errorf("a checkpoint with %s was signed", name)
		}
	}
	if signs(&wire.Stop{}) || !signs(extend("honest")) {
		t.Error("expected a signature for an extension, and for no other message")
	}
	if err := tenant.Close(); err != nil {
		t.Fatal(err)
	}
	if tenant, err = folder.Open(); err != nil {
		t.Fatal(err)
	}
	defer tenant.Close()
	fork := extend("forged")
	for _, fork.Old = range []uint64{2, 4} {
		if signs(fork) {
			t.Errorf("after a restart, a fork from size %d was signed", fork.Old)
		}
	}
	// The store lacks what was just signed, as if it had been rolled back.
	if err := tenant.recover(); !errors.Is(err, base.ErrRefused) {
		t.Errorf("a store that is behind its signer opened with %v", err)
	}
}

func TestInitKeepsKeysOutOfTheStore(t *testing.T) {
	for _, o := range []InitOptions{{}, {ImageSize: 4 << 20}} {
		folder := Folder(filepath.Join(t.TempDir(), "new"))
		if _, err := folder.Init(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		key, err := os.ReadFile(folder.path("keys/log.skey"))
		if err != nil {
			t.Fatal(err)
		}
		var holders []string
		err = filepath.WalkDir(string(folder), func(name string, _ fs.DirEntry, err error) error {
			if content, _ := os.ReadFile(name); strings.Contains(string(content), string(key)) {
				holders = append(holders, name)
			}
			return err
		})
		if err != nil || len(holders) != 1 {
			t.Errorf("the key is in %q (%v)", holders, err)
		}
		if _, err := folder.Init(t.Context(), o); !errors.Is(err, base.ErrNotEmpty) || !folder.Exists() {
			t.Errorf("a second init: %v", err)
		}
	}
}

func TestFailedInitCanBeRepeated(t *testing.T) {
	folder, device := Folder(t.TempDir()), filepath.Join(t.TempDir(), "device")
	if err := os.WriteFile(device, append([]byte("data"), make([]byte, 4<<20)...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := folder.Init(t.Context(), InitOptions{Device: device}); err == nil {
		t.Fatal("a device with data was formatted")
	}
	if content, _ := os.ReadFile(device); !strings.HasPrefix(string(content), "data") {
		t.Error("the device was changed")
	}
	if _, err := folder.Init(t.Context(), InitOptions{Device: device, Force: true}); err != nil {
		t.Fatal(err)
	}
	if err := Export(device, t.TempDir(), func(err error) { t.Error(err) }); err != nil {
		t.Error(err)
	}
}
