package interop

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/torchwood"
	fproof "github.com/transparency-dev/formats/proof"
	fwitness "github.com/transparency-dev/formats/witness"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/mod/sumdb/tlog"

	"graven/internal/engine/vault"
	"graven/internal/testkit/proctest"
)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func execute(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}

// startLitewitness starts torchwood's witness for a log until the test ends. It may not listen yet.
func startLitewitness(t *testing.T, origin, log string) (vkey, url string) {
	const name = "lite.example/w"
	dir := t.TempDir()
	db, socket := filepath.Join(dir, "db"), filepath.Join(dir, "s")
	execute(t, "go", "build", "-o", dir, "filippo.io/torchwood/cmd/litewitness", "filippo.io/torchwood/cmd/witnessctl")
	execute(t, filepath.Join(dir, "witnessctl"), "add-log", "-db", db, "-origin", origin)
	execute(t, filepath.Join(dir, "witnessctl"), "add-key", "-db", db, "-origin", origin, "-key", log)
	key, ring := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), agent.NewKeyring()
	sure(0, ring.Add(agent.AddedKey{PrivateKey: key}))
	l, gone := sure(net.Listen("unix", socket)), make(chan struct{})
	go func() { // it signs by an ssh-agent
		defer close(gone)
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			_ = agent.ServeAgent(ring, c)
		}
	}()
	address := proctest.Address(t)
	cmd := exec.Command(filepath.Join(dir, "litewitness"), "-name", name, "-db", db, "-ssh-agent", socket,
		"-listen", address, "-key", ssh.FingerprintSHA256(sure(ssh.NewPublicKey(key.Public()))))
	t.Cleanup(func() {
		l.Close()
		<-gone
	})
	proctest.Start(t, cmd)
	return sure(torchwood.NewCosignatureSigner(name, key)).Verifier().String(), "http://" + address
}

// TestCosignedByLitewitness: receipts wait for somebody else's witness and for ours, and others'
// verifiers take receipts, proofs and the log's checkpoint by the same policy file.
func TestCosignedByLitewitness(t *testing.T) {
	dir := t.TempDir()
	s := sure(serve(filepath.Join(dir, "store"), func(context.Context, *vault.Vault) error { return nil }))
	defer func() { sure(0, s.stop()) }()
	ours := startWitness(t, s.vkeys[0]) // first, or it could get the port that is meant for the other
	lite, url := startLitewitness(t, s.origin, s.vkeys[0])
	text := fmt.Appendf(nil, "log %s\nwitness lite %s %s\nwitness ours %s %s\ngroup both all lite ours\nquorum both\n", s.vkeys[0], lite, url, ours.vkeys[0], ours.url)
	file := filepath.Join(dir, "policy")
	sure(0, os.WriteFile(file, text, 0o644))
	policy, group := sure(torchwood.ParsePolicy(text)), sure(fwitness.ParsePolicy(text))
	bare := sure(s.get("checkpoint"))
	if _, _, err := torchwood.VerifyCheckpoint(bare, policy); err == nil || group.Satisfied(bare) {
		t.Fatal("a checkpoint without witnesses is taken")
	}
	for i := range 150 { // past a tile
		if i%100 == 0 { // the second time their sizes are learnt by an answer 409
			execute(t, program, "--server", s.url, "--token-file", s.tokenFile, "witnesses", "set", file, "--wait=1m")
		}
		a := sure(s.client().Post(s.url+"/graven.v1.LedgerService/Commit", "application/json", strings.NewReader(`{"vault":"main","prove":true,"ops":[{"put":{"key":"k","text":"v"}}]}`)))
		var receipt struct{ Checkpoint, Proof, Message string }
		sure(0, json.NewDecoder(a.Body).Decode(&receipt))
		a.Body.Close()
		var p fproof.TLogProof
		if err := p.Unmarshal([]byte(receipt.Proof)); err != nil {
			t.Fatalf("formats: %v: %+v", err, receipt)
		}
		if err := torchwood.VerifyProof(policy, tlog.RecordHash(p.ExtraData), []byte(receipt.Proof)); err != nil {
			t.Fatalf("torchwood: %v\n%s", err, receipt.Proof)
		}
		for _, note := range [][]byte{p.Checkpoint, []byte(receipt.Checkpoint), sure(s.get("checkpoint"))} {
			if head, _, err := torchwood.VerifyCheckpoint(note, policy); err != nil || uint64(head.N) <= p.Index || !group.Satisfied(note) {
				t.Fatalf("record %d: torchwood: %v; formats: %v\n%s", p.Index, err, group.Satisfied(note), note)
			}
		}
	}
}
