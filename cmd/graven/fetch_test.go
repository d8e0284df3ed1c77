package main

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/custody"
	"graven/internal/testkit/savedtest"
	"graven/internal/testkit/tally"
)

func TestDocsFederation(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsTest(t, "docs/build/federation.md", "127.0.0.1:7410", freeAddress(t), "127.0.0.1:7411", freeAddress(t))
}

func TestFetchAcrossTwoVaults(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b, c := newFetchParties(t)
	large := strings.Repeat("0123456789", 40_000) // above the limit for a value in one piece
	a.ok(large, "put", "x", "--type", "text/plain")
	a.ok("", "key", "rotate")
	a.serve(a.dir)
	b.wantRun("", a.fetch("x", "--as", "y"), cli.ExitOK, "fetched=1 ")
	b.serve(b.dir)
	c.wantRun("", b.fetch("y", "--as", "z"), cli.ExitOK, "fetched=1 ")
	a.listening.Close()
	b.listening.Close()

	c.wantValue("z", large)
	c.wantRun("", []string{"list", "-o", "json"}, cli.ExitOK, "text/plain")
	file := c.custody("z")
	wantLinks(t, "a:x b:y? c:z?", file, "--vkey", a.key, "--subject", "x", "--value", saveFile(t, "value", large))
	wantLinks(t, "a:x b:y c:z", file, "--vkey", a.key, "--holder", c.key, "--holder", b.key)
	verify := func(words ...string) []string { return append([]string{"verify", file, "--vkey"}, words...) }
	c.wantRun("", verify(a.key, "--holder", c.key), cli.ExitOK, "Link 1 is proven", "Link 2 is NOT PROVEN", "Link 3 is proven")
	c.wantRun("", verify(c.key), cli.ExitDamage, "key of the first vault")
	c.wantRun("", verify(a.key, "--subject", "z"), cli.ExitDamage, "begins with the key 'x'")
	c.wantRun("", verify(a.key, "--value", saveFile(t, "value", large[1:])), cli.ExitDamage, "wrong value")
	c.wantRun("", verify(a.key, "--min-size", "99"), cli.ExitDamage, "too old")
	c.wantRun("", verify(a.key, "--old", file), cli.ExitUsage, "is a chain of custody")
	c.wantRun("", verify(a.key, "--max-age", "1h"), cli.ExitUsage, "--max-age do not apply")
	c.wantRun(c.ok("", "prove", "z"), []string{"verify", "-", "--vkey", c.key, "--holder", b.key}, cli.ExitUsage, "--holder requires")
	mail := savedtest.EachLine("> ", "\r")("See below.\n" + c.ok("", "prove", "z", "--custody", "--armor"))
	c.wantRun(mail, []string{"verify", "-", "--vkey", a.key}, cli.ExitOK, "Link 1 is proven")
}

func TestFetchAndLocalValues(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b, other := newFetchParties(t)
	a.serve(a.dir)
	a.set("k", "one", "gone", "x", "j", "two")
	a.set("gone", "")
	b.wantNoWrite(a.fetch("gone"), cli.ExitNotFound, "deleted by record")
	b.wantNoWrite(a.fetch("never"), cli.ExitNotFound, "not found")
	b.wantNoWrite(a.fetch("k", "--prefix", "k"), cli.ExitUsage, "either KEY or --prefix")

	b.ok("mine", "put", "k")
	b.wantNoWrite(a.fetch("k"), cli.ExitConflict, "--overwrite")
	b.wantRun("", a.fetch("k", "--overwrite"), cli.ExitOK, "fetched=1 ", "seq=4")
	b.wantNoWrite(a.fetch("k", "--overwrite"), cli.ExitOK, "unchanged=1 ")
	b.wantNoWrite(a.fetch("j", "--as", "k"), cli.ExitConflict)
	other.serve(other.dir)
	other.set("k", "three")
	b.wantNoWrite(other.fetch("k"), cli.ExitConflict)

	// An update needs no --overwrite, also under the source's next key.
	_, err := a.vault.Rotate(t.Context())
	cli.Must(err)
	a.set("k", "two")
	b.wantRun("", a.fetch("k"), cli.ExitOK, "fetched=1 ")
	b.wantValue("k", "two")

	// The same bytes, written locally, have no custody.
	b.ok("two", "put", "k")
	b.wantRun("", []string{"prove", "k", "--custody"}, cli.ExitNotFound, "not written by a fetch")
	b.wantNoWrite(a.fetch("k"), cli.ExitConflict)
	wantLinks(t, "a:k b:k?", b.custody("k", "--at", "4"), "--vkey", a.key, "--value", saveFile(t, "value", "one"))

	// A key that the policy refuses does not stop the others.
	b.ok("", "policy", "set", "--once", "k")
	b.wantRun("", a.fetch("--prefix", "", "--overwrite"), cli.ExitDenied, "fetched=1 ", "skipped: k: ")
	b.wantNoWrite(a.fetch("--prefix", "j", "--as", ""), cli.ExitUsage, "name of the copy")
}

