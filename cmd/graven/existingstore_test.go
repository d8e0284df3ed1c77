package main

import (
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestInitComparesTheProtectionsOfAnExistingStore(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newKeyedStores(t)
	s.write("secret", strings.Repeat("7", 64))
	s.write("wrong", strings.Repeat("8", 64))
	const again = "init --if-missing "
	s.expect(again+"--origin dairy.example/books --master-key-file $/secret", 0, "nothing was changed") // it has no keyring yet
	s.must("retention set people --encrypt")
	s.must("put cv $/value --class people")
	s.expect(again+"--origin dairy.example/other", cli.ExitConflict, "has the origin")
	s.expect(again+"--vault third", cli.ExitNotFound, "third")
	s.expect(again+"--master-key-file $/secret", cli.ExitUsage, "does not protect its keyring")
	s.expect(again+"--passphrase-file $/secret", cli.ExitUsage, "does not protect its keys")
	s.expect("GRAVEN_PASSPHRASE_FILE=$/secret "+again+"--vault other", cli.ExitUsage, "does not protect its keys")

	for range 2 {
		s.expect(again+"--store $/sealed --passphrase-file $/secret --master-key-file $/secret", 0, "")
	}
	s.expect(again+"--store $/sealed --passphrase-file $/wrong", cli.ExitDenied, "a signing key is locked")

	moveKeys(t, s.path("far"), s.path("keys"))
	startSigner(t, s.path("keys"), s.path("s"))
	s.expect(again+"--store $/far --signer-socket $/s", 0, "nothing was changed")
	s.expect(again+"--signer-socket $/s", cli.ExitUsage, "the signer has none of its keys")
	s.expect("GRAVEN_SIGNER_SOCKET=$/s "+again, 0, "nothing was changed") // the setting may be for other vaults
}
