package readertest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/sql/proven"
	"graven/internal/tests/conformance"
)

// Every client proves the sample's record, reads its keys, and verifies its proofs and rows. It gives one answer for the
// server, and one for each file.

// clientFile matches the kinds of evidence that all clients verify.
var clientFile = regexp.MustCompile(`\A(graven-proof |graven-rows |c2sp\.org/tlog-proof|-----BEGIN)`)

func filesForClients(t *testing.T, s Sample) (files []File) {
	for _, f := range s.Files {
		if !f.IsPackage() && clientFile.MatchString(read(t, f.Path)) {
			files = append(files, f)
		}
	}
	return files
}

func (b *Bench) goClient(t *testing.T, s Sample) (answers []Answer) {
	for _, f := range filesForClients(t, s) {
		err := verifyInGo(f.Path, cmp.Or(f.VKey, s.VKey))
		answers = append(answers, goAnswer(filepath.Base(f.Path), err, !errors.Is(err, proof.ErrUnknownVersion)))
	}
	if s.API == "" {
		return answers
	}
	c, err := client.New(client.Options{URL: s.API, Vault: s.Vault, VKey: s.VKey, Token: Token, State: client.NoState})
	must(t, err)
	defer c.Close()
	_, err = c.Record(t.Context(), s.Record)
	for _, key := range s.Keys {
		err = cmp.Or(err, readInGo(t, c, key))
	}
	return append(answers, goAnswer("the server", err, errors.Is(err, client.ErrLie)))
}

func goAnswer(input string, err error, accuses bool) Answer {
	switch {
	case err == nil:
		return answerOf(input, Genuine, "")
	case accuses:
		return answerOf(input, Changed, err.Error())
	}
	return answerOf(input, CannotTell, err.Error())
}

func verifyInGo(name, vkey string) error {
	v, err := proof.NewVerifier(vkey)
	if err != nil {
		return err
	}
	file, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if proven.IsRows(file) {
		_, err = proven.Verify(v, file)
		return err
	}
	_, err = saved.ReadProof(bytes.NewReader(file), v.Verify)
	return err
}

// readInGo returns nil for a value, and for a proven absence or erasure.
func readInGo(t *testing.T, c *client.Client, key string) error {
	found, err := c.Lookup(t.Context(), []byte(key), record.Moment{})
	if err == nil {
		value := c.Value(t.Context(), []byte(key), found.Version)
		defer value.Close()
		_, err = io.Copy(io.Discard, value)
	}
	isProven := errors.Is(err, errvalue.ErrNotFound) || errors.Is(err, retention.ErrErased)
	if isProven && !errors.Is(err, client.ErrLie) {
		return nil
	}
	return err
}

// driver is the process of the Python or the TypeScript client.
type driver struct {
	interpreter string
	mu          sync.Mutex
	process     *conformance.Driver
}

func startDrivers(t *testing.T, root string) (python, typeScript *driver) {
	start := func(interpreter, script, variable string) *driver {
		process, err := conformance.StartDriver(interpreter, filepath.Join(root, script), variable)
		must(t, err)
		t.Cleanup(process.Stop)
		return &driver{interpreter: interpreter, process: process}
	}
	python = start(conformance.Python(t), "clients/python/tests/driver.py", "PYTHONDONTWRITEBYTECODE=1")
	typeScript = start(conformance.Node(t), "clients/typescript/test/driver.js", conformance.Unpack(t, conformance.Pack(t, root)))
	return python, typeScript
}

func (b *Bench) pythonClient(t *testing.T, s Sample) []Answer     { return b.python.read(t, s) }
func (b *Bench) typeScriptClient(t *testing.T, s Sample) []Answer { return b.typeScript.read(t, s) }

func (d *driver) read(t *testing.T, s Sample) (answers []Answer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range filesForClients(t, s) {
		request := conformance.Request{Op: "verify", File: []byte(read(t, f.Path)), LogKey: cmp.Or(f.VKey, s.VKey)}
		answers = append(answers, d.ask(t, filepath.Base(f.Path), request))
	}
	if s.API == "" {
		return answers
	}
	requests := []conformance.Request{
		{Op: "open", URL: s.API, Vault: s.Vault, Token: Token, LogKey: s.VKey, PatienceMS: 1000},
		{Op: "prove", Subject: fmt.Sprint("record:", s.Record)},
	}
	for _, key := range s.Keys {
		requests = append(requests, conformance.Request{Op: "read", Key: []byte(key)})
	}
	defer d.ask(t, "", conformance.Request{Op: "close"})
	return append(answers, d.ask(t, "the server", requests...))
}

// ask stops at the first request that gets no proven answer.
func (d *driver) ask(t *testing.T, input string, requests ...conformance.Request) Answer {
	for _, request := range requests {
		refusal, err := d.process.Ask(request, nil)
		must(t, err)
		if refusal == nil {
			continue
		}
		switch refusal.Kind {
		case "not_found", "erased":
		case "lie", "fork":
			return answerOf(input, Changed, refusal.Message)
		case "other":
			return answerOf(input, CannotTell, refusal.Message)
		default:
			t.Fatalf("%s: %v", request.Op, refusal)
		}
	}
	return answerOf(input, Genuine, "")
}
