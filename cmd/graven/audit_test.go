package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/tlog"
)

func TestDocsAudit(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsTest(t, "docs/prove/audit.md")
}

// audited is a line of graven audit -o json.
type audited struct {
	Debug, Result, Finding string
	Size, Checked, Records uint64
}

// TestAuditKilled: an auditor that is killed at any time accuses nobody, and replays nothing again of
// which it has told.
func TestAuditKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	token := server.NewToken()
	h, _ := server.New(store, server.Options{Token: token})
	web := httptest.NewServer(h)
	defer web.Close()
	v, _ := store.Vault(t.Context(), "main")
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			tx := &vault.Tx{}
			tx.Put(fmt.Append(nil, i%500), vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
			_, _ = v.Commit(ctx, tx)         // the last one is cut off
			time.Sleep(2 * time.Millisecond) // leaves the processors to the auditor
		}
	})
	dir, checked := t.TempDir(), uint64(0)
	for range 8 {
		cmd := command(t, "", "audit", web.URL, "--dir", dir, "--vkey", v.VKeys()[0], "--every", "1ms", "--samples", "1", "--debug-listen", "127.0.0.1:0", "-o", "json")
		cmd.Env = append(cmd.Env, "GRAVEN_TOKEN="+token)
		auditor := proctest.Start(t, cmd)
		var said audited
		for said.Result == "" {
			auditor.Decode(t, &said)
		}
		if said.Result != "ok" || said.Checked != said.Size || said.Checked-said.Records < checked {
			t.Fatalf("%+v; the one before it had come to %d", said, checked)
		}
		checked = said.Checked
		a, err := http.Get(said.Debug + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		metrics, _ := io.ReadAll(a.Body)
		if a.Body.Close(); !regexp.MustCompile(`graven_audit_log_checked_records\{url="\S+/log/main"\} [1-9]`).Match(metrics) {
			t.Errorf("%s", metrics)
		}
		time.Sleep(mathrand.N(30 * time.Millisecond)) // to anywhere in a round
		auditor.Kill()
	}
}

// TestAuditEvidence: of a wrong state root, the command in the report says what the report promises.
func TestAuditEvidence(t *testing.T) {
	t.Parallel()
	g := record.DefaultGenesis()
	g.Name, g.Origin = "main", "liar.example/main"
	key, _ := proof.GenerateKey(g.Origin, proof.TypeEd25519, rand.Reader)
	signer, _ := proof.NewSigner(key.SKey)
	now := time.Now()
	genesis, _ := record.New(0, now, &g).Append(nil)
	commit, _ := record.New(1, now, &record.Commit{Lines: record.IDOf(fmt.Appendf(nil, "%s\n", genesis)), Root: merkle.LeafHash(genesis)}).Append(nil)
	leaves := []merkle.Hash{merkle.LeafHash(genesis), merkle.LeafHash(commit)}
	note, _ := signer.SignCheckpoint(proof.Checkpoint{Origin: g.Origin, Size: 2, Root: merkle.RootOf(leaves)})
	grown := proof.ConsistencyProof{Size: 1, Root: leaves[0], Path: leaves[1:], Checkpoint: note}
	answers := map[string][]byte{"checkpoint": note, "tile/0/000.p/2": merkle.TileBytes(leaves), "tile/entries/000.p/2": tlog.Bundle([][]byte{genesis, commit})}
	answers["ProveConsistency"], _ = proto.Marshal(&ledgerpb.ProveConsistencyResponse{Proofs: []string{string(grown.Encode())}})
	answers["ListVaults"], _ = proto.Marshal(&ledgerpb.ListVaultsResponse{Vaults: []*ledgerpb.Vault{{Name: "main", Vkeys: []string{key.VKey}}}})
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ok := strings.CutPrefix(r.URL.Path, "/log/main/")
		if !ok {
			name = path.Base(name)
		}
		w.Header().Set("Content-Type", "application/proto")
		_, _ = w.Write(answers[name])
	}))
	cmd := command(t, "", "audit", web.URL+"/log/main", "--dir", t.TempDir(), "--vkey", key.VKey, "--once", "-o", "json")
	out, _ := cmd.Output()
	web.Close()
	var said audited
	if err := json.Unmarshal(out, &said); err != nil || said.Result != "evidence" || cmd.ProcessState.ExitCode() != cli.ExitDamage {
		t.Fatalf("%v: %s", cmd.ProcessState, out)
	}
	report, _ := os.ReadFile(filepath.Join(said.Finding, "report.txt"))
	m := regexp.MustCompile(`    graven (verify .*)\n\n.* the words "(.*)"`).FindSubmatch(report)
	if m == nil {
		t.Fatalf("%s", report)
	}
	cmd = command(t, "", strings.Fields(string(m[1]))...)
	cmd.Dir, cmd.Stderr = said.Finding, nil
	if out, _ = cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != cli.ExitDamage || !bytes.Contains(out, m[2]) || !bytes.Contains(out, []byte("state root")) {
		t.Errorf("%v: %s", cmd.ProcessState, out)
	}

	// Errors quote the file, so anybody can put those words into one.
	if err := os.WriteFile(filepath.Join(said.Finding, "forged"), fmt.Appendf(nil, "%s\n", m[2]), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd = command(t, "", "verify", "forged", "--vkey", key.VKey)
	cmd.Dir, cmd.Stderr = said.Finding, nil
	forged, _ := cmd.CombinedOutput()
	if verdict := append([]byte{'\n'}, m[2]...); !bytes.Contains(out, verdict) || bytes.Contains(forged, verdict) {
		t.Errorf("no line of its own tells evidence:\n%s\nfrom a forgery:\n%s", out, forged)
	}
}
