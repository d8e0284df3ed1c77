package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestKeyBackupInABucket(t *testing.T) {
	t.Parallel()
	const keys = "s3://keys/ledger"
	u := newArchiveUser(t)
	expect := func(code int, text string, args ...string) {
		t.Helper()
		if out := u.run(code, args...); !strings.Contains(out, text) {
			t.Errorf("graven %q printed %q, expected %q", args, out, text)
		}
	}
	u.bucket.call(t, "PUT", "/keys", "")
	u.write("recovery.pub", u.run(0, "keygen", "--type", "recovery", "--out", "recovery.key"))
	u.run(0, "retention", "set", "people", "--encrypt")
	for _, name := range []string{"ann", "bob"} {
		u.put(name, name, "--class", "people", "--data-subject", name)
	}
	u.run(0, "backup", "--ledger-only", archivePlace)
	expect(2, "has versioning", "keyring", "backup", "s3://records/keys", "--recovery-key", "recovery.pub")
	u.run(0, "keyring", "backup", keys, "--recovery-key", "recovery.pub")
	u.run(0, "shred", "--data-subject", "ann") // only the key backup learns of it
	u.run(0, "keyring", "backup", keys, "--recovery-key", "recovery.pub")

	u.run(0, "restore", archivePlace, "--key-backup", keys, "--recovery-key", "recovery.key", "--store", "restored")
	u.expectValue("bob", "bob", "--store", "restored")
	expect(3, "erased", "get", "ann", "--store", "restored")

	for _, file := range sure(filepath.Glob(filepath.Join(u.dir, "graven-data/vaults/main/meta/keys/data/*/*.keys"))) {
		sure(0, os.Remove(file))
	}
	expect(4, keys+" has it", "keyring", "write-off", "--reason", "a test")
	u.bucket.stop()
	expect(0, keys+" was not searched", "keyring", "write-off", "--dry-run")

	t.Run("rescue", func(t *testing.T) {
		if _, err := exec.LookPath("age"); err != nil {
			t.Skipf("%v; .ci/install installs it", err)
		}
		cmd := exec.Command("sh", "restored/vaults/main/rescue.sh", "out", "--recovery-key", "recovery.key",
			"--keyring", filepath.Join(u.bucket.dir, "buckets/keys/ledger"))
		cmd.Dir = u.dir
		out, err := cmd.CombinedOutput()
		plain := sure(filepath.Glob(filepath.Join(u.dir, "out/plain/*")))
		if cmd.ProcessState.ExitCode() != 3 || len(plain) != 1 || string(sure(os.ReadFile(plain[0]))) != "bob" {
			t.Errorf("expected only the value that is not shredded, got %q and %v:\n%s", plain, err, out)
		}
	})
}