func TestFetchPrefixAtOneCheckpoint(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b, _ := newFetchParties(t)
	a.serve(a.dir)
	const keys = 140 // more than one transaction takes
	pairs := []string{"q", "outside"}
	for i := range keys {
		pairs = append(pairs, fmt.Sprintf("p/%03d", i), fmt.Sprint("old ", i))
	}
	a.set(pairs...)

	a.setMeddle(func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if !strings.HasSuffix(r.URL.Path, "/p/139") {
			return false
		}
		http.Error(w, "no", http.StatusBadRequest)
		return true
	})
	if code, _, stderr := b.run(nil, a.fetch("--prefix", "p/", "--as", "a/")...); code == cli.ExitOK || !strings.Contains(stderr, "Fetched 128 keys") {
		t.Fatalf("exit code %d: %s", code, stderr)
	}

	// The source changes after it has listed its keys.
	change := sync.OnceFunc(func() { a.set("p/138", "new", "p/139", "", "p/140", "new") })
	a.setMeddle(func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if strings.HasSuffix(r.URL.Path, "/Get") {
			change()
		}
		return false
	})
	b.wantRun("", a.fetch("--prefix", "p/", "--as", "a/"), cli.ExitOK, "fetched=12 unchanged=128 ")
	b.wantValue("a/138", "old 138")
	wantLinks(t, "a:p/139 b:a/139?", b.custody("a/139"), "--vkey", a.key, "--value", saveFile(t, "value", "old 139"))
	if got := strings.Count(b.ok("", "list"), "a/"); got != keys {
		t.Errorf("there are %d keys, expected %d", got, keys)
	}
	b.wantRun("", a.fetch("--prefix", "p/1", "--as", "a/1"), cli.ExitOK, "fetched=2 unchanged=38 ")
	b.wantValue("a/139", "old 139")
	b.wantNoWrite(a.fetch("--prefix", "p/13", "--as", "a/13"), cli.ExitOK, "fetched=0 unchanged=9 ")
}

func TestFetchRefusesAnotherHistory(t *testing.T) {
	t.Parallel()
	a, b, _ := newFetchParties(t)
	twin := filepath.Join(t.TempDir(), "twin")
	a.ok("zero", "put", "k")
	copyPrivately(twin, a.dir)
	a.ok("one", "put", "k")
	a.serve(a.dir)
	b.ok("", a.fetch("k")...)
	forget := func() { setEnv(t, "XDG_STATE_HOME", t.TempDir()) }
	remembered := envOf(t).Get("XDG_STATE_HOME")
	wantEvidence := func() {
		t.Helper()
		name := forkEvidence(t)
		b.wantRun("", []string{"verify", name + ".proof", "--old", name + ".known", "--vkey", a.key}, cli.ExitDamage, "has signed two histories")
	}

	a.serve(twin)
	b.wantNoWrite(a.fetch("k", "--as", "new"), cli.ExitDamage, "rolled back")
	b.wantNoWrite(a.fetch("k", "--as", "new"), cli.ExitDamage, "a checkpoint of 6 records, but the server no longer has them all")
	forget() // the custody record has the checkpoint too
	b.wantNoWrite(a.fetch("k", "--overwrite"), cli.ExitDamage, "rolled back")

	a.set("k", "forged")
	a.set("more", "x")
	forget()
	b.wantNoWrite(a.fetch("--prefix", ""), cli.ExitDamage, "two histories")
	wantEvidence()
	setEnv(t, "XDG_STATE_HOME", remembered)
	b.wantNoWrite(a.fetch("more"), cli.ExitDamage, "two histories")
	wantEvidence()
}

