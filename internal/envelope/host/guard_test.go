package host_test

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"
	"testing"

	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/vaulttest"
)

// owning returns the disk of a guest that holds the lock.
func owning(t *testing.T, store fsx.Disk) (fsx.Disk, io.Closer) {
	t.Helper()
	disk := diskOf(t, host.New(store, host.Options{}).Call)
	lock, err := disk.Lock("lock", "a test")
	must(t, err)
	return disk, lock
}

func refused(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, port.ErrDenied) {
		t.Errorf("%s: %v, want a refusal", what, err)
	}
}

func open(t *testing.T, disk fsx.Disk, name string, mode fsx.Mode) fsx.File {
	t.Helper()
	f, err := disk.Open(name, mode)
	must(t, err)
	return f
}

func write(f fsx.File, text string, off int) error {
	_, err := f.WriteAt([]byte(text), int64(off))
	return err
}

func TestSealedPrefixes(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{w.lastLog, w.openBlock} {
		disk, _ := owning(t, fsx.Under(w.mem.Clone(), tenant))
		content := fsxtest.Get(t, disk, name)
		end := len(content)
		f := open(t, disk, name, fsx.ReadWrite)
		for at := range end {
			refused(t, name+": overwrite", write(f, "\x01", at))
			refused(t, name+": truncate", f.Truncate(int64(at)))
		}
		refused(t, name+": remove", disk.Remove(name))
		// What recovery does: the same bytes again, and any change to a torn end.
		must(t, write(f, content+"torn", 0))
		must(t, write(f, content[end-5:]+"other", end-5))
		must(t, f.Truncate(int64(end)))
	}
}

func TestBytesAreSealedOnceWritten(t *testing.T) {
	w := newWorld(t)
	disk, _ := owning(t, fsx.Under(w.mem.Clone(), tenant))
	f := open(t, disk, w.openBlock, fsx.ReadWrite)
	end := len(fsxtest.Get(t, disk, w.openBlock))
	frame := string(block.AppendFrame(nil, artifact("new")))
	must(t, write(f, strings.Replace(frame, "new", "old", 1), end))
	must(t, write(f, frame, end)) // the frame did not have its hash
	refused(t, "overwrite of a new frame", write(f, "x", end))

	log := open(t, disk, w.lastLog, fsx.ReadWrite)
	end = len(fsxtest.Get(t, disk, w.lastLog))
	open(t, disk, mainVault+"log/log-0000000000001000.jsonl", fsx.Create)
	refused(t, "append to a log file that another follows", write(log, "x", end))
	_, err := disk.Open(mainVault+"log/log-0000000000000001.jsonl", fsx.Create)
	refused(t, "a log file between two others", err)
}

func TestSecondNamesOfASealedBlock(t *testing.T) {
	w := newWorld(t)
	store := fsx.Under(w.mem.Clone(), tenant)
	disk, lock := owning(t, store)
	f := open(t, disk, w.openBlock, fsx.ReadWrite)
	end := len(fsxtest.Get(t, disk, w.openBlock))
	must(t, fsx.NewDir(disk, nil).MakeFolder(path.Dir(w.sealedAs)))
	refused(t, "seal under another hash", disk.Link(w.openBlock, w.sealedAs))
	refused(t, "a second name that is not sealed", disk.Link(w.openBlock, mainVault+"blocks/open/up-1"))
	must(t, write(f, w.ending, end))
	must(t, disk.Link(w.openBlock, w.sealedAs))
	refused(t, "write through an earlier handle", write(f, "x", end))
	must(t, lock.Close())

	disk, _ = owning(t, store)
	f = open(t, disk, w.openBlock, fsx.ReadWrite)
	refused(t, "write under a new host", write(f, "x", end))
	refused(t, "truncate under a new host", f.Truncate(int64(end)))
	must(t, disk.Remove(w.openBlock))
	refused(t, "append after the open name is gone", write(f, "x", end+len(w.ending)))
}

