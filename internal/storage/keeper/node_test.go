//go:build linux

package keeper_test

import (
	"errors"
	"net"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"graven/internal/storage/keeper"
)

// serving starts a keeper of a new store, with the rules that hold while requests are served.
func serving(t *testing.T, serve func(*net.UnixConn, string) error) (names *keeper.Names, dir string, immutable bool) {
	t.Helper()
	dir = folder(t)
	create(t, dir)
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	must(t, err)
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "")
		c, err := net.FileConn(f)
		must(t, err, f.Close())
		ends[i] = c.(*net.UnixConn)
	}
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		ended <- serve(ends[1], dir)
	}()
	t.Cleanup(func() { must(t, ends[0].Close(), <-ended) })
	names = keeper.Ask(ends[0])
	immutable, err = names.Serving()
	must(t, err)
	return names, dir, immutable
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, attempts map[string]error) {
	t.Helper()
	for what, err := range attempts {
		if !errors.Is(err, syscall.EPERM) {
			t.Errorf("%s: got %v, expected a refusal", what, err)
		}
	}
}

func touch(names *keeper.Names, name string) error {
	return opened(names.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600))
}

// replaceFile replaces a file as a vault does.
func replaceFile(names *keeper.Names, name string) error {
	temporary := path.Join(path.Dir(name), ".new-0-"+path.Base(name))
	if err := touch(names, temporary); err != nil {
		return err
	}
	defer func() { _ = names.Remove(temporary) }()
	return names.Rename(temporary, name)
}

func TestKeysChangeOnlyByRotation(t *testing.T) {
	names, _, _ := serving(t, keeper.Serve)
	const priv, pub = "vaults/main/meta/keys/priv/", "vaults/main/meta/keys/pub/"
	outsideRotation := func() {
		t.Helper()
		refused(t, map[string]error{
			"replace the log's key":    replaceFile(names, priv+"log.skey"),
			"replace the cosigner key": replaceFile(names, priv+"cosigner.skey"),
			"remove the cosigner key":  names.Remove(priv + "cosigner.skey"),
			"remove its public key":    names.Remove(pub + "cosigner.vkey"),
		})
	}
	outsideRotation()
	must(t, replaceFile(names, priv+"log.next.skey"), replaceFile(names, priv+"cosigner.next.skey"))
	refused(t, map[string]error{
		"remove the log's key":  names.Remove(priv + "log.skey"),
		"write the log's key":   opened(names.OpenFile(priv+"log.skey", os.O_RDWR, 0)),
		"move a key":            names.Rename(priv+"log.skey", priv+"log.next.skey"),
		"replace another key":   replaceFile(names, priv+"other.skey"),
		"remove the public key": names.Remove(pub + "log.vkey"),
	})
	must(t, replaceFile(names, priv+"log.skey"), replaceFile(names, priv+"cosigner.skey"))
	must(t, names.Remove(priv+"log.next.skey"), names.Remove(priv+"cosigner.next.skey"))
	outsideRotation()
}

func TestStandaloneStoreIsNoNode(t *testing.T) {
	names, dir, _ := serving(t, keeper.Serve)
	must(t, os.Mkdir(filepath.Join(dir, "aside"), 0o700))
	refused(t, map[string]error{
		"create cluster/": names.Mkdir("cluster", 0o700),
		"retire a vault":  names.Rename("vaults/main", "aside/main-1"),
	})
}

// TestNodeKeepsSealedFiles plants a replica, retires it and puts it back. Its sealed block is out of reach throughout.
func TestNodeKeepsSealedFiles(t *testing.T) {
	names, dir, immutable := serving(t, keeper.ServeNode)
	const block, keys = "/blocks/sealed/ab/ab.blk", "/meta/keys/data/batch"
	for _, name := range []string{"", "/blocks", "/blocks/sealed", "/blocks/sealed/ab", "/meta", "/meta/keys", "/meta/keys/data"} {
		must(t, names.Mkdir("vaults/.new-0-copy"+name, 0o700))
	}
	must(t, touch(names, "vaults/.new-0-copy"+block), touch(names, "vaults/.new-0-copy"+keys), names.Rename("vaults/.new-0-copy", "vaults/copy"))
	if err := opened(os.OpenFile(filepath.Join(dir, "vaults/copy"+block), os.O_WRONLY, 0)); immutable && err == nil {
		t.Error("the block of a planted replica is not immutable")
	}
	must(t, names.Mkdir("cluster", 0o700), names.Mkdir("aside", 0o700), replaceFile(names, "cluster/cosigned"), names.Remove("cluster/cosigned"))
	must(t, names.Mkdir("vaults/.new-0-x", 0o700), touch(names, "cluster/file"))
	outOfReach := func(vault string) {
		t.Helper()
		refused(t, map[string]error{
			"write " + vault:                  opened(names.OpenFile(vault+block, os.O_RDWR, 0)),
			"remove " + vault:                 names.Remove(vault + block),
			"replace " + vault:                replaceFile(names, vault+block),
			"replace from cluster/ " + vault:  names.Rename("cluster/file", vault+block),
			"link to cluster/ " + vault:       names.Link(vault+block, "cluster/x"),
			"move to cluster/ " + vault:       names.Rename(vault+block, "cluster/x"),
			"move all to cluster/ " + vault:   names.Rename(vault, "cluster/x"),
			"make temporary " + vault:         names.Rename(vault, "vaults/.new-0-copy"),
			"move into a temporary " + vault:  names.Rename(vault, "vaults/.new-0-x/copy"),
			"move a part aside " + vault:      names.Rename(vault+"/blocks", "aside/copy-2"),
			"retire under a new name" + vault: names.Rename(vault, "aside/other-1"),
		})
	}
	outOfReach("vaults/copy")
	must(t, names.Rename("vaults/copy", "aside/copy-1"))
	outOfReach("aside/copy-1")
	must(t, replaceFile(names, "aside/copy-1"+keys), names.Remove("aside/copy-1"+keys))                        // as a shred does
	must(t, names.Rename("vaults/main", "aside/main-1"), names.Remove("aside/main-1/meta/keys/priv/log.skey")) // as a rotation does
	must(t, names.Rename("aside/copy-1", "vaults/copy"))
	outOfReach("vaults/copy")
}
