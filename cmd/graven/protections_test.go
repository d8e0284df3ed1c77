package main

import (
	"os"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestAProtectionIsAppliedOrRefused(t *testing.T) {
	t.Parallel()
	s := newKeyedStores(t)
	secret := strings.Repeat("7", 64)
	s.write("secret", secret)
	s.must("retention set people --encrypt")
	before := s.must("checkpoint")
	const server = " --server http://127.0.0.1:1" // each is refused before it connects
	for line, says := range map[string]string{
		"put k $/value --master-key-file $/secret":                 "does not protect its keyring",
		"serve --listen 127.0.0.1:0 --master-key-file $/secret":    "does not protect its keyring",
		"vault create x --passphrase-file $/secret" + server:       "would not protect the keys",
		"get debt --server-ca $/secret" + server:                   "requires an https:// address",
		"keygen ann --out $/ann.skey --passphrase-file $/secret":   "would not protect the new key",
		"GRAVEN_CLASS=people put k $/value":                        "GRAVEN_CLASS has no effect",
		"GRAVEN_EXPIRES=1d grant ci --role read":                   "GRAVEN_EXPIRES has no effect",
		"GRAVEN_LOGKEY=@$/far.vkey get debt":                       "GRAVEN_LOGKEY has no effect on graven get; pass --vkey",
		"serve --tenants $/tenants --vkey $/main.vkey --listen :x": "--vkey cannot be used with --tenants",
	} {
		s.expect(line, cli.ExitUsage, says)
	}
	if code, out, _ := runWords(t, s.words("serve --check --store $/store --listen 127.0.0.1:0 --master-key-file $/secret")...); code != cli.ExitUsage || !strings.Contains(out, "does not protect its keyring") {
		t.Errorf("serve --check exits with %d:\n%s", code, out)
	}
	s.expect("GRAVEN_CLASS=people get debt", 0, "^owed 900$")
	s.expect("get debt --master-key-file $/secret", 0, "^owed 900$")
	s.expect("init --store $/new --signer-socket $/nobody", cli.ExitUnavailable, "Nothing was created")
	if _, err := os.Stat(s.path("new")); err == nil || s.must("checkpoint") != before {
		t.Error("a refused command has changed something")
	}

	s.write("empty.toml", "")
	s.write("store/graven.toml", `log-key = "`+strings.TrimSpace(s.read("far.vkey"))+`"`)
	s.expect("get debt --config $/empty.toml", cli.ExitUsage, "sets log-key, but is not read")
	s.expect("get debt --config $/empty.toml --vkey $/main.vkey", 0, "^owed 900$")

	s.write("store/graven.toml", `server = "http://127.0.0.1:1"`)
	s.expect("get debt", cli.ExitUsage, "would send this command, and your token")
	s.expect("get debt --store $/store", 0, "^owed 900$")

	_, _, talk := runWords(t, "get", "absent", "--store", s.store, "--master-key-command", "echo "+secret)
	if strings.Contains(talk, secret) || !strings.Contains(talk, "--master-key-command COMMAND") {
		t.Errorf("the hint does not have a placeholder for the command:\n%s", talk)
	}
}
