package main

import (
	"path/filepath"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestStampFromAnEarlierOrigin(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, authority := newStampedStore(t)
	dir := t.TempDir()
	saved, store, file := filepath.Join(dir, "backup"), filepath.Join(dir, "store"), filepath.Join(dir, "a.proof")
	s.ok("", "timestamp", "now")
	when := cli.FormatTime(stampStatusOf(s).Newest.Time)
	s.ok("", "backup", saved, "--recovery-key", recoveryPub)
	run := func(args ...string) string { return expectRun(t, cli.ExitOK, "", append(args, "--store", store)...) }
	run("restore", "--recovery-key", recoveryKey, saved)
	run("adopt", "--new-origin", "--reason", "fire")
	run("timestamp", "now")
	run("timestamp", "renew", "--hash", "sha512")
	run("check")
	run("prove", "a", "--stamped", "--out", file)
	key := "@" + filepath.Join(store, "vaults/main/meta/keys/pub/log.vkey")
	expectRun(t, cli.ExitOK, "existed at "+when, "verify", file, "--vkey", key, "--subject", "a", "--tsa-root", authority.root)
}
