package cosign_test

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/oversight/cosign"
	"graven/internal/wire/tlog"
)

// brisk is for tests in which a time limit must run out.
func brisk() *cosign.Options { return &cosign.Options{Timeout: time.Second, Every: time.Millisecond} }

// patient is for those in which nothing may wait for a timer.
func patient() *cosign.Options { return &cosign.Options{Timeout: 2 * time.Minute, Every: time.Hour} }

// hostile starts witnesses that do everything but cosign.
func (s *served) hostile() (lines, names string, all []*other) {
	elsewhere := s.witness("elsewhere")
	elsewhere.does(func(http.ResponseWriter, *http.Request) { s.t.Error("a redirect was followed") })
	var forger proof.VKey
	for i, h := range []http.HandlerFunc{
		func(w http.ResponseWriter, _ *http.Request) {
			sig := append(binary.BigEndian.AppendUint32(nil, forger.ID()), make([]byte, 72)...)
			fmt.Fprintf(w, "— %s %s\n", forger.Name(), base64.StdEncoding.EncodeToString(sig))
		},
		hangs, dies,
		http.RedirectHandler(elsewhere.url, http.StatusTemporaryRedirect).ServeHTTP,
		func(w http.ResponseWriter, _ *http.Request) {
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 1<<16))
			}
		},
		func(_ http.ResponseWriter, r *http.Request) { // as a mirror answers
			if r.URL.Path != tlog.AddCheckpointPath {
				s.t.Errorf("who is not named as a mirror gets %s", r.URL.Path)
			}
		},
	} {
		o := s.witness(fmt.Sprint("h", i))
		o.does(h)
		lines, names, all = lines+o.line, fmt.Sprint(names, " h", i), append(all, o)
	}
	forger = must(proof.ParseVKey(all[0].vkeys[0]))
	return lines, names, all
}

