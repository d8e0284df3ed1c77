package local

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/savedtest"
	"graven/internal/testkit/tally"
	"graven/internal/util/textfile"
)

// oldReading is how version 0.1.0 read a passphrase file.
func oldReading(file string) Passphrase {
	return Passphrase(strings.TrimRight(file[:min(len(file), 8192)], "\r\n"))
}

func TestPassphraseFileReadings(t *testing.T) {
	const clean = " pässword one \ntwo"
	files := map[string]Passphrase{ // and the passphrase for new keys; none if the file is unfit
		"\xff\xfe\x00\xd8a":       "",
		"a\x00b\x00\n":            "",
		"a\x00bc\r\nd":            "a\x00bc\nd",
		"\x80\r\n\x81\n":          "\x80\r\n\x81",
		"a\r\r\n":                 "a",
		"  \n":                    "",
		"\ufeff\r\n":              "",
		strings.Repeat("x", 8192): Passphrase(strings.Repeat("x", 8192)),
		strings.Repeat("x", 8193): "",
	}
	for _, form := range savedtest.Reversible() {
		files[form.Change(clean+"\n")] = clean
	}
	for file, want := range files {
		p, err := ReadPassphrase(strings.NewReader(file))
		if err != nil {
			t.Fatalf("%.20q: %v", file, err)
		}
		if !slices.Contains(p.readings, oldReading(file)) {
			t.Errorf("%.20q no longer opens the keys that it opened in 0.1.0", file)
		}
		if fit := p.CanSeal() == nil; fit != (want != "") || fit && p.readings[0] != want {
			t.Errorf("%.20q encrypts with %.20q, %v; expected %.20q", file, p.readings[0], p.CanSeal(), want)
		}
	}
	if _, err := ReadPassphrase(strings.NewReader("\r\n")); !errors.Is(err, ErrEmptyPassphrase) {
		t.Errorf("an empty file: %v", err)
	}
}

func TestPassphraseFileKeepsToTheOldReading(t *testing.T) {
	tally.FromCI(t)
	file := "\ufeffsecret\r\n"
	sealed, err := oldReading(file).SealKey([]byte("key"))
	if err != nil {
		t.Fatal(err)
	}
	p, err := ReadPassphrase(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := p.OpenKey("log.skey", sealed); string(text) != "key" || p.readings[0] != oldReading(file) {
		t.Errorf("opened %q, %v; new keys get %q", text, err, p.readings[0])
	}
	if p, err = ReadPassphrase(strings.NewReader(strings.Repeat("x", 9000))); err != nil {
		t.Fatal(err)
	}
	var long *textfile.LimitError
	if _, err := p.SealKey([]byte("key")); !errors.As(err, &long) {
		t.Errorf("a file that is too long encrypts a new key: %v", err)
	}
}

func TestWrongPassphraseNamesACodePage(t *testing.T) {
	tally.FromCI(t)
	sealed, err := Passphrase("grüße").SealKey([]byte("key"))
	if err != nil {
		t.Fatal(err)
	}
	for file, named := range map[string]bool{"gr\xfc\xdfe": true, "grüsse": false} {
		p, err := ReadPassphrase(strings.NewReader(file))
		if err == nil {
			_, err = p.OpenKey("log.skey", sealed)
		}
		if err == nil || strings.Contains(err.Error(), "not UTF-8") != named {
			t.Errorf("%q: %v", file, err)
		}
	}
}

func TestUnreadablePassphraseFileOpensOnlyItsOwnKeys(t *testing.T) {
	tally.FromCI(t)
	const file = "a\x00b\x00"
	p, err := ReadPassphrase(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.SealKey([]byte("key")); !errors.Is(err, textfile.ErrEncoding) {
		t.Errorf("it encrypts a new key: %v", err)
	}
	for _, pass := range []Passphrase{"ab", file} {
		sealed, err := pass.SealKey([]byte("key"))
		if err != nil {
			t.Fatal(err)
		}
		_, err = p.OpenKey("log.skey", sealed)
		if (err == nil) != (pass == file) || err != nil && !strings.Contains(err.Error(), "UTF-16 without a byte order mark") {
			t.Errorf("a key encrypted with %q: %v", pass, err)
		}
	}
}
