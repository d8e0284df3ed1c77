package vault_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// write makes any line a record of the log, in a group of its own.
func write(s *vaulttest.Script, line func(seq uint64, at string) string) uint64 {
	s.T.Helper()
	v := s.Vault
	g := v.Committer().NewGroup()
	seq, at := v.Ledger().Tip.Next, v.Committer().Now()
	err := v.Committer().Append(g, at, func(dst []byte) ([]byte, error) {
		return append(dst, line(seq, at.Format("2006-01-02T15:04:05.000000000Z"))...), nil
	})
	if f, err := record.ParseFrame(bytes.TrimSuffix(g.Lines(), []byte{'\n'})); err != nil {
		s.T.Fatal(err)
	} else {
		v.Ledger().Recent.Other(seq, f.Kind, f.V) // as a program does that knows the kind
	}
	if err == nil {
		err = v.Committer().Seal(g)
	}
	if err == nil {
		err = v.Committer().Persist(g)
	}
	if err != nil {
		s.T.Fatal(err)
	}
	return seq
}

// TestUnknownRecordsAreInert puts records of kinds and versions of the future
// into a log: they are stored and proven as bytes, and change nothing else.
func TestUnknownRecordsAreInert(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("a", "1"))
	var seqs []uint64
	for _, form := range []string{
		`{"v":1,"kind":"anchor","seq":%d,"time":"%s","where":"a reserved kind"}`,
		`{"v":1,"kind":"x-future","seq":%d,"time":"%s","anything":[1,{"nested":null}]}`,
		`{"v":2,"kind":"tx","seq":%d,"time":"%s","actor":"a version that is not among the features"}`,
	} {
		seqs = append(seqs, write(s, func(seq uint64, at string) string { return fmt.Sprintf(form, seq, at) }))
	}
	s.Group(vaulttest.Put("b", "2"))
	s.Close()
	s.Reopen()
	s.Group(vaulttest.Put("c", "3"))
	ver, err := proof.NewVerifier(s.Vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, seq := range seqs {
		file, err := prove.Record(s.Vault.View(), seq)
		if err != nil {
			t.Fatal(err)
		}
		r, err := ver.Verify(file)
		if err != nil {
			t.Fatalf("record %d of the future: %v", seq, err)
		}
		if c, ok := r.Claim().(proof.RecordProven); !ok || c.Seq != seq {
			t.Errorf("record %d: proven %+v", seq, r.Claim())
		}
	}
	for _, key := range []string{"a", "b", "c"} {
		if _, err := s.Vault.View().Get([]byte(key)); err != nil {
			t.Error(err)
		}
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestLackingFeatureReadsOnly opens ledgers that use a feature of the future:
// they say which, refuse writes, and still read and prove.
func TestLackingFeatureReadsOnly(t *testing.T) {
	future := func(features ...string) func(*record.Genesis) {
		return func(g *record.Genesis) { vaulttest.Small(g); g.Features = features }
	}
	known := record.DefaultGenesis().Features
	for _, c := range []struct {
		name    string
		genesis func(*record.Genesis)
		lacks   string
	}{
		{"named in genesis", future(append(append([]string{}, known...), "zoning/3")...), "zoning/3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := fsx.NewMem()
			ctx := context.Background()
			host := vaulttest.ScriptHost(mem, 1)
			store, err := vaulttest.Create(ctx, host, base.CreateOptions{Genesis: c.genesis}, vaulttest.ScriptOptions())
			if err != nil {
				t.Fatal(err)
			}
			v, err := store.Vault(ctx, "main")
			if err != nil {
				t.Fatal(err)
			}
			_, err = vaulttest.CommitGroup(v, vaulttest.Put("b", "2"))
			if !errors.Is(err, base.ErrReadOnly) || !strings.Contains(err.Error(), c.lacks) {
				t.Errorf("a write gives %v, wanted read-only and %q", err, c.lacks)
			}
			ver, err := proof.NewVerifier(v.VKeys()[0])
			if err != nil {
				t.Fatal(err)
			}
			file, err := prove.Record(v.View(), 0)
			if err == nil {
				_, err = ver.Verify(file)
			}
			if err != nil {
				t.Errorf("a record cannot be proven: %v", err)
			}
			if err := store.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestClockBefore1970 lets a clock that was never set run a vault.
func TestClockBefore1970(t *testing.T) {
	mem := fsx.NewMem()
	host := vaulttest.ScriptHost(mem, 1)
	host.Now = func() time.Time { return time.Date(1969, 7, 20, 20, 17, 40, 0, time.UTC) }
	store, err := vaulttest.Create(context.Background(), host, base.CreateOptions{Genesis: vaulttest.Small}, vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := vaulttest.CommitGroup(v, vaulttest.Put("a", "1")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(v.Publisher().Settle(), store.Close()); err != nil {
		t.Fatal(err)
	}
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestTimeStandsStillAndGoesBack turns the clock while a vault lives: times
// never go back, nothing else depends on them.
func TestTimeStandsStillAndGoesBack(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	day := time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)
	for i, now := range []time.Time{day, day, day.AddDate(-1, 0, 0), day.AddDate(0, 0, 1), day} {
		s.Vault.Ledger().Host.Now = func() time.Time { return now }
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "v"))
	}
	s.Host.Now = func() time.Time { return day.AddDate(-3, 0, 0) }
	s.Close()
	s.Reopen()
	s.Group(vaulttest.Put("later", "v"))
	last := time.Time{}
	for seq := uint64(0); seq <= s.Vault.View().Seq(); seq++ {
		at, err := s.Vault.View().TimeOf(seq)
		if err != nil {
			t.Fatal(err)
		}
		if at.Before(last) {
			t.Errorf("record %d is of %v, the one before of %v", seq, at, last)
		}
		last = at
	}
	s.Close()
}