func TestChangesNeedTheLock(t *testing.T) {
	w := newWorld(t)
	disk, lock := owning(t, fsx.Under(w.mem.Clone(), tenant))
	f := open(t, disk, mainVault+"wal/wal-00000099", fsx.Create)
	must(t, lock.Close())
	refused(t, "remove", disk.Remove(mainVault+"wal/wal-00000099"))
	_, err := disk.Lock("lock", "\x1b[2J")
	refused(t, "a control character in the lock", err)
	_, err = disk.Lock(w.lastLog, "text")
	refused(t, "a lock on the log", err)
	_, err = disk.Lock("lock", "again")
	must(t, err)
	refused(t, "write through a handle from the earlier lock", write(f, "x", 0))
}

func TestSecretsDoNotExist(t *testing.T) {
	w := newWorld(t)
	disk, _ := owning(t, fsx.Under(w.mem.Clone(), tenant))
	for _, name := range vaulttest.Walk(t, disk, ".") {
		if strings.Contains(fsxtest.Get(t, disk, name), secret) {
			t.Errorf("%s can be read", name)
		}
	}
	for _, name := range []string{mainVault + "meta/keys/priv/log.skey", mainVault + "meta/keys/data/master", mainVault + "meta/KEYS/priv/log.skey"} {
		if _, err := disk.Open(name, fsx.Read); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("open %s: %v", name, err)
		}
		_, err := disk.Open(name, fsx.CreatePrivate)
		refused(t, "create "+name, err)
	}
	refused(t, "a new vault", disk.Mkdir("vaults/.new-0-other", false))
}

func artifact(text string) block.Artifact {
	return block.Artifact{ID: record.IDOf([]byte(text)), Bytes: []byte(text)}
}

// A block that is sealed in part passes the rest of its artifacts to the next one.
func TestPartlySealedBlock(t *testing.T) {
	mem := fsx.NewMem()
	must(t, fsx.NewDir(mem, nil).MakeFolder(mainVault+"blocks/open"))
	disk, _ := owning(t, mem)
	blocks, err := block.Open(fsx.NewDir(fsx.Under(disk, "vaults/main"), fsx.VaultRules()).Sub("blocks"), record.VaultID{1})
	must(t, err)
	must(t, blocks.Append("main", 0, 0, blocks.Encode("main", []block.Artifact{artifact("one"), artifact("two"), artifact("three")})))
	must(t, blocks.Sync())
	rec, err := blocks.Seal("main", 0, 1)
	must(t, err)
	const name = mainVault + "blocks/open/main-00000000.blk"
	refused(t, "remove before the rest has moved", disk.Remove(name))
	must(t, blocks.Sealed(rec))
	if _, err := mem.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the open block is still there: %v", err)
	}
}

// A guest that seals and removes a block without any sync must not lose it in a power cut.
func TestRemovalWaitsForTheDisk(t *testing.T) {
	w := newWorld(t)
	mem := w.mem.Clone()
	mem.Record()
	disk, _ := owning(t, fsx.Under(mem, tenant))
	content := fsxtest.Get(t, disk, w.openBlock)
	must(t, write(open(t, disk, w.openBlock, fsx.ReadWrite), w.ending, len(content)))
	if err := disk.Mkdir(path.Dir(w.sealedAs), false); !errors.Is(err, fs.ErrExist) {
		must(t, err)
	}
	must(t, disk.Link(w.openBlock, w.sealedAs))
	must(t, disk.Remove(w.openBlock))
	for state := range mem.CrashStates(fsx.CrashOptions{}) {
		store := fsx.Under(state.Disk, tenant)
		if !strings.HasPrefix(string(vaulttest.ReadAll(store, w.openBlock)), content) && string(vaulttest.ReadAll(store, w.sealedAs)) != content+w.ending {
			t.Fatalf("the block is lost after operation %d (%s)", state.Prefix, state.Desc)
		}
	}
}
