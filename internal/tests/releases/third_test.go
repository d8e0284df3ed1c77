package releases_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// additionsOf030 is the folder of an archive with the data that 0.2.0 could not store.
const additionsOf030 = "third/"

// TestAdditionsOfRelease030 uses what 0.3.0 can store and 0.2.0 cannot. The scenarios share one copy, in which
// each has its own stores.
func TestAdditionsOfRelease030(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := fixture{binary: proctest.Program(t), dir: t.TempDir(), home: t.TempDir()}
	unpackFolder(t, filepath.Join(repository, "testdata", "releases", "store-2f9acc6b.tar.xz"), additionsOf030, f.dir)
	checkDescriptions(t, f.dir)
	f.checkAnswers(t, "store", "")
	for name, scenario := range map[string]func(*testing.T, fixture){
		"rules":      testStoredProtectionApplies,
		"key-backup": testRestoreWithKeyBackup,
		"losses":     testLossesAreRepaired,
		"layers":     testArchiveWithLayers,
		"cluster":    func(t *testing.T, f fixture) { f.checkVaults(t, "cluster/a", "cluster/c") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, f)
		})
	}
}

func testStoredProtectionApplies(t *testing.T, f fixture) {
	f.run(t, 0, "retention", "confirm-clock", "--reason", "upgrade")
	f.run(t, exitDenied, "put", "trade/2", "input/v1.txt") // its binding requires a data subject
	f.run(t, exitDenied, "put", "events/app/x", "input/v1.txt")
	f.run(t, exitDenied, "hold", "release", "on-key", "--reason", "not approved", "--actor", "counsel")
	f.run(t, exitDenied, "shred", "--data-subject", "s-table")
	f.run(t, exitDenied, "shred", "--data-subject", "s-dated")
	f.run(t, exitDenied, "--vault", "closed", "put", "b", "input/v1.txt")
	f.run(t, exitConflict, "vault", "create", "removed")
	f.run(t, 0, "put", "person/s-free/more", "input/v3.txt")
	f.run(t, 0, "shred", "--data-subject", "s-free")
	f.run(t, exitNotFound, "get", "person/s-free/more")
	f.checkVaults(t, "store")
}

func testRestoreWithKeyBackup(t *testing.T, f fixture) {
	f.run(t, 0, "--store", "restored", "restore", "backup", "--key-backup", "key-backup", "--recovery-key", "keys/recovery.key", "--vkey", "@keys/main.vkey")
	f.checkAnswers(t, "restored", "main-get")
	f.run(t, 0, "--store", "restored", "--vault", "main", "adopt", "--newest", "keys/main.checkpoint")
}

func testLossesAreRepaired(t *testing.T, f fixture) {
	f.run(t, 0, "--store", "reborn", "keyring", "restore", "found-keys")
	f.checkValue(t, "reborn", "unsaved", "input/v2.txt")
	for _, store := range []string{"damaged", "salvaged"} {
		f.run(t, 0, "--store", store, "repair", "--from", "intact")
		f.checkValue(t, store, "a", "input/v1.txt")
	}
	f.checkVaults(t, "reborn", "damaged", "salvaged")
}

func testArchiveWithLayers(t *testing.T, f fixture) {
	env := append(strings.Fields(f.read(t, "keys/bucket.env")), "HOME="+f.home, "AWS_EC2_METADATA_DISABLED=true")
	start := func(line string) *proctest.Process {
		cmd := exec.Command(f.binary, strings.Fields(line)...)
		cmd.Dir, cmd.Env = f.dir, env
		return proctest.Start(t, cmd)
	}
	bucket := start("--store bucket serve --listen 127.0.0.1:0 --s3-listen 127.0.0.1:0 --token-file keys/admin.token --drain 1ms")
	env = append(env, "AWS_ENDPOINT_URL="+bucket.Fields(t, "s3")["s3"])
	must(t, start("--store many restore --ledger-only s3://main/archive --vkey @keys/many.vkey").Wait())
	must(t, bucket.Stop())
	f.checkValue(t, "many", "last", "input/v3.txt")
}
