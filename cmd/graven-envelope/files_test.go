//go:build linux || darwin || freebsd

package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"graven/internal/engine/base"
	"graven/internal/envelope"
	"graven/internal/testkit/savedtest"
)

// command runs a command line in this process.
func command(t *testing.T, line string) (code int, output string) {
	var out strings.Builder
	code = run(t.Context(), strings.Fields(line), &out, &out)
	return code, out.String()
}

func TestSavedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	const token = "a-token-of-enough-bytes"
	public, key, _ := ed25519.GenerateKey(nil)
	cert := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key))
	for _, form := range savedtest.Reversible() {
		for name, text := range map[string][]byte{
			"token": []byte(token + "\n"),
			"cert":  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
			"key":   pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}),
		} {
			must(0, os.WriteFile(name, []byte(form.Change(string(text))), 0o600))
		}
		if got, err := readToken("token"); got != token {
			t.Errorf("%s: the token is %q: %v", form.Name, got, err)
		}
		if _, err := readKeyPair("cert", "key"); err != nil {
			t.Errorf("%s: %v", form.Name, err)
		}
	}
	for _, text := range []string{"short", token + "\n" + token, token + "\u200b", strings.Repeat("a\x00", 20), strings.Repeat("a", maxTokenFile+1)} {
		must(0, os.WriteFile("token", []byte(text), 0o600))
		if _, err := readToken("token"); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("the token %.60q: %v", text, err)
		}
	}
}

func TestCommandsOnAnOpenEnvelope(t *testing.T) {
	t.Chdir(t.TempDir())
	_, vkey := command(t, "init ledger --image --size 64M")
	tenant := must(envelope.Folder("ledger").Open())
	defer tenant.Close()
	if code, out := command(t, "key ledger"); code != 0 || out != vkey {
		t.Errorf("key: exit code %d and %q, expected %q", code, out, vkey)
	}
	for _, source := range []string{"ledger", "ledger/store.img"} {
		if code, out := command(t, "export "+source+" copy"); code != 5 || !strings.Contains(out, "stop it first") {
			t.Errorf("export %s: exit code %d and %q", source, code, out)
		}
	}
}

func TestOneBadTenantDoesNotStopTheOthers(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"acme", "Beta"} {
		must(envelope.Folder(name).Init(t.Context(), envelope.InitOptions{}))
	}
	must(0, os.WriteFile("acme/token", []byte("short"), 0o600))
	var warnings strings.Builder
	cmd := &cobra.Command{}
	cmd.SetErr(&warnings)
	tenants := must((&serveFlags{tenants: true}).findTenants(cmd, ".", "secret"))
	if len(tenants) != 1 || tenants[0].folder != "acme" || len(tenants[0].access.Tokens) != 1 {
		t.Errorf("the tenants are %v", tenants)
	}
	if text := warnings.String(); !strings.Contains(text, "Beta is not served; rename") || !strings.Contains(text, "acme accepts only") {
		t.Errorf("the warnings are %q", text)
	}
}

func TestCopiedTenantsAreNotServed(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"acme", "beta"} {
		must(envelope.Folder(name).Init(t.Context(), envelope.InitOptions{}))
	}
	must(0, exec.CommandContext(t.Context(), "cp", "-Rp", "acme", "acme2").Run())
	var warnings strings.Builder
	cmd := &cobra.Command{}
	cmd.SetErr(&warnings)
	tenants := must((&serveFlags{tenants: true}).findTenants(cmd, ".", "secret"))
	if len(tenants) != 1 || tenants[0].folder != "beta" || !strings.Contains(warnings.String(), "acme and acme2 are not served") {
		t.Errorf("the tenants are %v, and the warnings %q", tenants, &warnings)
	}
	must(0, os.RemoveAll("beta"))
	if code, out := command(t, "serve . --tenants"); code != 2 || !strings.Contains(out, "the same signing key") {
		t.Errorf("with copies alone: exit code %d and %q", code, out)
	}
}

func TestMissingParts(t *testing.T) {
	t.Chdir(t.TempDir())
	command(t, "init keyless --image --size 64M")
	command(t, "init empty")
	must(0, errors.Join(os.RemoveAll("keyless/keys"), os.RemoveAll("empty/store")))
	for _, line := range []string{"serve keyless", "key keyless", "export keyless copy"} {
		if code, out := command(t, line); code != 3 || !strings.Contains(out, "keyless/keys is missing; restore it") {
			t.Errorf("%s: exit code %d and %q", line, code, out)
		}
	}
	if _, err := envelope.Folder("empty").Open(); !errors.Is(err, base.ErrNotFound) || !strings.Contains(err.Error(), "neither store nor store.img") {
		t.Errorf("without a store: %v", err)
	}
}

// TestRestoredAndDamagedImage follows "Restoring a store" in the manual, and then damages a value.
func TestRestoredAndDamagedImage(t *testing.T) {
	needGuest(t)
	t.Chdir(t.TempDir())
	output(t, "graven-envelope", "init", "ledger", "--image", "--size", "64M")
	const image, value = "ledger/store.img", "all wells are sound"
	write := func() {
		s := startServer(t, "ledger")
		if status, text := s.do("PUT", "/values/main/k", s.token, value); status != 200 {
			t.Fatalf("%d %s", status, text)
		}
		s.stop(t)
	}
	older := must(os.ReadFile(image))
	write()
	must(0, os.WriteFile(image, older, 0o600))
	serve := exec.CommandContext(t.Context(), program(), "serve", "ledger", "--listen", "127.0.0.1:0", "--cache", cache())
	if out, err := serve.CombinedOutput(); err == nil || !strings.Contains(string(out), "graven signer accept") {
		t.Fatalf("serving an older store: %v\n%s", err, out)
	}
	output(t, "graven-envelope", "export", "ledger", "restored")
	must(0, os.WriteFile("checkpoint", []byte(output(t, "graven", "--store", "restored", "checkpoint")), 0o600))
	output(t, "graven", "signer", "accept", "--dir", "ledger/keys", "checkpoint")
	write()

	const altered = "all wells are round"
	must(0, os.WriteFile(image, bytes.ReplaceAll(must(os.ReadFile(image)), []byte(value), []byte(altered)), 0o600))
	if code, out := command(t, "export ledger damaged"); code != 1 || !strings.Contains(out, "blocks/") || !strings.Contains(out, "the copy is damaged") {
		t.Errorf("export: exit code %d and %q", code, out)
	}
	output(t, "graven", "--store", "damaged", "checkpoint") // the copy is kept

	// The earlier export takes the image's place. It is the one that the signer has accepted before.
	must(0, errors.Join(os.Remove(image), os.Rename("restored", "ledger/store")))
	output(t, "graven", "signer", "accept", "--dir", "ledger/keys", "checkpoint")
	write()
	output(t, "graven", "--store", "ledger/store", "check")
}