func TestFetchFromLyingSource(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b, c := newFetchParties(t)
	a.ok(strings.Repeat("true ", 80_000), "put", "large")
	a.serve(a.dir)
	a.set("k", "true")
	b.wantNoWrite([]string{"fetch", a.listening.URL, "k", "--source-token-file", a.tokenFile}, cli.ExitUsage, "source's verifier key")
	b.wantNoWrite([]string{"fetch", a.listening.URL, "k", "--source-token-file", a.tokenFile, "--vkey", c.key}, cli.ExitDamage)
	b.ok("", a.fetch("k", "--as", "honest")...)
	a.setMeddle(func(w http.ResponseWriter, r *http.Request, honest http.Handler) bool {
		if !strings.HasPrefix(r.URL.Path, "/values/") {
			return false
		}
		answer := httptest.NewRecorder()
		honest.ServeHTTP(answer, r)
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		_, _ = w.Write(bytes.Replace(answer.Body.Bytes(), []byte("true"), []byte("lies"), 1))
		return true
	})
	b.wantNoWrite(a.fetch("k"), cli.ExitDamage, "failed verification")
	b.wantNoWrite(a.fetch("large"), cli.ExitDamage, "failed verification")

	// A source claims that a value of its own came from elsewhere.
	chain, err := custody.Parse([]byte(b.ok("", "prove", "honest", "--custody")))
	cli.Must(err)
	c.serve(c.dir)
	tx := &vault.Tx{}
	for key, claimed := range map[string][]byte{"forged": chain.Encode(), "junk": []byte("junk")} {
		tx.Put([]byte(key), vault.Bytes([]byte("lies")), vault.PutOptions{})
		tx.Append(vault.Bytes(claimed), custody.RecordType([]byte(key)))
	}
	_, err = c.vault.Commit(t.Context(), tx)
	cli.Must(err)
	b.wantNoWrite(c.fetch("--prefix", ""), cli.ExitDamage, "skipped=2 ", "custody record is invalid")
}

func TestFetchKeepsCredentialsApart(t *testing.T) {
	t.Parallel()
	a, b, _ := newFetchParties(t)
	a.ok("one", "put", "k")
	sourceCA, ownCA := a.serveTLS(), b.serveTLS()
	setEnv(t, "GRAVEN_SERVER", b.listening.URL)
	setEnv(t, "GRAVEN_TOKEN", b.token)
	key, err := os.ReadFile(a.key[1:])
	cli.Must(err)
	savedKey := "@" + saveFile(t, "a.vkey", "\ufeff"+strings.ReplaceAll(string(key), "\n", "\r\n"))
	try := func(code int, text string, words ...string) {
		t.Helper()
		got, stdout, stderr := runWords(t, append([]string{"fetch", a.listening.URL + "/log/main", "k", "--vkey", savedKey}, words...)...)
		if got != code || !strings.Contains(stdout+stderr, text) {
			t.Errorf("%q: exit code %d, expected %d and %q in:\n%s%s", words, got, code, text, stdout, stderr)
		}
	}
	both := []string{"--server-ca", ownCA, "--source-ca", sourceCA}
	try(cli.ExitOther, "--source-ca FILE", "--server-ca", sourceCA)
	try(cli.ExitDenied, "--source-token-file", both...)
	try(cli.ExitDenied, "--source-token-file", append(both, "--token-file", b.tokenFile)...)
	setEnv(t, "GRAVEN_SOURCE_TOKEN", a.token)
	try(cli.ExitUsage, "--server-vkey", both...)
	setEnv(t, "GRAVEN_LOG_KEY", b.key)
	try(cli.ExitOK, "fetched=1 ", both...)
	try(cli.ExitOK, "unchanged=1 ", both...)
	try(cli.ExitDamage, "--server-vkey differs", append(both, "--server-vkey", a.key)...)
	a.set("k", "two")
	try(cli.ExitOK, "fetched=1 ", both...)

	_, file, _ := runWords(t, "prove", "k", "--custody", "--server-ca", ownCA)
	wantLinks(t, "a:k b:k", saveFile(t, "k.custody", file), "--vkey", a.key, "--holder", b.key, "--value", saveFile(t, "value", "two"))
	_, file, _ = runWords(t, "prove", "k", "--custody", "--server-ca", ownCA, "--at", "2")
	wantLinks(t, "a:k b:k?", saveFile(t, "k.custody", file), "--vkey", a.key, "--value", saveFile(t, "value", "one"))
	for p, want := range map[*fetchParty][]string{a: {"", a.token}, b: {b.token}} {
		p.mu.Lock()
		if got := slices.Sorted(maps.Keys(p.shown)); !slices.Equal(got, want) {
			t.Errorf("%s was shown the tokens %q, expected %q", p.name, got, want)
		}
		p.mu.Unlock()
	}
}

