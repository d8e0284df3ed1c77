package rescue_test

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/rescue"
	"graven/internal/local"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func needOpenSSL(t *testing.T) {
	t.Helper()
	help, _ := exec.Command("sh", "-c", "command -v basenc && openssl pkeyutl -help").CombinedOutput()
	if !bytes.Contains(help, []byte("-rawin")) {
		t.Skip("this test needs GNU coreutils and OpenSSL 3")
	}
}

// expectVerdict runs a copy of the script from outside a vault. Programs in the vault's folder bin replace the system's.
func expectVerdict(t *testing.T, dir, vkey string, code int, text string) {
	t.Helper()
	cmd := exec.Command("sh", "rescue.sh", t.TempDir(), "--vault", dir)
	if vkey != "" {
		cmd.Args = append(cmd.Args, "--vkey", vkey)
	}
	cmd.Env = []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	whole, secret := bytes.Contains(out, []byte("result  whole")), bytes.Contains(out, []byte("PRIVATE"))
	if cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(text)) || whole != (code == 0) || secret {
		t.Errorf("expected exit code %d and %q, got %v:\n%s", code, text, err, out)
	}
}

// A logKey signs with the note package of the Go project, which shares no code with Graven.
type logKey struct{ private, public string }

func newLogKey(t *testing.T, name string) logKey {
	private, public, err := note.GenerateKey(rand.Reader, name)
	must(t, err)
	return logKey{private, public}
}

// line returns the key's signature line for a checkpoint.
func (k logKey) line(t *testing.T, head string) string {
	signer, err := note.NewSigner(k.private)
	must(t, err)
	signed, err := note.Sign(&note.Note{Text: strings.TrimSuffix(head, "\n")}, signer)
	must(t, err)
	return strings.TrimPrefix(string(signed), head)
}

// headOf returns a checkpoint up to its signatures.
func headOf(lines []string) string {
	return fmt.Sprintf("graven.local/x\n%d\n%s\n\n", len(lines), rootOf(lines))
}

func vaultWith(t *testing.T, value string, onlyInWAL bool) *specimen {
	v := newVault(t, 100)
	v.noLog = onlyInWAL
	v.tx(v.put("k", value))
	v.commit()
	v.write(2, !onlyInWAL)
	return v
}

func TestSignature(t *testing.T) {
	t.Parallel()
	needOpenSSL(t)
	key, other, foreign := newLogKey(t, "graven.local/x"), newLogKey(t, "graven.local/x"), newLogKey(t, "graven.local/y")
	lines := vaultWith(t, "present", false).lines
	head, older, original := headOf(lines), headOf(lines[:2]), headOf(vaultWith(t, "original", false).lines)
	genuine, copied := head+key.line(t, head), head+key.line(t, original)
	cosignature := "— graven.local/x " + base64.StdEncoding.EncodeToString(make([]byte, 2432)) + "\n"
	file := filepath.Join(t.TempDir(), "saved on Windows")
	must(t, os.WriteFile(file, []byte("\ufeff"+key.public+"\r\n"+other.public+"\r\n"), 0o600))
	for _, c := range []struct {
		name, checkpoint, vkey string
		code                   int
		text                   string
	}{
		{"among other signatures", head + cosignature + foreign.line(t, head) + key.line(t, head), "@" + file, 0, "4 records has a valid signature"},
		{"no key", copied, "", 0, "signed  NOT VERIFIED"},
		{"rewritten with the old signature", copied, key.public, 1, "is wrong"},
		{"rewritten with the old checkpoint", original + key.line(t, original), key.public, 1, "its root for 4 records"},
		{"another key", head + other.line(t, head), key.public, 1, "has not signed it"},
		{"the key of another origin", head + foreign.line(t, head), foreign.public, 1, "has not signed it"},
		{"a wrong second line", genuine + key.line(t, original), key.public, 1, "is wrong"},
		{"empty", "", key.public, 1, "has not signed it"},
		{"records were added", older + key.line(t, older), key.public, 4, "records from 2 on are not signed"},
		{"a mistyped key", genuine, "x" + key.public, 2, "expected the log's verifier key"},
		{"a signing key", genuine, key.private, 2, "expected the log's verifier key"},
		{"an empty key file", genuine, "@" + os.DevNull, 2, "expected the log's verifier key"},
		{"no key file", genuine, "@" + file + "2", 2, "cannot read"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := vaultWith(t, "present", false)
			v.save("checkpoint", []byte(c.checkpoint))
			expectVerdict(t, v.dir, c.vkey, c.code, c.text)
		})
	}
	t.Run("records were added to the WAL", func(t *testing.T) {
		v := vaultWith(t, "present", true)
		v.save("checkpoint", []byte(older+key.line(t, older)))
		expectVerdict(t, v.dir, key.public, 4, "records from 2 on are not signed")
	})
	for code := range 2 {
		t.Run(fmt.Sprint("openssl always exits with ", code), func(t *testing.T) {
			v := vaultWith(t, "present", false)
			v.save("checkpoint", []byte(genuine))
			v.save("bin/openssl", fmt.Appendf(nil, "#!/bin/sh\nexit %d\n", code))
			must(t, os.Chmod(filepath.Join(v.dir, "bin/openssl"), 0o700))
			expectVerdict(t, v.dir, key.public, 4, "cannot verify Ed25519")
		})
	}
}

// TestReadme follows README.txt in a vault that the engine wrote, with a key in a large transaction.
func TestReadme(t *testing.T) {
	t.Parallel()
	needOpenSSL(t)
	dir := t.TempDir()
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	must(t, err)
	v, err := store.Vault(t.Context(), "main")
	must(t, err)
	tx := &vault.Tx{}
	for i := range 50 {
		tx.Put(fmt.Append(nil, "a/", i), vault.Bytes([]byte("\x00\xff")), vault.PutOptions{})
	}
	tx.Put([]byte("a/file.txt"), vault.Bytes([]byte("content")), vault.PutOptions{})
	receipt, err := v.Commit(t.Context(), tx)
	must(t, err)
	tx = &vault.Tx{}
	tx.Put([]byte(`a "b".txt`), vault.Bytes([]byte("quoted")), vault.PutOptions{})
	_, err = v.Commit(t.Context(), tx)
	must(t, err)
	must(t, store.Close())
	dir = filepath.Join(dir, "vaults/main")
	expectVerdict(t, dir, "@"+dir+"/meta/keys/pub/log.vkey", 0, "has a valid signature")
	expectVerdict(t, dir, "@"+dir+"/meta/keys/pub/cosigner.vkey", 2, "expected the log's verifier key")

	shell := func(command string) string {
		cmd := exec.Command("sh", "-c", command)
		cmd.Dir = dir
		out, err := cmd.Output()
		must(t, err)
		return string(out)
	}
	readme, _ := rescue.Files()
	commands := regexp.MustCompile(`(grep -rah .*)\n(.*)`).FindStringSubmatch(string(readme))
	artifact, op, _ := strings.Cut(shell(commands[1]), "\n")
	if strings.Count(op, "\n") != 1 || !strings.Contains(op, id("content")) {
		t.Fatalf("the first command found %q", op)
	}
	line := shell(strings.Replace(commands[2], "sha256:<64 hex>", strings.Fields(artifact)[0], 1))
	if !strings.Contains(line, fmt.Sprintf(`"seq":%d,`, receipt.Seq)) {
		t.Errorf("the second command found %q", line)
	}
	line = shell(regexp.MustCompile(`grep '.*u0022.*`).FindString(string(readme)))
	if !strings.Contains(line, id("quoted")) {
		t.Errorf("the command for an escaped key found %q", line)
	}
}
