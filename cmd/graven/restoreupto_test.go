package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// archivingSetup starts a bucket and makes a recovery key. run uses a store in dir, and requires an exit code and some output.
func archivingSetup(t *testing.T) (dir, public string, run func(store string, code int, words, want string)) {
	dir = t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	run = func(store string, code int, words, want string) { // in a process, which has the test's AWS variables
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
	public = mustRun(t, "unused", "keygen", "--type", "recovery", "--out", in("private"))
	cli.Must(os.WriteFile(in("public"), []byte(public), 0o600))
	return dir, public, run
}

// TestKeyBackupMissesRotations follows the messages of a restore until the vault is written and archived again.
func TestKeyBackupMissesRotations(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir, public, run := archivingSetup(t)
	const archive, restore = "backup --ledger-only s3://main/first", "restore s3://main/first --key-backup keys --recovery-key private"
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
	run("new", cli.ExitConflict, archive, "another copy of this store")
	run("new", cli.ExitConflict, archive+" --take-over", "move or delete that copy's store")
	cli.Must(os.RemoveAll(filepath.Join(dir, "lost")))
	run("new", cli.ExitConflict, archive+" --take-over", "a new folder or prefix")
	run("new", cli.ExitOK, "backup --ledger-only s3://main/second", "")
}

func TestEarlierBackupGetsLaterShreds(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir, public, run := archivingSetup(t)
	const archive, restore = "backup --ledger-only s3://main/first", "restore s3://main/first --key-backup keys --recovery-key private"
	for _, words := range []string{
		"init", "retention set people --encrypt", "put ann public --class people --data-subject ann", "put bob public --class people --data-subject bob",
		"keyring backup keys --recovery-key public", archive,
	} {
		run("lost", cli.ExitOK, words, "")
	}
	var status struct{ Size json.Number }
	cli.Must(json.Unmarshal([]byte(mustRun(t, filepath.Join(dir, "lost"), "status", "-o", "json")), &status))
	upTo, between := " --up-to main="+status.Size.String(), time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(between)) // a bucket may date its objects in whole seconds
	for _, words := range []string{"key rotate", "shred --data-subject ann", archive} {
		run("lost", cli.ExitOK, words, "")
	}

	run("dated", cli.ExitOK, restore+" --uploaded-before "+between.Format(time.RFC3339), upTo+",")
	for _, store := range []string{"dated", "new"} {
		run(store, cli.ExitOK, restore+upTo, "erased by records that this ledger lacks: 1 data key")
		run(store, cli.ExitNotFound, "get ann", "erased")
		run(store, cli.ExitOK, "get bob", public)
	}
	run("new", cli.ExitOK, "status", "keyring write-off")
	run("new", cli.ExitOK, "adopt --new-origin --reason fire", "")
	run("new", cli.ExitOK, "keyring write-off --reason fire", "written off by record")

	server, _ := serveS3(t, filepath.Join(dir, "dated"))
	server.Await(t, func() error {
		if !strings.Contains(server.Logged(), "run graven adopt") {
			return errors.New("the server does not warn of the unadopted vault")
		}
		return nil
	})
}
