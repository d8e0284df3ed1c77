package fsx_test

import (
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
)

const (
	openBlock   = "blocks/open/main-00000000.blk"
	sealedBlock = "blocks/sealed/ab/abcd.blk"
)

// TestPublishWithoutLinksKeepsFiles takes the name while the new file is being written.
func TestPublishWithoutLinksKeepsFiles(t *testing.T) {
	for _, op := range []string{"write", "rename"} {
		mem := fsx.NewMem()
		d := fsx.NewDir(fsx.Fault(fsxtest.WithoutLinks(mem), func(c fsx.Call) error {
			if c.Op == op {
				fsxtest.Put(t, mem, "tile/0/000", "first")
			}
			return nil
		}), fsx.VaultRules())
		expect(t, op, d.PublishBytes("tile/0/000", []byte("second")), fs.ErrExist)
		entries, err := mem.ReadDir("tile/0")
		if got := fsxtest.Get(t, mem, "tile/0/000"); got != "first" || len(entries) != 1 || err != nil {
			t.Errorf("%s: the file holds %q, the folder %v: %v", op, got, entries, err)
		}
	}
}

func TestNoKeysWithoutLinks(t *testing.T) {
	mem := fsx.NewMem()
	d := fsx.NewDir(fsxtest.WithoutLinks(mem), fsx.VaultRules())
	expect(t, "publish a key", d.PublishBytes("meta/keys/priv/log.skey", []byte("secret")), fsx.ErrNoLinks)
	if entries, err := mem.ReadDir("meta/keys/priv"); len(entries) != 0 || err != nil {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}

func TestDamagedCopyIsNotPublished(t *testing.T) {
	d := fsx.NewDir(fsx.Fault(fsxtest.WithoutLinks(fsx.NewMem()), func(c fsx.Call) error {
		if c.Op == "write" && strings.HasPrefix(c.Name, "blocks/sealed/") {
			return fsx.Flip(3)
		}
		return nil
	}), fsx.VaultRules())
	_, err := appendTo(t, d, openBlock).WriteAt([]byte("block"), 0)
	expect(t, "write", err, nil)
	expect(t, "publish", d.PublishLink(openBlock, sealedBlock), fsx.ErrIO)
	if there, err := d.Exists(sealedBlock); there || err != nil {
		t.Errorf("the damaged copy was published: %v, %v", there, err)
	}
}

// TestCrashWithoutLinks checks, after a power cut at any point, that a published name
// holds the complete file, and that it exists if the call had returned.
func TestCrashWithoutLinks(t *testing.T) {
	const tile = "tile/0/000"
	text := strings.Repeat("content\n", 200)
	mem := fsx.NewMem()
	mem.Record()
	d := fsx.NewDir(fsxtest.WithoutLinks(mem), fsx.VaultRules())
	expect(t, "publish", d.Publish(tile, func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}), nil)
	mem.Mark(tile)
	_, err := appendTo(t, d, openBlock).WriteAt([]byte(text), 0)
	expect(t, "seal", errors.Join(err, d.PublishLink(openBlock, sealedBlock)), nil)
	mem.Mark(sealedBlock)
	expect(t, "discard", d.Discard(openBlock), nil)

	states := 0
	for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 20}) {
		states++
		for i, name := range []string{tile, sealedBlock} {
			got, err := fsx.NewDir(state.Disk, nil).ReadFile(name, 1<<20)
			if errors.Is(err, fs.ErrNotExist) && len(state.Events) <= i {
				continue
			}
			if err != nil || string(got) != text {
				t.Fatalf("%s: %s has %d bytes: %v", state.Desc, name, len(got), err)
			}
		}
	}
	if states < len(mem.Ops()) {
		t.Errorf("only %d states", states)
	}
}