// TestReceiptsWait: two honest witnesses of different speeds are the quorum for many writers, and
// six hostile ones hold up nobody.
func TestReceiptsWait(t *testing.T) {
	t.Parallel()
	s := serve(t, "", patient())
	defer s.stop()
	a, b := s.witness("a"), s.witness("b")
	b.lags(20 * time.Millisecond)
	lines, names, hostile := s.hostile()
	began := time.Now()
	p := s.set(fmt.Sprintf("%s%s%switness pq %s %s/\ngroup g 3 a pq b%s\nquorum g", a.line, b.line, lines, a.vkeys[1], a.url, names), long)
	const writers, each = 16, 10
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := range each {
				r, err := s.client.Commit(t.Context(), (&client.Tx{}).Put(fmt.Append(nil, w, i), client.Bytes(nil), client.PutOptions{}))
				if err == nil {
					_, err = proof.NewPolicyVerifier(p).Verify(r.Proof)
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	s.shows(p)
	t.Logf("%d receipts in %d rounds and %v", writers*each, b.asked.Load(), time.Since(began))
	st := s.until("all but who hangs are said to fail", func(st cosign.Status) bool { return len(st.Problems) == len(hostile)-1 })
	if c := st.Checkpoints[0]; c.Size != st.Size || c.Quorum != "g" || fmt.Sprint(c.By) != "[a b pq]" || len(st.Checkpoints) > 16 {
		t.Errorf("%+v", st.Checkpoints)
	}
	for i, o := range hostile {
		if n := int(o.asked.Load()); n > 1+bits.Len(uint(time.Since(began)/(100*time.Millisecond))) {
			t.Errorf("hostile witness %d was asked %d times in %v", i, n, time.Since(began))
		}
	}
}

// TestAway: writes go on, a wait that runs out says so, and all is made up for.
func TestAway(t *testing.T) {
	t.Parallel()
	s := serve(t, "", brisk())
	defer s.stop()
	a := s.witness("a")
	a.does(hangs)
	p := s.set(a.line+"quorum a", 0)
	s.put("first")
	if _, err := s.client.Prove(t.Context(), "first", client.ProveOptions{Witnesses: p}); !errors.Is(err, proof.ErrQuorum) {
		t.Errorf("a client that wants the quorum: %v", err)
	}
	s.set(a.line+"quorum a", 20)
	seq := s.vault.View().Size()
	has(t, s.wants(504, "PUT", "/values/main/second", "v"), fmt.Sprint("IS durable, as record ", seq), `missing: \"a\"`)
	s.wants(200, "GET", "/values/main/second", "")
	s.set(a.line+"quorum a", long)
	s.until("its time is up", func(st cosign.Status) bool { return st.Witnesses[0].Failures > 0 })
	a.lags(0)
	var again struct {
		Seq, Size  uint64
		Checkpoint string
	}
	must(0, json.Unmarshal([]byte(s.wants(200, "PUT", "/values/main/second", "v")), &again))
	if head, err := proof.NewPolicyVerifier(p).OpenCheckpoint([]byte(again.Checkpoint)); err != nil || again.Seq != seq || head.Size != again.Size {
		t.Errorf("the same write again: %+v, %v", again, err)
	}
	s.until("it is back", func(st cosign.Status) bool { return len(st.Problems) == 0 })
}

// TestRotation: other witnesses, or none, free who waits for one that does not know the new key.
func TestRotation(t *testing.T) {
	t.Parallel()
	s := serve(t, "", patient())
	defer s.stop()
	s.set(s.witness("a").line+"quorum a", long)
	for _, next := range []func() string{
		func() string { return s.witness("b").line + "quorum b" },
		func() string { return "quorum none" },
	} {
		s.until("cosigned", caughtUp)
		s.wants(200, "POST", "/keys/main", "")
		done := make(chan error, 1)
		go func() {
			_, err := s.client.Commit(t.Context(), (&client.Tx{}).Append(client.Bytes(nil), ""))
			done <- err
		}()
		st := s.until("refused", func(st cosign.Status) bool { return len(st.Problems) > 0 })
		has(t, st.Problems[0], "graven key", "403")
		lines, wait := next(), uint64(long)
		if lines == "quorum none" {
			wait = 0
		}
		p := s.set(lines, wait)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		s.shows(p)
	}
}

// TestRestart: the last checkpoint is cosigned at the end, and stays so without its witness, also
// in a copy, which asks nobody.
func TestRestart(t *testing.T) {
	t.Parallel()
	s := serve(t, "", patient())
	a := s.witness("a")
	p := s.set(a.line+"quorum a", 0)
	s.put("first")
	must(s.client.Prove(t.Context(), "first", client.ProveOptions{Witnesses: p}))
	s.put("last")
	s.stop()
	a.does(dies)
	copied := t.TempDir()
	from := must(local.Open(t.Context(), s.dir, base.Options{ReadOnly: true}))
	to := must(local.OpenForSync(t.Context(), copied, base.Options{}))
	must(delta.Sync(t.Context(), delta.SourceOf(must(from.Vault(t.Context(), "main"))), delta.NewMirror(to, "main", delta.Options{Where: "a test"})))
	must(0, errors.Join(from.Close(), to.Close()))
	for dir, collecting := range map[string]bool{s.dir: true, copied: false} {
		s := serve(t, dir, patient())
		s.shows(p)
		must(s.client.Prove(t.Context(), "last", client.ProveOptions{Witnesses: p}))
		if st := s.until("cosigned", caughtUp); st.Collecting != collecting {
			t.Errorf("%+v", st)
		}
		s.stop()
	}
}

// TestRolledBack: an older copy is served, and then grows into another history.
func TestRolledBack(t *testing.T) {
	t.Parallel()
	s := serve(t, "", patient())
	s.set(s.witness("a").line+"quorum a", 0)
	s.stop()
	old := t.TempDir()
	must(0, os.CopyFS(old, os.DirFS(s.dir)))
	for _, key := range must(filepath.Glob(old + "/vaults/main/meta/keys/priv/*")) {
		must(0, os.Chmod(key, 0o600))
	}
	s = serve(t, s.dir, patient())
	s.put("lost")
	s.stop()
	s = serve(t, old, brisk())
	defer s.stop()
	for i, said := range []string{"it was sent size", "status 422"} {
		s.until(said, func(st cosign.Status) bool { return st.Witnesses[0].Disputes && strings.Contains(st.Problems[0], said) })
		has(t, s.wants(200, "GET", "/status", ""), "a different history")
		metrics := httptest.NewRecorder()
		s.handler.Metrics().ServeHTTP(metrics, httptest.NewRequest("GET", "/", nil))
		has(t, metrics.Body.String(), `graven_cosign_disputed{vault="main",witness="a"} 1`, `graven_cosign_up{vault="main",witness="a"} 0`)
		s.put(fmt.Sprint(i))
	}
}

// TestIdle: a vault that nobody writes gets newer times, and no more requests than that takes.
func TestIdle(t *testing.T) {
	t.Parallel()
	const refresh = 300 * time.Millisecond
	s := serve(t, "", &cosign.Options{Every: time.Millisecond, Refresh: refresh})
	defer s.stop()
	a, began := s.witness("a"), time.Now()
	p := s.set(a.line+"quorum a", 0)
	s.until("cosigned", caughtUp)
	first, proven := s.wants(200, "GET", "/log/main/checkpoint", ""), s.witnessedAt(p)
	s.until("cosigned anew", func(cosign.Status) bool {
		s.shows(p)
		return s.wants(200, "GET", "/log/main/checkpoint", "") != first
	})
	s.until("proven anew", func(cosign.Status) bool { return s.witnessedAt(p).After(proven) })
	if n := a.asked.Load(); n > 1+int64(time.Since(began)/refresh) {
		t.Errorf("%d requests in %v", n, time.Since(began))
	}
}

// TestRefused: what cannot work is not written, nor promised by a server that asks nobody.
func TestRefused(t *testing.T) {
	t.Parallel()
	s := serve(t, "", nil)
	defer s.stop()
	key := s.witness("a").vkeys[0]
	at := func(url string) string { return "witness a " + key + " " + url + "\nquorum a\n" }
	for said, c := range map[string]cosign.Change{
		"expected an address":        {Policy: at("file:///etc/passwd")},
		"without a user":             {Policy: at("https://me:secret@w.example")},
		"cannot reach":               {Policy: at("")},
		"unencrypted":                {Policy: at("http://w.example"), Mirrors: []string{"a"}},
		"expected the NAME":          {Policy: at("https://w.example"), Mirrors: []string{"b"}},
		"cannot wait":                {Policy: "quorum none\n", WaitMillis: 1},
		"does not contact witnesses": {Policy: at("https://w.example")},
	} {
		has(t, s.wants(400, "PUT", "/witnesses/main", string(must(json.Marshal(c)))), said)
	}
	must(s.vault.Enact(t.Context(), must(cosign.Change{Policy: at("https://w.example"), WaitMillis: 1}.Propose(s.vault))))
	has(t, s.wants(412, "PUT", "/values/main/a", "v"), "does not contact witnesses")
	has(t, s.wants(200, "GET", "/status", ""), "does not contact witnesses")
	s.wants(404, "GET", "/values/main/a", "")
	s.set("quorum none", 0)
	s.put("a")
}
