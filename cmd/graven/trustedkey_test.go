package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// keylessCommands have no use for the log's key, or cannot run on the fixture. Any other command must refuse a wrong key.
var keylessCommands = map[string]string{
	"keygen, authority sign, grant tenant-key, signer, signer accept, version, demo, man, manual": "it opens no log",
	"completion bash, completion fish, completion powershell, completion zsh":                     "it opens no log",
	"witness, mirror": "its keys are in --logs",
	"cluster, cluster status, cluster members, cluster add, cluster address, cluster remove":     "it opens no log",
	"cluster transfer, cluster move-vault, cluster residency, cluster sign-changes, cluster new": "it opens no log",
	"cluster renew":  "it opens no log",
	"cluster policy": "it needs real nodes, and opens the vault as get does",
	"ingest":         "it needs another database, and opens the vault as put does",
	"evict":          "it needs a bucket, and opens the vault as recall does",
}

// keySamples replace those of flagSamples for commands that apply the key themselves. These get it from every source in every
// round, and the others from one.
var keySamples = map[string][]string{
	"init": {"--if-missing"}, "verify": {"$D/proof"}, "cluster recover": {""}, "audit": {"$URL/log/main --once --dir $D/new"},
	"check":  {"", "--server $URL"},
	"repair": {"--from $D/backup"}, "backup": {"$D/new"},
	"log":     {"", "--follow=true"},
	"restore": {"$D/backup --store $D/new --ledger-only", "$D/backup --drill --ledger-only"},
	"sync":    {"$D/store $D/new", "$D/store $D/new --vault main", "$URL $D/new", "$D/store files:$D/tree"},
}

var refusesKey = regexp.MustCompile(`(?s)^exit code 1\n.*(verifier key|not signed by the key|signature)`)

// TestEveryCommandUsesTheTrustedKey gives each command the key of another log with the same origin, from each source.
func TestEveryCommandUsesTheTrustedKey(t *testing.T) {
	tally.FromCI(t)
	fixture := newFlagFixture(t)
	save := func(name, text string) {
		cli.Must(os.WriteFile(filepath.Join(string(fixture), name), []byte(text), 0o600))
	}
	origin, _, _ := strings.Cut(string(readFile(t, filepath.Join(string(fixture), "log.vkey"))), "+")
	trusted := strings.Fields(mustRun(t, filepath.Join(t.TempDir(), "real"), "init", "--origin", origin))[0]
	save("trusted.toml", fmt.Sprintf("log-key = %q\n", trusted))
	save("rows.csv", "id,name\n1,a\n")
	keyless := map[string]bool{}
	for names := range keylessCommands {
		for name := range strings.SplitSeq(names, ", ") {
			keyless[name] = true
		}
	}
	for i, cmd := range runnableCommands() {
		name := commandName(cmd)
		samples, choosesKey := keySamples[name]
		if !choosesKey {
			samples = flagSamples[name]
		}
		if keyless[name] {
			continue
		} else if samples == nil {
			t.Errorf("%s needs a call in flagSamples, or a reason in keylessCommands", name)
		}
		flag := "--vkey=" + trusted
		if name == "fetch" || name == "lane merge" { // their --vkey is the key of another party
			flag = "--server-vkey=" + trusted
		}
		t.Run(name, func(t *testing.T) {
			for _, sample := range samples {
				for j, source := range [][]string{{"GRAVEN_LOG_KEY=", flag}, {"GRAVEN_LOG_KEY=" + trusted}, {"GRAVEN_LOG_KEY=", "--config=$D/trusted.toml"}} {
					if !choosesKey && !tally.Chosen(i+j, tally.RareCases(3, 3, 1, 1)) {
						continue
					}
					if name == "sync" && j == 0 && !strings.Contains(sample, "--vault") { // its --vkey requires --vault
						continue
					}
					setEnv(t, "GRAVEN_LOG_KEY", "") // for the commands that prepare the store
					if got := fixture.outcome(t, name, "", sample, source...); !refusesKey.MatchString(got) {
						t.Errorf("graven %s %s %s does not refuse the log:\n%.500s", name, sample, source, got)
					}
				}
			}
		})
	}
}

// keyedStores is a folder with stores, and with their keys in NAME.vkey.
type keyedStores struct{ future }

func newKeyedStores(t *testing.T) keyedStores {
	s := keyedStores{future{T: t, dir: t.TempDir()}}
	s.store = s.path("store")
	s.write("main.vkey", s.must("init --origin dairy.example/books"))
	s.write("other.vkey", s.must("vault create other"))
	s.write("far.vkey", mustRun(t, s.path("far"), "init"))
	s.write("value", "owed 900")
	s.must("put debt $/value")
	s.must("snapshot make")
	s.must("backup --ledger-only $/backup")
	return s
}

