package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// TestCopiesOfAnUnrecoveredVault copies a vault that has crashed, and whose signing key is elsewhere.
func TestCopiesOfAnUnrecoveredVault(t *testing.T) {
	tally.FromCI(t)
	s := newStoreSession(t)
	s.must(os.Rename("s/vaults/main/meta/keys/priv", "keys"))
	copies := func(when string, want bool) {
		t.Helper()
		for _, line := range []string{"backup --ledger-only --vault main b-" + when, "backup --ledger-only --vault main -", "sync s m-" + when + " --vault main"} {
			code := map[bool]int{true: cli.ExitOther}[want]
			if s.do(code, line); strings.Contains(s.err, "may lack acknowledged writes") != want {
				t.Errorf("%s, %s: expected a failure: %v\n%s", when, line, want, s.err)
			}
		}
	}
	copies("closed", false)

	s.must(os.WriteFile("s/vaults/main/meta/host/clean", []byte("open\n"), 0o644))
	copies("crashed", true)
	s.do(0, "restore --ledger-only b-crashed --store from-crashed")

	s.must(os.Rename("keys", "s/vaults/main/meta/keys/priv"))
	copies("recovered", false)
}

func TestLaneCopiesOfAnUnrecoveredVault(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newLaneScene(t)
	crashWithoutKeys := func(store string) {
		cli.Must(os.RemoveAll(filepath.Join(s.dir, store, "vaults/main/meta/keys/priv")))
		s.save(store+"/vaults/main/meta/host/clean", "open\n")
	}
	s.do("", "L lane init --home $D/store", 0, "")
	s.do("", "--store $D/tablet lane init --home $D/store", 0, "")
	s.do("1", "--store $D/tablet put x", 0, "")
	crashWithoutKeys("tablet")
	s.do("", "lane merge $D/tablet --vkey $D/tablet$K", cli.ExitOther, "may lack acknowledged writes")
	s.do("", "get x", 0, "")

	crashWithoutKeys("store")
	s.do("", "L lane refresh", 0, "")
	s.do("", "--store $D/phone lane init --home $D/store", 0, "")
}

func TestEnvelopeIsNoStore(t *testing.T) {
	s := newStoreSession(t)
	s.must(os.MkdirAll("ledger/keys", 0o700))
	s.must(os.WriteFile("ledger/store.img", nil, 0o600))
	s.do(3, "get k --store ledger")
	s.matches(s.err, "graven-envelope export ledger")
	s.must(os.Rename("s", "ledger/store"))
	s.do(3, "get k --store ledger")
	s.matches(s.err, "--store ledger/store")
}
