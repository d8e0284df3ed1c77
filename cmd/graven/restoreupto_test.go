package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// TestKeyBackupMissesRotations follows the messages of a restore until the vault is written and archived again.
func TestKeyBackupMissesRotations(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	run := func(store string, code int, words, want string) { // in a process, which has the test's AWS variables
		t.Helper()
		cmd := command(t, in(store), strings.Fields(words)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("%s: %v, expected exit code %d and %q\n%s", words, err, code, want, out)
		}
	}
	mustRun(t, in("bucket"), "init")
	key := parseS3Key(t, mustRun(t, in("bucket"), "grant", "archive", "--role", "admin,append,read", "--s3"))
	_, bucket := serveS3(t, in("bucket"))
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": key.id, "AWS_SECRET_ACCESS_KEY": key.secret, "AWS_ENDPOINT_URL": bucket.S3, "AWS_ENDPOINT_URL_S3": bucket.S3,
		"AWS_EC2_METADATA_DISABLED": "true", "HOME": dir,
	} {
		setEnv(t, name, value)
	}
	public := mustRun(t, "unused", "keygen", "--type", "recovery", "--out", in("private"))
	cli.Must(os.WriteFile(in("public"), []byte(public), 0o600))
	const archive, restore = "backup s3://main/first", "restore s3://main/first --key-backup keys --recovery-key private"
	for _, words := range []string{
		"init", "vault create books", "keyring backup keys --recovery-key public", archive, "put kept public", archive,
		"key rotate", "key rotate", "put later public --vault books", archive,
	} {
		run("lost", cli.ExitOK, words, "")
	}

	run("all", cli.ExitDamage, restore, "--up-to main=4\n")
	run("all", cli.ExitConflict, restore+" --up-to main=4", "does not shorten")
	run("new", cli.ExitUsage, restore+" --up-to 4", "VAULT=SIZE")
	run("new", cli.ExitUsage, restore+" --up-to other=4", "has only: main, books")
	run("new", cli.ExitUsage, restore+" --up-to main=1", "no intact backup")
	run("new", cli.ExitOK, restore+" --up-to main=4", "a later backup of size 8")
	run("new", cli.ExitOK, "get kept", public)
	run("new", cli.ExitOK, "get later --vault books", public)
	run("new", cli.ExitDamage, "adopt --nothing-newer", "--new-origin")
	run("new", cli.ExitOK, "adopt --new-origin --reason fire", "records 4 to 7")
	run("new", cli.ExitOK, "put again public", "")
	run("new", cli.ExitConflict, archive, "a new folder or prefix")
	run("new", cli.ExitOK, "backup s3://main/second", "")
}
