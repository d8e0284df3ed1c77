package main

import (
	"os"
	"path/filepath"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestLaneBackupAndRestore(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newLaneScene(t)
	const home, device = "--store $D/home2 ", "--store $D/laptop2 "
	s.do("0", "put k", 0, "")
	s.do("", "L lane init --home $D/store", 0, "")
	s.do("1", "L put x", 0, "")
	s.do("", "lane merge $D/laptop --vkey $D/laptop$K", 0, "")
	s.do("2", "L put x", 0, "")
	s.do("", "backup $D/backup --recovery-key "+recoveryPub, 0, "keys: the signing keys")
	s.do("", home+"restore $D/backup --recovery-key "+recoveryKey, 0, "restored as mirrors")
	cli.Must(os.RemoveAll(filepath.Join(s.dir, "home2/vaults/main"))) // as if the restore was interrupted
	s.do("", home+"restore $D/backup --recovery-key "+recoveryKey, 0, "an earlier run restored the vault")
	s.do("", "L keyring backup $D/keys --recovery-key "+recoveryPub, 0, "")
	s.do(s.do("", "L backup -", 0, ""), device+"restore - --key-backup $D/keys --recovery-key "+recoveryKey, 0, "ok: vault main.home")
	s.want(device+"list", "k x")
	for _, store := range []string{home, device} {
		s.do("", store+"adopt --nothing-newer", 0, "")
	}
	s.do("3", device+"put x", 0, "")
	s.do("", home+"lane merge $D/laptop2", 0, "2 transactions applied, 0 conflicts")
	s.do("", device+"lane refresh --home $D/home2", 0, "home2, up to record")
	for _, store := range []string{home, device} {
		s.want(store+"get x", "3")
		s.do("", store+"check", 0, "")
	}

	// The original device sees a record that the restored home lacks.
	s.do("lost", "put k", 0, "")
	s.do("", "L lane refresh", 0, "")
	s.do("", "L lane refresh --home $D/home2", cli.ExitDamage, "Merge it at home, and then create a new lane")
	cli.Must(os.RemoveAll(filepath.Join(s.dir, "store")))
	s.do("", "L lane refresh", cli.ExitNotFound, "add --home HOME")
}