// expect runs a command, with the variables that begin the line, and compares its exit code and its output.
func (s keyedStores) expect(line string, code int, pattern string) {
	s.Helper()
	words := s.words(line)
	for ; strings.HasPrefix(words[0], "GRAVEN_"); words = words[1:] {
		name, value, _ := strings.Cut(words[0], "=")
		setEnv(s.T, name, value)
		defer setEnv(s.T, name, "")
	}
	setEnv(s.T, "GRAVEN_STORE", s.store)
	got, out, errOut := runWords(s.T, words...)
	if got != code || !regexp.MustCompile("(?s)"+pattern).MatchString(errOut+out) {
		s.Errorf("%s exits with %d, expected %d and %q:\n%s%s", line, got, code, pattern, errOut, out)
	}
	if code != 0 && regexp.MustCompile(`(?m)^ok|^verified`).MatchString(out) {
		s.Errorf("%s fails, but prints:\n%s", line, out)
	}
}

func TestAKeyCoversOneVault(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newKeyedStores(t)
	const own, far, absent = "GRAVEN_LOG_KEY=@$/main.vkey ", "GRAVEN_LOG_KEY=@$/far.vkey ", "GRAVEN_LOG_KEY=@$/absent "
	s.expect("check --vkey @$/main.vkey", 0, "does not cover vault other\n")
	s.expect("check --vkey @$/other.vkey -o json", 0, `"key_verified":false.*"key_verified":true`)
	s.expect("check --vkey @$/other.vkey --vault main", 1, "UNVERIFIED")
	s.expect("check --vkey @$/far.vkey", 1, "UNVERIFIED")
	s.expect(own+"check --vault other", 1, "UNVERIFIED")
	s.expect(own+"put k $/value --vault other", 1, "GRAVEN_LOG_KEY is neither")
	s.expect(own+"get debt", 0, "^owed 900$")
	s.expect(own+"sync $/store $/mirror", 0, "does not cover vault other\n")
	s.expect(own+"backup --ledger-only $/second", 0, "")
	s.expect(own+"restore --ledger-only $/backup --store $/restored --ledger-only", 0, "ok: vault other")
	s.expect(own+"restore --ledger-only $/backup --store $/part --vault other --ledger-only", 1, "not signed by the key")
	s.expect(own+"vault create third", 0, "")

	// A variable that is for another log, or cannot be read, stops every command.
	for _, line := range []string{
		"put k $/value", "backup --ledger-only $/third", "check", "snapshot verify", "vault list", "serve --check --listen 127.0.0.1:0",
		"restore --ledger-only $/backup --drill --ledger-only", "restore $/backup --store $/unverified --ledger-only", "sync $/store $/unverified",
	} {
		s.expect(far+line, 1, "verifier key|not signed by the key")
		s.expect(absent+line, 3, "GRAVEN_LOG_KEY: .*absent")
	}
	if _, err := os.Stat(s.path("unverified/vaults/other")); err == nil {
		t.Error("a refused command has copied a vault")
	}
	s.expect(far+"init --store $/new", 0, "")
	s.expect("check --vkey @$/absent", 3, "absent")

	s.must("key rotate")
	s.expect(own+"check --vault main", 0, "^ok")
	s.expect(own+"get debt", 0, "^owed 900$")
	s.expect(own+"sync $/store $/mirror --vault main", 0, "moved")
	s.write("new.vkey", s.must("key"))
	s.expect("GRAVEN_LOG_KEY=@$/new.vkey restore --ledger-only $/backup --drill --vault main", 1, "not signed by the key")
	s.expect("GRAVEN_LOG_KEY=@$/new.vkey restore --ledger-only $/backup --store $/earlier --vkey @$/main.vkey", 0, "ok: vault main")
	s.expect("GRAVEN_LOG_KEY=@$/new.vkey check --store $/earlier", 1, "UNVERIFIED")
	s.expect("GRAVEN_LOG_KEY=@$/new.vkey check --store $/earlier --vkey @$/main.vkey", 0, "\nok: ")
}

