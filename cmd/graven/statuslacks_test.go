package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/testkit/tally"
)

// adviceFollower runs the commands that a status advises, as they are printed.
type adviceFollower struct {
	t      *testing.T
	status []string
	words  map[string]string // for placeholders and files
}

func newAdviceFollower(t *testing.T, flags ...string) *adviceFollower {
	a, dir := newStampAuthority(t), t.TempDir()
	return &adviceFollower{t, append([]string{"status"}, flags...), map[string]string{
		"DIR": filepath.Join(dir, "backup"), "KEYDIR": filepath.Join(dir, "keys"), "recovery.key": filepath.Join(dir, "recovery.key"),
		"TSA_URL": a.url, "FILE": a.root,
	}}
}

// expect compares the kinds of what is lacking, and checks that the text ends with the same advice as the JSON has.
func (f *adviceFollower) expect(kinds ...string) []target.Lack {
	f.t.Helper()
	var status struct{ Lacks []target.Lack }
	cli.Must(json.Unmarshal([]byte(expectRun(f.t, cli.ExitOK, `"lacks":[`, append(f.status, "-o", "json")...)), &status))
	var got []string
	end := ""
	for _, lack := range status.Lacks {
		got, end = append(got, lack.Kind), end+"lacks      "+lack.Text+"\n"
		for _, command := range lack.Commands {
			end += "  run      " + command + "\n"
		}
	}
	text := expectRun(f.t, cli.ExitOK, "", f.status...)
	if before, ends := strings.CutSuffix(text, end); !slices.Equal(got, kinds) || !ends || strings.Contains(before, "lacks  ") {
		f.t.Fatalf("the status lacks %q, expected %q:\n%s", got, kinds, text)
	}
	return status.Lacks
}

func (f *adviceFollower) follow(lack target.Lack, code int) {
	f.t.Helper()
	for _, command := range lack.Commands {
		command, output, redirected := strings.Cut(command, " >")
		words := strings.Fields(command)[1:]
		for i, word := range words {
			if value, known := f.words[word]; known {
				words[i] = value
			}
		}
		if stdout := expectRun(f.t, code, "", words...); redirected {
			f.words[output] = saveFile(f.t, output, stdout)
			f.words["PUBLIC_KEY_FILE"] = f.words[output]
		}
	}
}

// followAll requires that each piece of advice supplies what it names, and nothing else.
func (f *adviceFollower) followAll(kinds ...string) {
	f.t.Helper()
	for i := range kinds {
		code := cli.ExitOK
		if kinds[i] == "backup" && slices.Contains(kinds, "key_backup") { // it copies the ledger, and asks for a recovery key
			code = cli.ExitDenied
		}
		f.follow(f.expect(kinds[i:]...)[0], code)
	}
	f.expect()
}

func TestStatusAdviceWorks(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "vault", "create", "second")
	s.ok("", "--vault", "second", "retention", "set", "main", "--encrypt")
	s.ok("value", "--vault", "second", "put", "a")
	f := newAdviceFollower(t, "--store", s.dir, "--vault", "second")
	f.followAll("backup", "key_backup", "attestation")

	s.ok("", "--vault", "second", "key", "rotate")
	s.ok("", "--vault", "second", "timestamp", "off")
	if again := f.expect("key_backup", "attestation")[0]; len(again.Commands) != 1 {
		t.Errorf("a second recovery key is advised: %q", again.Commands)
	}
	f.followAll("key_backup", "attestation")

	f.status = []string{"status", "--store", s.dir} // the backups have covered every vault
	s.ok("", "vault", "close", "main")
	f.followAll("attestation")
}

func TestStatusAdviceAfterABackupWithKeys(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	f := newAdviceFollower(t, "--store", s.dir)
	says(s, cli.ExitConflict, "", "backup", filepath.Dir(saveFile(t, "other", "a file")))
	f.expect("backup", "key_backup", "attestation")
	s.ok("", "backup", f.words["DIR"], "--recovery-key", recoveryPub)
	f.expect("attestation")
	s.ok("", "retention", "set", "main", "--encrypt")
	s.ok("value", "put", "a")
	f.followAll("key_backup", "attestation")

	mirror := filepath.Join(t.TempDir(), "mirror")
	expectRun(t, cli.ExitOK, "", "sync", s.dir, mirror)
	f.status = []string{"status", "--store", mirror}
	f.expect()
}

func TestStatusAdviceThroughAServer(t *testing.T) {
	s := newScratchStore(t)
	key := logKeyOf(s)
	url, _ := serveAnchoring(t, s)
	setEnv(t, "GRAVEN_TOKEN", fixtureToken)
	setEnv(t, "XDG_STATE_HOME", t.TempDir())
	remote, local := newAdviceFollower(t, "--server", url, "--vkey", key), newAdviceFollower(t, "--store", s.dir)
	if got := local.expect("backup", "key_backup", "attestation")[2].Commands[1]; got != "graven timestamp now --server URL" {
		t.Errorf("while a server has the store, the advice is %q", got)
	}
	lacks := remote.expect("backup", "key_backup", "attestation")
	remote.follow(lacks[0], cli.ExitDenied)
	local.expect("key_backup", "attestation")
	remote.follow(lacks[2], cli.ExitOK)
	if got := remote.expect("key_backup")[0].Commands[1]; !strings.HasPrefix(got, "graven serve ... --key-backup ") {
		t.Errorf("the advice for a server's keys is %q", got)
	}
}
