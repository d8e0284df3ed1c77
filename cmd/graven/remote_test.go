package main

import (
	"bytes"
	"context"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/sql"
)

// theServer finds the server of a script.
var theServer sync.Map

// served is the server of a script.
type served struct {
	url   string
	vault *vault.Vault
}

// scriptServe: serve STORE; offers it until the script ends, and sets URL, TLSURL and
// GRAVEN_TOKEN. ca.pem is who signs the certificate.
func scriptServe(ts *testscript.TestScript, _ bool, args []string) {
	s, err := local.Open(context.Background(), ts.MkAbs(args[0]), base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
	ts.Check(err)
	v, err := s.Vault(context.Background(), "main")
	ts.Check(err)
	token := server.NewToken()
	h, err := server.New(s, server.Options{Token: token, Retention: sql.Retention})
	ts.Check(err)
	listening, secure := httptest.NewServer(h), httptest.NewTLSServer(h)
	ts.Setenv("TLSURL", secure.URL)
	ts.Check(os.WriteFile(ts.MkAbs("ca.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o666))
	ts.Defer(func() {
		secure.Close()
		listening.Close()
		h.Close()
		ts.Check(s.Close())
	})
	ts.Setenv("URL", listening.URL)
	ts.Setenv("GRAVEN_TOKEN", token)
	theServer.Store(ts, &served{listening.URL, v})
}

// ran is what a command did.
type ran struct {
	code        int
	out, talked string
}

// reminder matches the flags that a hint gets from the command line.
var reminder = regexp.MustCompile(` --(store|server|vkey|token-file|vault) [^\s"]*[^\s".,;]| --trust-first-key`)

func (r ran) compare(ts *testscript.TestScript, other ran) {
	r.talked, other.talked = reminder.ReplaceAllString(r.talked, ""), reminder.ReplaceAllString(other.talked, "")
	if r != other {
		ts.Fatalf("of the store: code %d\n%s%s\nof the server: code %d\n%s%s", r.code, r.out, r.talked, other.code, other.out, other.talked)
	}
}

// caveat matches the notes that only a server's answers get. The script unverified.txt tests them.
var caveat = regexp.MustCompile(`(?m)^note: (.* comes from the server and is unverified|each match is verified|the snapshot's record is verified).*\n`)

// advisedPlace matches the end of a command that status advises, which names the store or the server that was asked.
var advisedPlace = regexp.MustCompile(`(?m)^(  run .*) --(store|server) \S+$`)

func (r ran) withoutPlace() ran {
	return ran{r.code, advisedPlace.ReplaceAllString(r.out, "$1"), r.talked}
}

func (r ran) withoutCaveat() ran { return ran{r.code, r.out, caveat.ReplaceAllString(r.talked, "")} }

// scriptSame: same STORE ARG…; a command that reads says the same of the store and of its server.
func scriptSame(ts *testscript.TestScript, _ bool, args []string) {
	s, ok := theServer.Load(ts)
	if !ok {
		ts.Fatalf("wanted serve before")
	}
	ts.Check(s.(*served).vault.Publish()) // for who reads beside it
	there := runIn(ts, append([]string{"--server", s.(*served).url}, args[1:]...)...).withoutCaveat()
	runIn(ts, append([]string{"--store", args[0]}, args[1:]...)...).shown(ts).withoutPlace().withoutWorkers().compare(ts, there.withoutPlace().withoutWorkers())
}

// workerLines are the lines of a status about work of which only the server knows whether it runs.
var workerLines = regexp.MustCompile(`(?m)^(safeguard  (scrub|schedules|writes|certificates|grants|eviction|sign-in)) .*`)

func (r ran) withoutWorkers() ran {
	return ran{r.code, workerLines.ReplaceAllString(r.out, "$1"), r.talked}
}

// ownWords are what no two stores have in common.
var ownWords = regexp.MustCompile(`[A-Za-z0-9+/]{43}=|20\d\d-\d\d-\d\dT[0-9:.]+Z|graven\.local/[0-9a-f]+(\+[0-9a-f]+\+[A-Za-z0-9+/=]+)?|\\n— .*?\\n|sha256:[0-9a-f]{64}`)

// scriptAlike: alike STORE ARG…; a command that writes does the same to another store and to the
// server, and says the same of it.
func scriptAlike(ts *testscript.TestScript, _ bool, args []string) {
	s, ok := theServer.Load(ts)
	if !ok {
		ts.Fatalf("wanted serve before")
	}
	masked := func(r ran) ran {
		return ran{r.code, ownWords.ReplaceAllString(r.out, "…"), ownWords.ReplaceAllString(strings.ReplaceAll(r.talked, s.(*served).url, args[0]), "…")}
	}
	there := masked(runIn(ts, append([]string{"--server", s.(*served).url}, args[1:]...)...).withoutCaveat())
	masked(runIn(ts, append([]string{"--store", args[0]}, args[1:]...)...).shown(ts)).compare(ts, there)
}

// scriptBig: big FILE N; writes a file of so many bytes.
func scriptBig(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), bytes.Repeat([]byte("0123456789\n"), n/11+1)[:n], 0o666))
}
