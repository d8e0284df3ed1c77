package e2e_test

import (
	"bytes"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/testkit/tally"
)

// The log and the blocks cannot show that the newest groups are missing, or who wrote them.
func TestSecondReaderComparesTheCheckpoint(t *testing.T) {
	tally.FromCI(t)
	const genuine, changed, usage, cannotTell = 0, 1, 2, 4
	read, files := secondReader(t), simpleLife(t)
	signer, err := proof.NewSigner(strings.TrimSpace(string(files[signingKey])))
	if err != nil {
		t.Fatal(err)
	}
	const otherKey = "graven.local/0d1dd7346176b4d7b2349877afdaad24+c8f38cf5+Aav2dPI11k7MJFfS0eoTq5lz7Kvn7gxgtld+iUDfCqMM"
	crash := func(l *lies) { l.files["meta/host/clean"] = []byte("open\n") }
	addGroup := func(l *lies) { l.group(l.claim("", "", "")) }
	shorten := func(l *lies) {
		addGroup(l)
		l.sign()
		l.files[firstLog] = files[firstLog]
	}
	for _, c := range []struct {
		name   string
		change func(*lies)
		vkey   string
		code   int
		says   string
	}{
		{"no key", func(*lies) {}, "", genuine, "not checked: whose key signed the log"},
		{"its key", func(*lies) {}, signer.VKey(), genuine, "not checked: cosignatures"},
		{"another key", func(*lies) {}, otherKey, changed, "no key of --vkey has signed it"},
		{"a mistyped key", func(*lies) {}, "x" + otherKey, usage, "expected the log's verifier key"},
		{"a shortened log", shorten, "", changed, "but the log has"},
		{"a shortened log after a crash", func(l *lies) { shorten(l); crash(l) }, "", changed, "but the log has"},
		{"a longer log", addGroup, "", changed, "but the log has"},
		{"a longer log after a crash", func(l *lies) { addGroup(l); crash(l) }, "", cannotTell, "are not signed"},
		{"a torn write", func(l *lies) {
			crash(l)
			l.files[firstLog] = append(l.files[firstLog], `{"v":1,"ki`...)
			l.files[firstDoc] = append(l.files[firstDoc], 0, 0, 0)
		}, "", genuine, "the write-ahead log"},
		{"a changed value after a crash", func(l *lies) { crash(l); l.edit("blocks/open/main-00000000.blk", "\n1\n", "\n7\n") }, "", changed, "no block holds"},
		{"the signature of another checkpoint", func(l *lies) {
			_, signatures, _ := bytes.Cut(l.files["checkpoint"], []byte("\n\n"))
			addGroup(l)
			l.sign()
			text, _, _ := bytes.Cut(l.files["checkpoint"], []byte("\n\n"))
			l.files["checkpoint"] = bytes.Join([][]byte{text, signatures}, []byte("\n\n"))
		}, "", changed, "its signature is wrong"},
		{"no checkpoint", func(l *lies) { delete(l.files, "checkpoint") }, "", cannotTell, "checkpoint is missing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			l, args := newLies(t, files), []string{filepath.Join(t.TempDir(), "vault")}
			c.change(l)
			l.files.write(t, args[0])
			if c.vkey != "" {
				args = append(args, "--vkey", c.vkey)
			}
			out, errs, err := read(args...)
			code := 0
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				code = exit.ExitCode()
			}
			if code != c.code || !strings.Contains(errs, c.says) || (out != "") != (code == genuine) {
				t.Errorf("expected exit code %d and %q, got %v:\n%s%s", c.code, c.says, err, out, errs)
			}
		})
	}
}
