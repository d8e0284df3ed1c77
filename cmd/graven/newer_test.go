package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/tally"
)

// future is a folder with a store, an earlier backup and a mirror, which a test changes as a newer release might.
type future struct {
	*testing.T
	dir, store string
}

func newFuture(t *testing.T) future {
	f := future{T: t, dir: t.TempDir()}
	f.store = f.path("store")
	f.write("vkey", f.must("init"))
	f.write("value", "an old value")
	f.write("token", fixtureToken)
	f.must("retention set secret --encrypt")
	f.must("put old $/value")
	f.must("put hidden $/value --class secret --data-subject alice")
	f.must("sql create~table~t~(id~int~primary~key);insert~into~t~values~(1)")
	f.must("backup --ledger-only $/backup")
	f.must("sync $/store $/mirror")
	return f
}

func (f future) words(line string) []string {
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = strings.NewReplacer("$", f.dir, "~", " ").Replace(word)
	}
	return words
}

func (f future) must(line string) string { return mustRun(f.T, f.store, f.words(line)...) }

// path returns the first file that matches a pattern, or else the pattern as a path.
func (f future) path(pattern string) string {
	found, _ := filepath.Glob(filepath.Join(f.dir, pattern))
	return append(found, filepath.Join(f.dir, pattern))[0]
}

func (f future) read(name string) string {
	text, err := os.ReadFile(f.path(name))
	cli.Must(err)
	return string(text)
}

func (f future) write(name, text string) {
	_ = os.Chmod(f.path(name), 0o600) // it may be new
	cli.Must(os.WriteFile(f.path(name), []byte(text), 0o600))
}

func (f future) replace(name, old, with string) {
	text := f.read(name)
	if !strings.Contains(text, old) {
		f.Fatalf("%s does not contain %q", name, old)
	}
	f.write(name, strings.Replace(text, old, with, 1))
}

// rehash corrects the SHA-256 in the last line of a backup's list.
func (f future) rehash(name string) {
	text := f.read(name)
	f.write(name, fmt.Sprintf("%s%x\n", text[:len(text)-65], sha256.Sum256([]byte(text[:strings.LastIndex(text, "# end ")]))))
}

func (f future) nextList() {
	f.must("vault create other")
	f.must("backup --ledger-only $/backup")
	f.replace("backup/vaults.txt", " 1\n", " 2\n")
}

// updateBackup copies the vault's files into the backup, and lists them in its manifest.
func (f future) updateBackup() {
	text := regexp.MustCompile(`# length .*\n.*\n`).ReplaceAllStringFunc(f.read("backup/backup.txt"), func(entry string) string {
		name := strings.Fields(entry)[4]
		if content, err := os.ReadFile(f.path(futureVault + name)); err == nil {
			f.write("backup/"+name, string(content))
		}
		content := f.read("backup/" + name)
		return fmt.Sprintf("# length %d\n%x  %s\n", len(content), sha256.Sum256([]byte(content)), name)
	})
	note := regexp.MustCompile(`.*\n`).ReplaceAllString(f.read("backup/checkpoint"), "#>$0")
	f.write("backup/backup.txt", regexp.MustCompile(`(#>.*\n)+`).ReplaceAllLiteralString(text, note))
	f.rehash("backup/backup.txt")
}

const (
	futureVault = "store/vaults/main/"
	futureLog   = futureVault + "log/log-*"
)

func (f future) policy(text string) {
	forgetest.Document(f, f.store, record.KindPolicy, text)
	f.write(futureVault+"meta/policy/current.json", text+"\n")
}

// feature adds one that sorts after all others.
func (f future) feature(name string) {
	now := strings.TrimSpace(f.read(futureVault + "meta/policy/current.json"))
	f.policy(strings.Replace(now, `],"classes"`, `,"`+name+`"],"classes"`, 1))
}

func (f future) put(how forgetest.Forgery, key, value string) {
	how.Writes = []forgetest.Write{{Key: key, Value: &value}}
	forgetest.ForgeIn(f, f.store, how)
}

func (f future) newFacts() {
	f.put(forgetest.Forgery{}, "retention/zone/eu", `{"v":1,"zone":"eu"}`)
	f.put(forgetest.Forgery{}, "retention/class/secret", `{"v":1,"class":{"name":"secret","zone":"eu"}}`)
}

