package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/signer/device/devicetest"
)

func TestKeyReferences(t *testing.T) {
	t.Parallel()
	dir, transit := t.TempDir(), devicetest.NewTransit(t)
	store, file, ref := dir+"/store", dir+"/ann.keyref", transit.Reference(t, "ann", "ann")
	fails := func(code int, text string, args ...string) {
		t.Helper()
		var stdout, stderr watchedOutput
		if got := runOnStore(t, store, args, &stdout, &stderr); got != code || !strings.Contains(stderr.String(), text) {
			t.Errorf("%v: exit code %d, expected %d and %q:\n%s", args, got, code, text, &stderr)
		}
	}
	mustRun(t, store, "init")
	mustRun(t, store, "backup", "--ledger-only", dir+"/backup")
	vkey := mustRun(t, store, "keygen", "ann", "--out", file, "--from", ref.Transit,
		"--transit-token-file", ref.TokenFile, "--transit-ca", ref.CAFile, "--transit-namespace", ref.Namespace)
	mustRun(t, store, "policy", "set", "--key", "ann="+strings.TrimSpace(vkey))
	put := []string{"put", "a", file, "--actor", "ann"}
	fails(cli.ExitDenied, "sign", put...)
	mustRun(t, store, append(put, "--sign", file)...)
	transit.Fail("ann")
	fails(cli.ExitUnavailable, "sealed", append(put, "--sign", file)...)

	transit.Intercept(func(http.ResponseWriter, *http.Request) bool { t.Error("a refused reference was used"); return false })
	for _, kind := range []string{"store", "backup"} {
		inside, link := filepath.Join(dir, kind, "x.keyref"), filepath.Join(dir, kind+".link")
		cli.Must(os.WriteFile(inside, ref.Encode(), 0o600))
		cli.Must(os.Symlink(inside, link))
		fails(cli.ExitUsage, "is in the "+kind, append(put, "--sign", link)...)
		fails(cli.ExitUsage, "is in the "+kind, "signer", "accept", "--dir", filepath.Dir(inside), store+"/vaults/main/checkpoint")
	}
	cli.Must(os.WriteFile(store+"/graven.toml", []byte(`sign = "../ann.keyref"`), 0o600))
	fails(cli.ExitUsage, "inside a store", put...)
	cli.Must(os.WriteFile(store+"/vaults/main/meta/keys/priv/log.skey", ref.Encode(), 0o600))
	fails(cli.ExitDamage, "signing key", "key", "rotate")
	for flags, text := range map[string]string{
		"--from hsm": "expected ssh-agent:", "--from ssh-agent:": "socket", "--from=": "empty", "--from " + ref.Transit: "--transit-token-file",
		"--from ssh-agent:s --type ml-dsa-44": "only Ed25519", "--encrypt": "--passphrase-file", "--transit-version 2": "require --from",
	} {
		fails(cli.ExitUsage, text, append([]string{"keygen", "bob", "--out", dir + "/bob"}, strings.Fields(flags)...)...)
	}
}