func TestAKeyInAFileOfTheVaultProvesNothing(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newKeyedStores(t)
	mustRun(t, s.path("forged"), "init", "--origin", "dairy.example/books")
	mustRun(t, s.path("forged"), s.words("put debt $/far.vkey")...)
	cli.Must(os.RemoveAll(s.path("forged/vaults/main/meta/keys")))
	copyPrivately(s.path("forged/vaults/main/meta/keys/pub"), s.path("store/vaults/main/meta/keys/pub"))
	s.expect("check --store $/forged --vkey @$/main.vkey", 1, "")
	s.expect("get debt --store $/forged --vkey @$/main.vkey", 1, "")

	// The genuine log with a later group that its key has not signed.
	copyPrivately(s.path("signed"), s.path("store/vaults/main/checkpoint"))
	s.must("put debt $/far.vkey")
	s.write("store/vaults/main/checkpoint", s.read("signed"))
	cli.Must(os.RemoveAll(s.path("store/vaults/main/meta/keys/priv")))
	s.expect("check --vault main --vkey @$/main.vkey", 1, "")
	cli.Must(os.Remove(s.path("store/vaults/main/meta/host/clean")))
	if _, out, _ := runWords(t, s.words("get debt --store $/store --vkey @$/main.vkey")...); out == s.read("far.vkey") {
		t.Error("get returns a value that the key has not signed")
	}
}

// Whoever replaces a store also chooses its settings file and its other vaults.
func TestAReplacedStoreCannotVouchForItself(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newKeyedStores(t)
	const trusted = "GRAVEN_LOG_KEY=@$/main.vkey "
	forgedKey, _, _ := strings.Cut(mustRun(t, s.path("forged"), "init"), "\n")

	s.write("forged/graven.toml", fmt.Sprintf("log-key = %q", forgedKey))
	s.expect("check --store $/forged --vkey @$/main.vkey", 1, "UNVERIFIED")
	s.expect(trusted+"check --store $/forged", 1, "UNVERIFIED")
	s.expect("check --store $/forged", 0, "is part of the store")
	cli.Must(os.Remove(s.path("forged/graven.toml")))

	s.expect("sync $/store $/forged --vault main --as old", 0, "")
	s.expect("check --store $/forged --vkey @$/main.vkey", 1, "UNVERIFIED")
	s.expect(trusted+"check --store $/forged", 1, "UNVERIFIED")
	s.expect(trusted+"backup --ledger-only $/refused --store $/forged", 1, "is neither")
	s.expect("check --store $/forged --vault old --vkey @$/main.vkey", 0, "^ok")
	s.expect("backup --ledger-only $/copy --store $/forged", 0, "")
	s.expect("restore --ledger-only $/copy --store $/refused --vkey @$/main.vkey", 1, "Nothing was restored")
	s.expect(trusted+"restore --ledger-only $/copy --store $/restored", 1, "Nothing was restored")
}

func TestSeveralTrustedKeys(t *testing.T) {
	t.Parallel()
	s := newKeyedStores(t)
	s.write("both.vkey", s.read("other.vkey")+s.must("key"))
	s.write("all.vkey", s.read("far.vkey")+s.read("both.vkey"))
	s.write("list.toml", fmt.Sprintf("log-key = [%q, %q]", strings.TrimSpace(s.read("other.vkey")), "@"+s.path("main.vkey")))
	const both, all = "GRAVEN_LOG_KEY=@$/both.vkey ", "GRAVEN_LOG_KEY=@$/all.vkey "
	s.must("prove debt --out $/proof")
	s.expect(all+"verify $/proof", 0, "")
	s.expect(all+"get debt", 0, "^owed 900$")
	s.expect("get debt --config $/list.toml", 0, "^owed 900$")
	s.expect(all+"check -o json", 0, `"key_verified":true.*"key_verified":true`)
	s.expect(all+"restore --ledger-only $/backup --drill --ledger-only -o json", 0, `"key_verified":true.*"key_verified":true`)
	s.expect(all+"sync $/store $/mirror", 0, "")

	// A vault without a listed key passes, unless a listed key is left over.
	s.must("vault create third")
	s.expect(both+"check", 0, "does not cover vault third")
	s.expect(all+"check", 1, `vault "third"`)
	cli.Must(os.RemoveAll(s.path("store/vaults/third")))
	cli.Must(os.RemoveAll(s.path("store/vaults/other")))
	mustRun(t, s.path("forged"), "init", "--vault", "other")
	cli.Must(os.Rename(s.path("forged/vaults/other"), s.path("store/vaults/other")))
	s.must("backup --ledger-only $/replaced --vault other --ledger-only")
	for _, line := range []string{"check", "vault list", "list --vault other", "restore --ledger-only $/replaced --drill --ledger-only"} {
		s.expect(both+line, 1, `vault "other"`)
	}
	s.expect(both+"get debt", 0, "^owed 900$")
}
