package disposal_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

// save writes a disk to a new directory.
func (f *fixture) save(disk fsx.Disk) string {
	dir := f.T.TempDir()
	for name, b := range retentiontest.Files(f.T, disk) {
		name = filepath.Join(dir, name)
		f.Must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, b, 0o600)))
	}
	return dir
}

func need(t *testing.T, programs ...string) {
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
}

// expect runs a program, and fails unless it ends with a code and prints a text.
func expect(t *testing.T, code int, text, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(text)) {
		t.Fatalf("%s %q: %v, expected exit code %d and %q:\n%s", program, args, err, code, text, out)
	}
}

func TestRescueWithoutTheProgram(t *testing.T) {
	tally.FromCI(t)
	need(t, "sh", "basenc", "openssl")
	f := due(t).open()
	f.Class("secret", "none", retention.Governance, true)
	stored := map[string]string{}
	for key, size := range map[string]int{"empty": 0, "short": 100, "large": 2500, "shredded": 100} {
		f.put(key, text(key, size), "secret", key)
		e, err := f.Vault.View().Get([]byte(key))
		f.Must(err)
		stored[key] = e.Value.Hex()
	}
	outer, keys := [32]byte{0xfb, 0xff, 7}, fsx.NewMem()
	f.Must(f.Vault.Keyring().Rotate(func(record.VaultID) ([32]byte, error) { return outer, nil }))
	_, err := retentiontest.CopyKeyring(ctx, f.Vault, keys, "before the shred")
	f.Must(err)
	shred, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "shredded", Change: retentiontest.By})
	f.Must(errors.Join(err, f.Vault.Keyring().Rotate(nil)))
	seq := f.dispose(false).Disposed[0].Seq
	f.Must(f.Store.Close())
	vault, keyring, keyFile := filepath.Join(f.save(f.Disk), folder), f.save(keys), filepath.Join(t.TempDir(), "key")
	f.Must(os.WriteFile(keyFile, []byte(base64.RawURLEncoding.EncodeToString(outer[:])+"\r\n"), 0o600))

	rescue := func(code int, text string, options ...string) (out string) {
		t.Helper()
		out = t.TempDir()
		expect(t, code, text, "sh", append([]string{filepath.Join(vault, "rescue.sh"), out}, options...)...)
		return out
	}
	for _, options := range [][]string{nil, {"--keyring", keyring, "--master-key-file", keyFile}} {
		out := rescue(0, "3 encrypted values were decrypted", options...)
		for key, id := range stored {
			if got, err := os.ReadFile(filepath.Join(out, "plain", id)); (err != nil) != (key == "shredded") || err == nil && !bytes.Equal(got, f.values[key]) {
				t.Errorf("with %q, %s gives %d bytes and %v", options, key, len(got), err)
			}
		}
		erased, err := os.ReadFile(filepath.Join(out, "erased.txt"))
		if text := string(erased); err != nil || strings.Count(text, "\n") != 3 || strings.Count(text, fmt.Sprintln(" disposed", seq)) != 2 ||
			!strings.Contains(text, fmt.Sprintln(stored["shredded"], "shredded", shred.Shredded[0].Seq)) {
			t.Errorf("erased.txt: %v\n%s", err, erased)
		}
	}
	rescue(3, "3 values stay encrypted: an external key", "--keyring", keyring)

	stubs, _ := filepath.Glob(filepath.Join(vault, "blocks/disposed/*.stub"))
	stub, err := os.ReadFile(stubs[0])
	f.Must(errors.Join(err, os.WriteFile(stubs[0], bytes.Replace(stub, fmt.Appendf(nil, " %d ", seq), []byte(" 3 "), 1), 0o600)))
	f.Must(os.RemoveAll(filepath.Join(vault, "meta/keys/data")))
	if _, err := os.Stat(filepath.Join(rescue(1, "it is not the stub that record"), stored["large"])); err != nil {
		t.Errorf("without a keyring, the ciphertext: %v", err)
	}
}

func TestIndependentReader(t *testing.T) {
	tally.FromCI(t)
	need(t, "python3")
	f := due(t).open()
	seq := f.dispose(false).Disposed[0].Seq
	f.Must(f.Store.Close())
	size := f.Vault.View().Size() // closing may add records
	vault := filepath.Join(f.save(f.Disk), folder)
	f.Must(os.MkdirAll(filepath.Join(vault, "blocks/open"), 0o755)) // save leaves out empty folders
	expect(t, 0, fmt.Sprintln("size", size), "python3", "../../../docs/reader.py", vault)
	stubs, _ := filepath.Glob(filepath.Join(vault, "blocks/disposed/*.stub"))
	stub, err := os.ReadFile(stubs[0])
	f.Must(errors.Join(err, os.WriteFile(stubs[0], bytes.Replace(stub, fmt.Appendf(nil, " %d ", seq), []byte(" 3 "), 1), 0o600)))
	expect(t, 1, "record 3 does not dispose of the block", "python3", "../../../docs/reader.py", vault)
}
