package releases_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

const exitNotFound = 3

// TestAdditionsOfRelease020 uses what 0.2.0 can store and 0.1.0 cannot. The scenarios share one copy, in which
// each has its own stores.
func TestAdditionsOfRelease020(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := fixture{binary: proctest.Program(t), dir: t.TempDir(), home: t.TempDir()}
	unpackFolder(t, filepath.Join(repository, "testdata", "releases", "store-046d5e4d.tar.xz"), additions, f.dir)
	checkDescriptions(t, f.dir)
	f.checkAnswers(t, "store", "")
	for name, scenario := range map[string]func(*testing.T, fixture){
		"rules":   testStoredRulesApply,
		"keyring": testRestoreWithKeyring,
		"lane":    testLaneMerges,
		"archive": testArchiveAndEviction,
		"cluster": func(t *testing.T, f fixture) { f.checkVaults(t, "cluster/a", "cluster/c") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, f)
		})
	}
}

// testStoredRulesApply does not shred, because that would call the time-stamp authority that the vault names.
func testStoredRulesApply(t *testing.T, f fixture) {
	f.run(t, 0, "export", "tree", "--prefix", "tree/")
	if target, err := os.Readlink(filepath.Join(f.dir, "tree", "link")); target != "bin/tool" {
		t.Errorf("the exported link leads to %q: %v", target, err)
	}
	f.run(t, 0, "retention", "confirm-clock", "--reason", "upgrade")
	f.run(t, exitDenied, "put", "brief/2", "input/v1.txt", "--class", "brief")
	f.run(t, 0, "put", "trade/2", "input/v3.txt", "--class", "trades", "--data-subject", "s-kept")
	f.checkValue(t, "store", "trade/2", "input/v3.txt")
	for state, statement := range map[string]string{
		"42501": "DELETE FROM journal",
		"22P02": "INSERT INTO shop.orders (id, state) VALUES (9, 'lost')",
		"23514": "INSERT INTO shop.orders (id, n) VALUES (9, 0)",
		"23505": "INSERT INTO shop.orders (id, mail) VALUES (9, 'a@EXAMPLE.org')",
	} {
		if r := f.exec(t, "store", "sql", statement); r.code == 0 || !strings.Contains(r.stderr, state) {
			t.Errorf("%s: exit code %d, expected error %s\n%s", statement, r.code, state, r.stderr)
		}
	}
	f.checkVaults(t, "store")
}

func testRestoreWithKeyring(t *testing.T, f fixture) {
	for backup, keyring := range map[string]string{"backup": "keyring", "backup.tar.zst": "keyring-early"} {
		store := "with-" + keyring
		f.run(t, 0, "--store", store, "restore", "--ledger-only", backup)
		f.run(t, 0, "--store", store, "keyring", "restore", keyring)
		f.checkAnswers(t, store, "main-encrypted")
		f.checkAnswers(t, store, "main-object")
		f.run(t, exitNotFound, "--store", store, "get", "person/gone") // the early keyring has its key
	}
}

func testLaneMerges(t *testing.T, f fixture) {
	f.run(t, 0, "--store", "home", "lane", "merge", "laptop")
	f.checkValue(t, "home", "unmerged", "input/v3.txt")
	f.checkAnswers(t, "home", "lane-conflicts") // nothing was merged twice
	f.checkVaults(t, "home", "laptop")
}

// testArchiveAndEviction also covers stored S3 objects and access keys, because the bucket is a vault.
func testArchiveAndEviction(t *testing.T, f fixture) {
	env := []string{"HOME=" + f.home, "AWS_EC2_METADATA_DISABLED=true"}
	start := func(line string) *proctest.Process {
		cmd := exec.Command(f.binary, strings.Fields(line)...)
		cmd.Dir, cmd.Env = f.dir, env
		return proctest.Start(t, cmd)
	}
	bucket := start("--store bucket serve --listen 127.0.0.1:0 --s3-listen 127.0.0.1:0 --token-file keys/admin.token --drain 1ms")
	env = append(env, "AWS_ENDPOINT_URL="+bucket.Fields(t, "s3")["s3"])
	env = append(env, strings.Fields(f.read(t, "keys/bucket.env"))...)
	must(t, start("--store from-archive restore --ledger-only s3://main/archive --vkey @keys/evicted.vkey").Wait())
	must(t, start("--store evicted recall").Wait())
	must(t, bucket.Stop())
	for _, store := range []string{"from-archive", "evicted"} {
		f.checkValue(t, store, "big", "input/big.txt")
		f.checkVaults(t, store)
	}
}
