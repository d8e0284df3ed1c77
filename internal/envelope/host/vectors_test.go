package host_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"
	"path"
	"testing"

	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/vaulttest"
)

const vectorFile = "../../../testdata/format/port/session.json"

// session is the file of vectors: a store, and exchanges with its host in hex.
type session struct {
	Version   int               `json:"version"`
	Files     map[string]string `json:"files"`
	Exchanges []exchange        `json:"exchanges"`
}

type exchange struct {
	What    string `json:"what"`
	Request string `json:"request"`
	Reply   string `json:"reply"`
}

func TestVectors(t *testing.T) {
	const temp, tile = mainVault + "tile/0/.new-0-001", mainVault + "tile/0/001"
	const all = int64(port.AllRights)
	s := session{Version: port.Version, Files: map[string]string{
		mainVault + "tile/0/000":              "sealed",
		mainVault + "meta/keys/priv/log.skey": "secret",
		mainVault + ".new-0-checkpoint":       "note",
	}}
	mem := fsx.NewMem()
	for name, content := range s.Files {
		must(t, fsx.NewDir(mem, nil).MakeFolder(path.Dir(name)))
		fsxtest.Put(t, mem, name, content)
	}
	h := host.New(mem, host.Options{})
	send := func(what string, request []byte) {
		var reply bytes.Buffer
		_ = port.Serve(struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(request), &reply}, h.Call) // an error is in the reply too
		s.Exchanges = append(s.Exchanges, exchange{what, hex.EncodeToString(request), hex.EncodeToString(reply.Bytes())})
	}
	add := func(what string, op port.Op, a, b int64, in string, out int) {
		send(what, port.Request{Op: op, A: a, B: b, In: []byte(in), Out: out}.Append(nil))
	}
	add("hello", port.OpHello, 1, 0, "", 0)
	add("hello with version 2: error version", port.OpHello, 2, 0, "", 0)
	add("create without the lock: error denied", port.OpOpen, all, port.Create, temp, 0)
	add("lock: handle 1", port.OpLock, 0, 0, "lock\x00guest", 0)
	add("a shared lock too: error locked", port.OpLock, 1, 0, "lock\x00", 0)
	add("create a temporary file: handle 2", port.OpOpen, all, port.Create, temp, 0)
	add("reserve 4,096 bytes", port.OpReserve, 2, 0, "\x00\x00\x00\x00\x00\x00\x10\x00", 0)
	add("write", port.OpWrite, 2, 0, "hello, port", 0)
	add("truncate to 5 bytes", port.OpTruncate, 2, 5, "", 0)
	add("size: 5", port.OpSize, 2, 0, "", 0)
	add("sync", port.OpSync, 2, port.SyncNow, "", 0)
	add("link it as a tile", port.OpLink, 0, 0, temp+"\x00"+tile, 0)
	add("write through the old handle: error denied", port.OpWrite, 2, 0, "x", 0)
	add("close", port.OpClose, 2, 0, "", 0)
	add("close again: error handle", port.OpClose, 2, 0, "", 0)
	add("remove the temporary name", port.OpRemove, 0, 0, temp, 0)
	add("syncdir", port.OpSyncDir, 0, 0, path.Dir(tile), 0)
	add("remove the tile: error denied", port.OpRemove, 0, 0, tile, 0)
	add("open the tile with the right to read: handle 3", port.OpOpen, int64(port.RightRead), port.Existing, tile, 0)
	add("read 16 bytes at offset 1: the 4 that are there", port.OpRead, 3, 1, "", 16)
	add("write through it: error rights", port.OpWrite, 3, 0, "x", 0)
	add("stat", port.OpStat, 0, 0, tile, port.StatBytes)
	add("list two files", port.OpList, 0, 0, path.Dir(tile)+"\x00", 4096)
	add("list after 000", port.OpList, 0, 0, path.Dir(tile)+"\x00000", 4096)
	add("mkdir", port.OpMkdir, 0, 0, mainVault+"tile/1", 0)
	add("rename a temporary file over the checkpoint", port.OpRename, 0, 0, mainVault+".new-0-checkpoint\x00"+mainVault+"checkpoint", 0)
	add("space: overwrites in place", port.OpSpace, 0, 0, ".", 0)
	add("open the signing key: error not-exist", port.OpOpen, int64(port.RightRead), port.Existing, mainVault+"meta/keys/priv/log.skey", 0)
	add("a name outside the store: error invalid", port.OpStat, 0, 0, "../other", port.StatBytes)
	add("an integer that the operation does not use: error message", port.OpSize, 3, 1, "", 0)
	add("an unknown operation: error message", 19, 0, 0, "", 0)
	add("an output buffer over the limit: error message, and the stream ends", port.OpRead, 3, 0, "", port.MaxData+1)
	send("a request of version 2: error version, and the stream ends", append([]byte{2, 1}, make([]byte, 20)...))

	got, err := json.MarshalIndent(s, "", "  ")
	must(t, err)
	if got = append(got, '\n'); *vaulttest.Update {
		must(t, os.WriteFile(vectorFile, got, 0o644))
	}
	want, err := os.ReadFile(vectorFile)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Errorf("the session differs from %s:\n%s", vectorFile, got)
	}
}
