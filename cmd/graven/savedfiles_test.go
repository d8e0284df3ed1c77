package main

import (
	"bytes"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/testkit/savedtest"
	"graven/internal/testkit/tally"
)

// savedDesk runs commands in this process, on a store and on files in one directory.
type savedDesk struct {
	t   *testing.T
	dir string
}

func newSavedDesk(t *testing.T) savedDesk {
	d := savedDesk{t, t.TempDir()}
	d.save("log.vkey", d.must("init --origin example.com/saved-files"))
	d.save("alice.vkey", d.must("keygen example.com/people/alice --out ./alice.skey"))
	d.save("value", "one\n")
	d.must("put a ./value")
	return d
}

func (d savedDesk) path(name string) string { return filepath.Join(d.dir, name) }

func (d savedDesk) save(name, text string) {
	if err := os.WriteFile(d.path(name), []byte(text), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

func (d savedDesk) load(name string) string {
	text, err := os.ReadFile(d.path(name))
	if err != nil {
		d.t.Fatal(err)
	}
	return string(text)
}

// try runs a command line, in which ./ stands for the directory. Its error has the exit code and the message.
func (d savedDesk) try(line string) (string, error) {
	words := strings.Fields(line)
	if !slices.Contains([]string{"verify", "keygen", "cluster", "signer"}, words[0]) && !strings.HasPrefix(line, "authority s") {
		words = append(words, "--store", "./store")
	}
	for i := range words {
		words[i] = strings.Replace(words[i], "./", d.dir+"/", 1)
	}
	var out, messages bytes.Buffer
	if code := runFor(d.t.Context(), d.t, words, strings.NewReader(""), &out, &messages); code != cli.ExitOK {
		return out.String(), fmt.Errorf("exit %d: %s", code, &messages)
	}
	return out.String(), nil
}

func (d savedDesk) must(line string) string {
	d.t.Helper()
	out, err := d.try(line)
	if err != nil {
		d.t.Fatalf("graven %s: %v", line, err)
	}
	return out
}

// check saves a file in each form as ./file. Reading it must give the clean file's result, or an error
// that names the file and the cause.
func (d savedDesk) check(kind, clean string, read func() (string, error), forms ...[]savedtest.Form) {
	d.save("file", clean)
	want, err := read()
	if err != nil {
		d.t.Fatalf("%s: %v", kind, err)
	}
	for _, form := range slices.Concat(forms...) {
		d.save("file", form.Change(clean))
		switch got, err := read(); {
		case err == nil && got != want:
			d.t.Errorf("%s, %s: got %q, expected %q", kind, form.Name, got, want)
		case err != nil && (got != "" || !form.Names(err.Error()) || !strings.Contains(err.Error(), d.path("file"))):
			d.t.Errorf("%s, %s: %q, %v; expected the file's name and %q", kind, form.Name, got, err, form.Cause)
		}
	}
}

func (d savedDesk) command(line string) func() (string, error) {
	return func() (string, error) { return d.try(line) }
}

func TestSavedFiles(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	d := newSavedDesk(t)
	d.save("old.vkey", d.load("log.vkey"))
	d.save("log.vkey", d.must("key rotate"))
	old := d.must("checkpoint")
	d.must("put b ./value")
	d.must("prove --consistency " + strings.Split(old, "\n")[1] + " --out ./grown.proof")
	d.must("prove a --cosigned --out ./a.proof")
	d.must("authority propose --add @./alice.vkey --out ./next.proposal")
	d.must("authority sign ./next.proposal --sign ./alice.skey")
	keys := strings.Fields(d.load("log.vkey"))
	policy := "# Whom we trust. This comment is long enough for a mail program to wrap it into two lines.\nlog " + keys[0] + "\nwitness second " + keys[1] + "\nquorum second\n"
	for _, c := range []struct{ kind, clean, line string }{
		{"proof", d.load("a.proof"), "verify ./file --vkey @./log.vkey --subject a"},
		{"handover", d.must("key handover"), "verify ./a.proof --vkey @./old.vkey --handover ./file"},
		{"checkpoint", old, "verify ./grown.proof --vkey @./log.vkey --old ./file"},
		{"verifier key", keys[0] + "\n", "verify ./a.proof --vkey @./file"},
		{"cosigner's key", d.load("log.vkey"), "verify ./a.proof --vkey @./log.vkey --cosigner @./file"},
		{"witness policy", policy, "verify ./a.proof --policy ./file"},
		{"proposal", d.load("next.proposal"), "authority show ./file"},
		{"signing key", d.load("alice.skey"), "authority sign ./next.proposal --sign ./file"},
	} {
		d.check(c.kind, c.clean, d.command(c.line), savedtest.Reversible(), savedtest.Damaging())
	}
	witness, _ := proof.GenerateKey("witness.example/w1", proof.TypeCosignEd25519, rand.Reader)
	d.check("witnesses", "witness w1 "+witness.VKey+" https://witness.example/w1\nquorum w1\n", d.command("witnesses set ./file --propose ./w.proposal"), savedtest.Reversible())

	forged := strings.Replace(d.load("a.proof"), `"size":4`, `"size":5`, 1)
	for _, form := range slices.Concat(savedtest.Reversible(), savedtest.Damaging(), savedtest.Surrounding()) {
		d.save("file", form.Change(forged))
		if out, err := d.try("verify ./file --vkey @./log.vkey"); out != "" || err == nil || !strings.HasPrefix(err.Error(), "exit 1:") {
			t.Errorf("forged proof, %s: %q, %v", form.Name, out, err)
		}
	}
	if _, err := d.try("verify ./a.proof --vkey \ufeff" + keys[0]); err != nil {
		t.Errorf("a key with a byte order mark on the command line: %v", err)
	}
	d.check("client's checkpoint", old, func() (string, error) {
		c, err := client.New(client.Options{URL: "http://127.0.0.1:1", Vault: "main", VKey: keys[0], State: d.path("file")}) // sends nothing
		if err != nil {
			return "", err
		}
		return c.VKey(), nil
	}, savedtest.Reversible(), savedtest.Damaging())
}

func TestArmoredProofs(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	d := newSavedDesk(t)
	d.must("policy set --key alice=@./alice.vkey")
	receipt := strings.Fields(d.must("put b ./value --actor alice --sign ./alice.skey"))
	signed := strings.TrimPrefix(receipt[0], "seq=")
	for _, line := range []string{
		"prove a", "prove none", "prove a --at 2", "prove --record 2", "prove --record 2 --op 0", "prove --record " + signed + " --signed",
		"prove --list a", "prove --count a", "prove --history a", "prove --consistency 2", "prove --transition 2", "key handover",
	} {
		d.must(line + " --armor --out ./armored")
		armored := d.load("armored")
		if block, rest := pem.Decode([]byte(armored)); block == nil || string(block.Bytes) != d.must(line) || len(rest) > 0 || armored != d.must(line+" --armor") {
			t.Fatalf("%s --armor is not the plain proof in PEM:\n%s", line, armored)
		}
		d.must("verify ./armored --vkey @./log.vkey")
	}
	d.check("armored proof", d.load("armored"), d.command("verify ./file --vkey @./log.vkey"), savedtest.Reversible(), savedtest.Mail(), savedtest.DamagedArmor())
	for _, line := range []string{"prove a", "key handover"} {
		if out := d.must(line + " --armor -o json"); !strings.Contains(out, `"proof":"-----BEGIN GRAVEN PROOF-----\n`) {
			t.Errorf("%s --armor -o json: %s", line, out)
		}
	}
}

func TestWitnessesAsCSV(t *testing.T) {
	t.Parallel()
	if got, want := newSavedDesk(t).must("witnesses -o csv"), "name,url,mirror,size,time,failures,disputes,error\r\n"; got != want {
		t.Errorf("got %q, expected %q", got, want)
	}
}

func TestDocsProofsByHand(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsTest(t, "docs/spec/proofs-by-hand.md")
}

func TestDocsLogWithJQ(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsTest(t, "docs/spec/log-with-jq.md")
}

func TestSavedFilesAreNeverCutOff(t *testing.T) {
	t.Parallel()
	d := newSavedDesk(t)
	d.must("prove a --out ./a.proof")
	d.save("long.vkey", d.load("log.vkey")+strings.Repeat("x", 1<<20))
	d.save("long", strings.Repeat("x", 9000))
	d.save("blank", "\ufeff\r\n")
	for line, want := range map[string]string{
		"verify ./a.proof --vkey @./long.vkey":                              "exit 2: .*long.vkey: the file has more than 1048576 bytes",
		"verify ./a.proof --policy /dev/zero":                               "exit 2: .*/dev/zero: the file has more than",
		"verify ./a.proof --vkey @./log.vkey --old /dev/zero":               "exit 7: .*/dev/zero: the file has more than",
		"authority show /dev/zero":                                          "exit 7: .*/dev/zero: the file has more than",
		"key encrypt --new-passphrase-file ./long":                          "exit 2: .*long: the file has more than 8192 bytes",
		"key encrypt --passphrase-file ./long":                              "(?s)exit 2: .*long: the file has more than 8192 bytes",
		"key encrypt --new-passphrase-file ./blank":                         "exit 2: .*blank: the file is empty",
		"verify - --vkey @./log.vkey --value -":                             "exit 2: .*only one of",
		"prove --record 2 --op=":                                            "exit 2: .*--op",
		"policy set --others refuse --propose=":                             "exit 2: .*--propose",
		"witnesses clear --propose=":                                        "exit 2: .*--propose",
		"authority propose --out ./p --new-keys --key @./alice.vkey":        "exit 2: .*cannot be used together",
		"authority propose --out ./p --key @./log.vkey --key @./alice.vkey": "exit 2: .*the same role",
	} {
		if _, err := d.try(line); err == nil || !(savedtest.Form{Cause: want}).Names(err.Error()) {
			t.Errorf("graven %s: %v; expected %q", line, err, want)
		}
	}
	if _, err := cli.ReadSecret("--token-file", d.path("long.vkey")); err == nil {
		t.Error("a token file that is too long is accepted")
	}
}