// putAs writes a key in a group whose line of some kind has version 2.
func (f future) putAs(kind string) {
	f.put(forgetest.Forgery{Space: record.SpaceUser, Edit: func(line []byte) []byte {
		return bytes.Replace(line, []byte(`{"v":1,"kind":"`+kind), []byte(`{"v":2,"kind":"`+kind), 1)
	}}, "new", "a new value")
}

// nextPackage exports an audit package, and gives its report the next version.
func (f future) nextPackage(sign bool) {
	f.must("export $/package --audit-package --prefix old")
	text, signature, _ := strings.Cut(f.read("package/report*"), "\n\n")
	text = "graven/audit-package/v7" + text[strings.Index(text, "\n"):] + "\n"
	if sign {
		sig, err := forgetest.Signer(f, f.store).Sign([]byte(text))
		cli.Must(err)
		name, digits, _ := strings.Cut(sig.Key, "+")
		id, err := hex.DecodeString(digits)
		cli.Must(err)
		signature = fmt.Sprintf("— %s %s\n", name, base64.StdEncoding.EncodeToString(append(id, sig.Sig...)))
	}
	f.write("package/report*", text+"\n"+signature)
}

// ledgerFiles returns what no command may change in a newer vault, and the register of damage.
func (f future) ledgerFiles() map[string]string {
	kept, files := regexp.MustCompile(`^(log/log-|blocks/|meta/keys/|meta/host/damage)`), map[string]string{}
	cli.Must(fs.WalkDir(os.DirFS(f.path(futureVault)), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && kept.MatchString(name) {
			files[name] = f.read(futureVault + name)
		}
		return err
	}))
	return files
}

// ask runs a command. URL stands for a server on a copy of the store.
func (f future) ask(line string) (string, int) {
	if strings.Contains(line, "URL") {
		url, stop := serveFixture(f.T, f.dir)
		defer os.RemoveAll(f.path("served"))
		defer stop()
		line = strings.Replace(line, "URL", url, 1) + " --token-file $/token --vkey @$/vkey"
		if strings.HasPrefix(line, "audit") { // the verdict must outlast the round that has met the data
			runWords(f.T, f.words(line)...)
		}
	}
	if strings.Contains(line, "--vkey") || strings.Contains(line, "--store") {
		code, out, errOut := runWords(f.T, f.words(line)...)
		return out + errOut, code
	}
	return tryRun(f.T, f.store, f.words(line)...)
}

