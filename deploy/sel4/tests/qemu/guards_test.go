//go:build sel4

package qemu

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"graven/internal/engine/base"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

const firstLog = "log/log-0000000000000000.jsonl"

func checkSealedData(t *testing.T, m *machine) {
	s := m.serve(t)
	// A block is sealed at 64 MiB. These 88 MiB also go once around the supervisor's ring of requests.
	for i := range 11 {
		must(t, s.put(fmt.Sprint("large/", i), strings.Repeat(string(rune('a'+i)), 8<<20)))
	}
	s.putMany(t, "tile/", 256, manyClients)
	s.stop(t)

	disk := m.takeOver(t).disk()
	checkUnsealedData(t, disk)
	for _, name := range []string{firstLog, lastFile(t, disk, "blocks/open"), lastFile(t, disk, "blocks/sealed"), lastFile(t, disk, "tile")} {
		for attempt, err := range map[string]error{
			"overwriting": change(disk, name, overwrite),
			"truncating":  change(disk, name, truncate),
			"replacing":   replace(disk, name, []byte("forged")),
			"renaming":    disk.Rename(name, temporary(name)),
			"removing":    disk.Remove(name),
		} {
			if !errors.Is(err, port.ErrDenied) {
				t.Errorf("%s %s: the error is %v, expected %v", attempt, name, err, port.ErrDenied)
			}
		}
		m.awaitConsole(t, `storage: error: remove "vaults/main/`+name)
	}
}

// checkUnsealedData is the control: the same calls succeed for a temporary file and a derived one.
func checkUnsealedData(t *testing.T, disk fsx.Disk) {
	const derived = "checkpoint"
	file, err := disk.Open(temporary(derived), fsx.Create)
	must(t, err)
	must(t, errors.Join(overwrite(file), truncate(file), file.Close(), disk.Remove(temporary(derived))))
	content, err := fsx.NewDir(disk, nil).ReadFile(derived, 1<<20)
	must(t, err)
	must(t, replace(disk, derived, content))
}

// temporary returns a name under which the engine prepares a file.
func temporary(name string) string { return path.Join(path.Dir(name), ".new-1-"+path.Base(name)) }

func replace(disk fsx.Disk, name string, content []byte) error {
	file, err := disk.Open(temporary(name), fsx.Create)
	if err != nil {
		return err
	}
	defer func() { _ = disk.Remove(temporary(name)) }() // it is gone if the rename succeeds
	_, err = file.WriteAt(content, 0)
	return errors.Join(err, file.Close(), disk.Rename(temporary(name), name))
}

func overwrite(f fsx.File) error {
	_, err := f.WriteAt([]byte("forged"), 100)
	return err
}

func truncate(f fsx.File) error { return f.Truncate(100) }

func change(disk fsx.Disk, name string, how func(fsx.File) error) error {
	file, err := disk.Open(name, fsx.ReadWrite)
	if err != nil {
		return err
	}
	return errors.Join(how(file), file.Close())
}

// lastFile returns the last file in a folder or below it.
func lastFile(t *testing.T, disk fsx.Disk, folder string) string {
	entries, err := disk.ReadDir(folder)
	if len(entries) == 0 {
		t.Fatalf("%s has no files: %v", folder, err)
	}
	last := entries[len(entries)-1]
	if last.Dir {
		return lastFile(t, disk, path.Join(folder, last.Name))
	}
	return path.Join(folder, last.Name)
}

func checkForks(t *testing.T, m *machine) {
	r := m.takeOver(t)
	text, err := fsx.NewDir(r.disk(), nil).ReadFile(firstLog, 1<<20)
	must(t, err)
	genuine := newTree(t, string(text))
	fork := newTree(t, strings.Replace(string(text), digest(report), digest("forged"), 1)+"one more\nand another\n")
	verifier, err := note.NewVerifier(m.vkey)
	must(t, err)
	start := r.askSigner(serviceOpen, nil).(*wire.Start)
	sign := func(key int, log *tree, old, size int64) wire.Message {
		head := proof.Checkpoint{Origin: verifier.Name(), Size: uint64(size), Root: [32]byte(log.root(t, size))}
		request := &wire.Sign{Key: uint8(key), Head: head, Old: uint64(old)}
		hashes, err := tlog.ProveTree(max(old, size), min(old, size), log)
		must(t, err)
		for _, hash := range hashes {
			request.Path = append(request.Path, [32]byte(hash))
		}
		return r.askSigner(serviceSign, wire.Append(nil, 0, request))
	}

	const shared = 2 // the fork has the log's first two lines
	signed := int64(start.Signed)
	for _, size := range []int64{signed, shared} {
		reply := sign(slices.Index(start.VKeys, m.vkey), genuine, signed, size)
		signature, ok := reply.(*wire.Data)
		if !ok || !verifier.Verify([]byte(genuine.checkpoint(t, verifier.Name(), size)), signature.Bytes) {
			t.Errorf("the true checkpoint of size %d was not signed: %v", size, reply)
		}
	}
	for key := range start.VKeys {
		for _, size := range []int64{signed - 1, signed, signed + 2} {
			for _, old := range []int64{signed, shared} {
				reply := sign(key, fork, old, size)
				if err, _ := reply.(error); !errors.Is(err, base.ErrRefused) {
					t.Errorf("key %d, a fork of size %d with a proof from %d: got %.100v, expected a refusal", key, size, old, reply)
				}
			}
		}
	}
	m.awaitConsole(t, "is not proven consistent")
	mentions(t, fmt.Sprint(r.askSigner(serviceSign, []byte("not a frame"))), "malformed message")
}

func (r rogue) askSigner(label uint32, request []byte) wire.Message {
	out := make([]byte, wire.MaxSignReply)
	length := r.call(signer, label, 0, 0, request, out)
	_, reply, _, err := wire.Cut(out[:max(length, 0)])
	must(r.t, err)
	return reply
}