func TestFetchEncryptedValuesAndReferences(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b, c := newFetchParties(t)
	for _, p := range []*fetchParty{a, b} {
		p.ok("", "retention", "set", "people", "--encrypt")
	}
	for _, name := range []string{"ann", "bob"} {
		a.ok("about "+name, "put", "p/"+name, "--class", "people", "--data-subject", name)
	}
	a.ok("", "shred", "--data-subject", "bob", "--reason", "request")
	a.serve(a.dir)
	value := saveFile(t, "value", "about ann")
	filed := []string{"--class", "people", "--data-subject", "ann"}
	b.wantNoWrite(a.fetch("p/ann"), cli.ExitUsage, "--class")
	b.wantNoWrite(a.fetch("p/bob", "--class", "people"), cli.ExitNotFound, "erased")
	b.wantRun("", a.fetch(append(filed, "--prefix", "p/")...), cli.ExitOK, "fetched=1 unchanged=0 erased=1 ")
	b.wantNoWrite(a.fetch(append(filed, "p/ann")...), cli.ExitOK, "unchanged=1 ")
	b.wantRun("", a.fetch("p/bob", "--reference"), cli.ExitOK, "1 reference")
	b.wantRun("", []string{"verify", b.custody("p/ann"), "--vkey", a.key}, cli.ExitDamage, "--value FILE")
	limited := saveFile(t, "token", b.ok("", "grant", "c", "--role", "read,prove", "--prefix", "p/"))

	b.serve(b.dir)
	c.ok("", b.fetch("--prefix", "p/", "--class", "main", "--reference")...)
	c.wantNoWrite(b.fetch("p/ann", "--reference"), cli.ExitOK, "unchanged=1 ")
	wantLinks(t, "a:p/ann b:p/ann? c:p/ann?", c.custody("p/ann"), "--vkey", a.key, "--value", value)
	c.wantRun("", b.fetch("--prefix", "p/", "--class", "main"), cli.ExitOK, "fetched=1 unchanged=1 ") // the value replaces its reference
	c.wantValue("p/ann", "about ann")
	wantLinks(t, "a:p/ann b:p/ann? c:p/ann?", c.custody("p/ann"), "--vkey", a.key, "--value", value)
	c.wantRun("", []string{"verify", c.custody("p/bob"), "--vkey", a.key}, cli.ExitOK, `"c.example/main" had a reference`)

	// A grant for a prefix does not show the earlier custody.
	c.wantRun("", []string{"fetch", b.listening.URL, "--prefix", "p/a", "--as", "short/a", "--class", "main", "--source-token-file", limited}, cli.ExitOK, "begins at this source")
	wantLinks(t, "b:p/ann c:short/ann?", c.custody("short/ann"), "--vkey", b.key, "--value", value)

	// A fetch does not bring back a copy that was shredded.
	b.stop()
	b.ok("", "shred", "--data-subject", "ann", "--reason", "request")
	b.wantNoWrite(a.fetch(append(filed, "p/ann")...), cli.ExitNotFound, "your copy")
	b.wantRun("", a.fetch(append(filed, "p/ann", "--overwrite")...), cli.ExitOK, "fetched=1 ")
}

func TestFetchAgainFilesTheCopy(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	a, b, _ := newFetchParties(t)
	a.ok("result", "put", "scan")
	a.serve(a.dir)
	b.ok("", "retention", "set", "people", "--encrypt")
	for _, flags := range [][]string{nil, {"--class", "people", "--reference"}, {"--class", "people", "--data-subject", "ann"}} {
		b.wantRun("", a.fetch(append(flags, "scan")...), cli.ExitOK, "fetched=1 ")
		b.wantNoWrite(a.fetch(append(flags, "scan")...), cli.ExitOK, "unchanged=1 ")
		b.wantValue("scan", "result")
	}
	b.wantNoWrite(a.fetch("scan"), cli.ExitOK, "unchanged=1 ")
}