func TestDataOfANewerRelease(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	const (
		audit, transitions = "audit URL/log/main --once --dir $/a --values all", "audit URL/log/main --once --dir $/b --depth transitions"
		repair, backup     = "repair --from $/backup", "backup --ledger-only $/backup"
		sync, restore      = "sync $/store $/mirror", "restore --ledger-only $/backup --store $/restored"
		drill              = "restore --ledger-only $/backup --drill"
		keys               = futureVault + "meta/keys/data/"
	)
	type codes = map[string]int
	readable := codes{
		"get old": 0, "get hidden": 0, "status": 0, "get old --server URL": 0, "export $/out": 0, "sql table~t": 0, "put k $/value": 4,
		"check": 7, "check -o json": 7, "check --server URL": 7, "rebuild": 7, "retention show old": 7, "hold list": 7,
		repair: 7, backup: 7, sync: 7, audit: 7, transitions: 7,
	}
	unreadable := codes{"get old": 7, "put k $/value": 7, "check": 7, "rebuild": 7, repair: 7, backup: 7, sync: 7}
	for _, c := range []struct {
		name   string
		make   func(future)
		format string // what the messages name; empty if the data is damaged or forged
		codes  codes
	}{
		{"a feature", func(f future) { f.feature("zones/1") }, "zones/1", readable},
		{"a feature and its facts", func(f future) { f.feature("zones/1"); f.newFacts() }, "zones/1", readable},
		{"facts before their feature", func(f future) { f.newFacts(); f.feature("zones/1") }, "", codes{"check": 1, audit: 1, sync: 1}},
		{"a feature and a changed value", func(f future) {
			f.feature("zones/1")
			f.put(forgetest.Forgery{Space: record.SpaceUser}, "new", "a new value")
			f.replace(futureVault+"blocks/open/main-*", "a new value", "a bad value")
		}, "", codes{"check": 1, "get new": 1, audit: 1}},
		{"a feature and a rewritten write-once key", func(f future) {
			f.must("policy set --once old")
			f.feature("zones/1")
			f.put(forgetest.Forgery{Space: record.SpaceUser}, "old", "a new value")
		}, "", codes{"check": 1}},
		{"a changed feature", func(f future) { f.replace(futureVault+"blocks/open/log-*", "retention/1", "retention/2") }, "", codes{"check": 1, "get old": 1}},
		{"an encryption", func(f future) {
			f.feature("zones/1")
			f.put(forgetest.Forgery{Space: record.SpaceUser, Enc: "gcm1.00"}, "new", "ciphertext")
		}, "gcm1", codes{"get new": 7, "get new --server URL": 7}},
		{"a policy", func(f future) { f.policy(`{"v":5,"kind":"policy"}`); f.newFacts() }, "policy/5", readable},
		{"an authority", func(f future) {
			forgetest.Document(f, f.store, record.KindAuthority, `{"v":3,"kind":"authority"}`)
		}, "authority/3", codes{"get old": 0, "check": 7, backup: 7, sync: 7, audit: 7}},
		{"witnesses", func(f future) {
			forgetest.Document(f, f.store, record.KindWitness, `{"v":2,"kind":"witness"}`)
		}, "witness/2", codes{"get old": 0, "check": 7, backup: 7, sync: 7}},
		{"a transaction", func(f future) { f.feature("tx/2"); f.putAs("tx") }, "tx/2", unreadable},
		{"a transaction without its feature", func(f future) { f.putAs("tx") }, "", codes{"check": 1, "get old": 1}},
		{"a transaction and a changed value", func(f future) {
			f.feature("tx/2")
			f.putAs("tx")
			f.replace(futureVault+"blocks/open/main-*", "a new value", "a bad value")
		}, "", codes{"check": 1}},
		{"a commit", func(f future) { f.putAs("commit") }, "commit/2", unreadable},
		{"a changed commit", func(f future) {
			log := f.read(futureLog)
			last := log[strings.LastIndex(log, `{"v":1`):]
			f.replace(futureLog, last, `{"v":2`+last[6:])
		}, "", codes{"check": 1, "get old": 1}},
		{"a genesis", func(f future) {
			first := strings.SplitAfter(f.read(futureLog), "\n")[0]
			next := `{"v":2` + first[6:]
			f.replace(futureLog, first, next)
			f.replace(futureLog, fmt.Sprintf("%x", sha256.Sum256([]byte(first))), fmt.Sprintf("%x", sha256.Sum256([]byte(next))))
		}, "genesis/2", unreadable},
		{"a changed genesis", func(f future) { f.replace(futureLog, `"v":1`, `"v":2`) }, "", codes{"check": 1, "get old": 1, repair: 0}},
		{"a write-ahead log", func(f future) {
			f.must("put k $/value")
			name := futureVault + "wal/wal-*"
			f.write(name, "graven-wal 3 new\n"+f.read(name)[17:])
			f.write(futureVault+"meta/host/clean", "open\n")
		}, "write-ahead log", codes{"check": 7, "put k $/value": 7}},
		{"a changed write-ahead log", func(f future) {
			frames, err := os.ReadFile("../../testdata/format/wal/next-version.wal") // only its number differs
			cli.Must(err)
			f.write(futureVault+"wal/wal-*", string(frames))
			f.write(futureVault+"meta/host/clean", "open\n")
		}, "", codes{"check": 1, "put k $/value": 1}},
		{"a master key", func(f future) {
			f.must("keyring backup $/keys --recovery-key " + recoveryPub)
			f.write(keys+"master", "graven-master-key 2 new\n")
		}, "graven-master-key 2", codes{"check": 7, "get hidden": 7, "get old": 0, "keyring restore $/keys --recovery-key " + recoveryKey: 7}},
		{"data keys", func(f future) { f.write(keys+"??/*", "graven-keyring 2 new\n") }, "graven-keyring 2", codes{"check": 7}},
		{"a changed master key", func(f future) { f.replace(keys+"master", "key 1 ", "key 3 ") }, "", codes{"check": 1, "get hidden": 1}},
		{"settings of time stamps", func(f future) {
			f.put(forgetest.Forgery{}, "timestamp/settings", `{"v":2,"authorities":7}`)
		}, "version 2", codes{"check": 7}},
		{"a read ledger", func(f future) {
			f.must("policy set --reads strict")
			url, stop := serveFixture(f.T, f.dir)
			runWords(f.T, f.words("get old --token-file $/token --vkey @$/vkey --server "+url)...)
			stop()
			cli.Must(os.RemoveAll(f.store))
			cli.Must(os.Rename(f.path("served"), f.store))
			f.put(forgetest.Forgery{Vault: "main.reads", Space: record.SpaceUser}, "gap", `{"v":3,"answers":[]}`)
		}, "version 3", codes{"check": 7}},
		{"an SQL catalogue", func(f future) { f.put(forgetest.Forgery{Space: record.SpaceSQL}, "/catalog", `{"v":9}`) }, "version 9", codes{"sql select~*~from~t": 7}},
		{"a backup", func(f future) {
			f.replace("backup/backup.txt", "backup 2", "backup 6")
			f.rehash("backup/backup.txt")
		}, "version 6", codes{restore: 7, drill: 7, repair: 7, backup: 7}},
		{"a backup with a feature", func(f future) { f.feature("zones/1"); f.newFacts(); f.updateBackup() }, "zones/1", codes{restore: 7, drill: 7}},
		{"a list of vaults", func(f future) { f.nextList(); f.rehash("backup/vaults.txt") }, `version "2"`, codes{restore: 7}},
		{"a changed list of vaults", future.nextList, "", codes{restore: 1}},
		{"a changed backup", func(f future) { f.replace("backup/backup.txt", "backup 2", "backup 6") }, "", codes{restore: 1, drill: 1}},
		{"a proof", func(f future) {
			f.write("proof", strings.Replace(f.must("prove old"), "graven-proof 1", "graven-proof 2", 1))
		}, "graven-proof 2", codes{"verify $/proof --vkey @$/vkey": 7}},
		{"a time proof", func(f future) { f.write("proof", "graven-time-proof 9\n") }, "graven-time-proof 9", codes{"verify $/proof --vkey @$/vkey": 7}},
		{"a chain of custody", func(f future) { f.write("proof", "graven-custody 9\n") }, "graven-custody 9", codes{"verify $/proof --vkey @$/vkey": 7}},
		{"a proof of rows", func(f future) { f.write("proof", "graven-rows 4\ntable new\n") }, "graven-rows 4", codes{"verify $/proof --vkey @$/vkey": 7}},
		{"a package", func(f future) { f.nextPackage(true) }, "version 7", codes{"verify $/package --vkey @$/vkey": 7}},
		{"a changed package", func(f future) { f.nextPackage(false) }, "", codes{"verify $/package --vkey @$/vkey": 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFuture(t)
			c.make(f)
			before := f.ledgerFiles()
			for _, line := range slices.Sorted(maps.Keys(c.codes)) {
				out, code := f.ask(line)
				out = strings.ReplaceAll(out, f.dir, "")
				switch {
				case code != c.codes[line]:
					t.Errorf("%s exits with %d, expected %d:\n%s", line, code, c.codes[line], out)
				case code == 0:
				case c.format == "" && strings.Contains(out, "may be intact"):
					t.Errorf("%s excuses the damage:\n%s", line, out)
				case c.format == "":
				case !strings.Contains(out, c.format) || !strings.Contains(out, "newer") || wrongVerdict.MatchString(out):
					t.Errorf("%s must name %s as newer, and give no other verdict:\n%s", line, c.format, out)
				}
			}
			if c.format != "" && !maps.Equal(before, f.ledgerFiles()) {
				t.Errorf("the vault was changed, or damage was remembered: %q", slices.Sorted(maps.Keys(f.ledgerFiles())))
			}
		})
	}
}

var wrongVerdict = regexp.MustCompile(`(?im)damage|forge|dishonest|corrupt|alarm|verification failed|failed verification|^ok|"ok":true`)
