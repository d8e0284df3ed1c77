package timestamps

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/notaryproject/tspclient-go"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
	"graven/internal/testkit/retentiontest"
)

func TestABadTokenIsNeverStored(t *testing.T) {
	lie := func(change func(*tspclient.TSTInfo)) func(*fixture) {
		return func(f *fixture) { f.authority.Lie(change) }
	}
	for reason, spoil := range map[string]func(*fixture){
		"nonce":                   lie(func(i *tspclient.TSTInfo) { i.Nonce = big.NewInt(7) }),
		"imprint":                 lie(func(i *tspclient.TSTInfo) { i.MessageImprint.HashedMessage = make([]byte, 32) }),
		"allowed skew":            lie(func(i *tspclient.TSTInfo) { i.GenTime = i.GenTime.Add(-time.Hour) }),
		"accurate only to 24h":    lie(func(i *tspclient.TSTInfo) { i.Accuracy.Seconds = 86400 }),
		`of "CN=Test root" among`: func(f *fixture) { f.hosts["tsa.test"] = tsatest.New(f.Clock.Real) },
		"xtended key usage":       func(f *fixture) { f.authority.Reissue(func(c *x509.Certificate) { c.ExtraExtensions = nil }) },
		"expired":                 func(f *fixture) { f.Clock.Pass(400 * day) },
		"status 503":              func(f *fixture) { f.authority.SetDown(true) },
		"connection refused":      func(f *fixture) { clear(f.hosts) },
	} {
		t.Run(reason, func(t *testing.T) {
			f := newFixture(t)
			f.write(1)
			size := f.Vault.View().Size()
			spoil(f)
			report, err := f.stamper().Stamp(ctx)
			if !errors.Is(err, stamping.ErrUnavailable) || len(report.Failures) != 1 || !strings.Contains(report.Failures[0].Error, reason) {
				t.Errorf("%v, %+v", err, report)
			}
			if got := f.Vault.View().Size(); got != size {
				t.Errorf("the log grew from %d to %d", size, got)
			}
		})
	}
}

func TestTheNextAuthorityAnswersWhileWritesContinue(t *testing.T) {
	synctest.Test(t, testTheNextAuthorityAnswersWhileWritesContinue)
}

func testTheNextAuthorityAnswersWhileWritesContinue(t *testing.T) {
	f := unstamped(t)
	f.set(settingsFor(f.authority.Root, "slow.test", "tsa.test"))
	before := f.write(1)
	f.hosts["slow.test"] = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		f.write(1) // it would never return if the stamp held the vault
		<-r.Context().Done()
	})
	s := f.stamper()
	s.stampPages, s.options.Timeout = 100, 300*time.Millisecond
	report, err := s.Stamp(ctx)
	f.Must(err)
	if len(report.Stamps) != 1 || report.Stamps[0].URL != "http://tsa.test" || report.Stamps[0].To != before+2 {
		t.Errorf("stamps: %+v", report.Stamps)
	}
	if want := []stamping.Failure{{URL: "http://slow.test", Error: "it did not answer within 300ms"}}; !slices.Equal(report.Failures, want) {
		t.Errorf("failures: %+v", report.Failures)
	}
	if _, err := NewReader(f.Vault.View()).Covering(f.values[1].seq); !errors.Is(err, stamping.ErrNotStamped) {
		t.Errorf("a record from after the request: %v", err)
	}
}

func TestAHostWithoutAClockAcceptsAnyTime(t *testing.T) {
	f := unstamped(t)
	settings := settingsFor(f.authority.Root, "tsa.test")
	settings.MaxSkewSeconds = stamping.AnySkew
	f.set(settings)
	f.write(1)
	f.Clock.SetWrong(-20 * 365 * day)
	f.stamp()
	if got := f.verified(f.values[0]).Time; !got.Equal(f.Clock.Real()) {
		t.Errorf("the value is stamped %v", got)
	}
}

func TestAnIdleVaultIsNotStampedAgain(t *testing.T) {
	f := newFixture(t)
	for round, writes := range []bool{true, false, true, false} {
		if writes {
			f.write(1)
		}
		report, err := f.stamper().StampWaiting(ctx)
		if err != nil || (len(report.Stamps) > 0) != writes {
			t.Errorf("round %d: %+v, %v", round, report, err)
		}
		_, err = f.Vault.Snapshot(ctx)
		f.Must(err)
	}
}

func TestConcurrentStampsLeaveNoGapAndNoOverlap(t *testing.T) {
	f := newFixture(t)
	var wg sync.WaitGroup
	for range 4 {
		f.write(3)
		s := f.stamper()
		wg.Go(func() {
			if _, err := s.Stamp(ctx); err != nil && !errors.Is(err, base.ErrConflict) {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	f.stamp()
	next := uint64(0)
	for s, err := range NewReader(f.Vault.View()).stampsFrom(0) {
		if err != nil || s.From != next {
			t.Fatalf("after record %d: %+v, %v", next, s, err)
		}
		next = s.To
	}
	for _, w := range f.values {
		f.verified(w)
	}
}

func TestWarnings(t *testing.T) {
	f := newFixture(t)
	warns := func(want ...string) {
		t.Helper()
		if got := notice.Texts(f.status().Warnings); !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("warnings %q, want %q", got, want)
		}
	}
	f.write(1)
	warns()
	f.Clock.Pass(time.Hour)
	warns("records since 2030-01-15T12:00:00Z have no time stamp")
	f.stamp()
	f.Clock.Pass(270 * day)
	warns()
	f.Clock.Pass(10 * day)
	warns("expires at 2031-01-15T12:00:00Z")
	if got := f.renew("").Warnings; len(got) != 1 || !strings.Contains(got[0].Text, "lasts longer") {
		t.Errorf("a renewal under the same certificate warns of %q", got)
	}
	f.authority.Reissue(nil)
	f.stamp()
	warns("expires at 2031-01-15T12:00:00Z") // a newer certificate does not protect the earlier stamps
	if got := f.renew("").Warnings; len(got) != 0 {
		t.Errorf("a renewal in time warns of %q", got)
	}
	warns()
	f.Clock.Pass(400 * day)
	warns("expired at 2031-10-22T13:00:00Z")
	f.authority.Reissue(nil)
	if got := f.renew("").Warnings; len(got) != 1 || !strings.Contains(got[0].Text, "before this renewal") {
		t.Errorf("a late renewal warns of %q", got)
	}
	warns("expired at 2031-10-22T13:00:00Z, before its stamps were renewed")
	r, roots := NewReader(f.Vault.View()), []*x509.Certificate{f.authority.Root}
	if _, err := f.verify(r, f.verifier(), f.values[0]); !errors.Is(err, evidence.ErrEvidence) {
		t.Errorf("evidence that was renewed too late: %v", err)
	}
	if got, err := f.verify(r, evidence.NewVerifier(roots, time.Time{}), f.values[0]); err != nil || !got.Lapsed.Equal(f.status().Lapsed) {
		t.Errorf("the same without a time: %+v, %v", got, err)
	}
}

func TestARenewalNeverEndsEvidenceEarlyWithoutNotice(t *testing.T) {
	f := newFixture(t)
	f.write(1)
	f.stamp()
	backup := tsatest.New(f.Clock.Real)
	f.hosts["backup.test"] = backup
	f.set(stamping.Settings{Authorities: append(settingsFor(f.authority.Root, "tsa.test").Authorities, settingsFor(backup.Root, "backup.test").Authorities...)})
	f.authority.Reissue(func(c *x509.Certificate) { c.NotAfter = f.Clock.Real().Add(day) })
	backup.Reissue(func(c *x509.Certificate) { c.NotAfter = f.Clock.Real().Add(200 * day) })
	report := f.renew("")
	if last := report.Stamps[len(report.Stamps)-1]; last.URL != "http://backup.test" || !strings.Contains(report.Failures[0].Error, "would shorten") {
		t.Errorf("%+v", report)
	}
	if len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0].Text, "due by 2030-08-03") {
		t.Errorf("warnings %q", report.Warnings)
	}
}

func TestTheAccuracyOfAStampIsReported(t *testing.T) {
	f := newFixture(t)
	f.authority.Lie(func(i *tspclient.TSTInfo) { i.Accuracy = tspclient.Accuracy{Seconds: 1, Milliseconds: 500} })
	f.write(1)
	f.stamp()
	if got := f.verified(f.values[0]).Source(); got != "CN=Test authority (accurate to 1.5s)" {
		t.Error(got)
	}
}

func TestSettings(t *testing.T) {
	f := unstamped(t)
	if _, err := f.stamper().Stamp(ctx); !errors.Is(err, stamping.ErrNoAuthority) {
		t.Errorf("a stamp without an authority: %v", err)
	}
	if _, err := f.stamper().Set(ctx, stamping.Settings{}, retentiontest.By); !errors.Is(err, stamping.ErrNoAuthority) {
		t.Errorf("ending what never began: %v", err)
	}
	for reason, spoil := range map[string]func(*stamping.Settings){
		"password":          func(s *stamping.Settings) { s.Authorities[0].URL = "https://user:secret@tsa.test" },
		"not an http":       func(s *stamping.Settings) { s.Authorities[0].URL = "tsa.test" },
		"needs a root":      func(s *stamping.Settings) { s.Authorities[0].Roots = nil },
		"root certificate":  func(s *stamping.Settings) { s.Authorities[0].Roots[0] = []byte("text") },
		"object identifier": func(s *stamping.Settings) { s.Authorities[0].Policy = "1..2" },
		"twice":             func(s *stamping.Settings) { s.Authorities = append(s.Authorities, s.Authorities[0]) },
		"interval":          func(s *stamping.Settings) { s.EverySeconds = -1 },
	} {
		settings := settingsFor(f.authority.Root, "tsa.test")
		spoil(&settings)
		if _, err := f.stamper().Set(ctx, settings, retentiontest.By); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), reason) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", reason, err)
		}
	}
	if policy, _ := f.Vault.Policy(); slices.Contains(policy.Features, stampkeys.Feature) {
		t.Error("refused settings have enabled the feature")
	}

	other := tsatest.New(f.Clock.Real)
	f.set(settingsFor(f.authority.Root, "tsa.test"))
	f.set(stamping.Settings{})
	f.set(settingsFor(other.Root, "other.test"))
	roots, err := NewReader(f.Vault.View()).Roots()
	if err != nil || !slices.EqualFunc(roots, []*x509.Certificate{other.Root, f.authority.Root}, (*x509.Certificate).Equal) {
		t.Errorf("%d roots, %v", len(roots), err)
	}
	if policy, number := f.Vault.Policy(); !slices.Contains(policy.Features, stampkeys.Feature) || number != 1 {
		t.Errorf("policy %d has the features %q", number, policy.Features)
	}
}

func TestAVaultThatRefusesOtherActorsIsStamped(t *testing.T) {
	f := newFixture(t)
	f.write(1)
	policy, number := f.Vault.Policy()
	policy.Refuse = true
	_, err := f.Vault.SetPolicy(ctx, policy, number)
	f.Must(err)
	f.renew(stamping.SHA512)
	if got := f.verified(f.values[0]); got.Stamps != 2 {
		t.Errorf("%+v", got)
	}
	if _, err := f.stamper().Set(ctx, stamping.Settings{}, retention.Change{}); !errors.Is(err, base.ErrDenied) {
		t.Errorf("settings without an actor: %v", err)
	}
}

// TestEveryKindOfValue has conditions and keys that look like values to a search of the line.
func TestEveryKindOfValue(t *testing.T) {
	f := newFixture(t)
	f.write(1)
	absent := record.IDOf([]byte("never written"))
	tx := &vault.Tx{Actor: `","value":"` + absent.String() + `","size":1`}
	tx.Require([]byte("key/0"), record.Cond{Kind: record.HasValue, Value: record.IDOf(f.values[0].bytes)})
	values := [][]byte{{}, []byte("same"), []byte("same"), bytes.Repeat([]byte("long"), 100_000)}
	for i, value := range values {
		c, err := f.Vault.StageBytes(ctx, value, "")
		f.Must(err)
		tx.Put([]byte{0xff, byte(i)}, c, vault.PutOptions{Type: tx.Actor})
	}
	values = append(values, []byte("appended"))
	tx.Append(vault.Bytes(values[4]), "")
	receipt, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	f.renew(stamping.SHA512)
	for _, value := range values {
		if got := f.verified(written{receipt.Seq, value}); got.Hash != "SHA-512" {
			t.Errorf("%.10q: %+v", value, got)
		}
	}
	for _, id := range []record.ID{absent, record.IDOf(f.values[0].bytes)} {
		if _, err := f.stamper().Evidence(ctx, receipt.Seq, id); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("evidence for %v, which the record does not write: %v", id, err)
		}
	}
}

func TestARenewalResumes(t *testing.T) {
	for _, hash := range []string{"", stamping.SHA512} {
		f := newFixture(t)
		for range 12 {
			f.write(2)
			f.stamp()
		}
		interrupted, stop := context.WithCancel(ctx)
		var reached uint64
		_, err := f.stamper().Renew(interrupted, stamping.RenewRequest{Hash: hash}, func(p stamping.Progress) {
			if reached = p.Done; p.Done > p.Total/2 {
				stop()
			}
		})
		if stop(); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		f.Reopen()
		f.write(1)
		var steps []stamping.Progress
		report, err := f.stamper().Renew(ctx, stamping.RenewRequest{Hash: hash}, func(p stamping.Progress) { steps = append(steps, p) })
		f.Must(err)
		if last := steps[len(steps)-1]; report.Resumed != reached || steps[0].Done != reached || last.Done != last.Total {
			t.Errorf("%q was interrupted at %d, and resumed with %d and %+v", hash, reached, report.Resumed, steps)
		}
		for _, w := range f.values {
			if got := f.verified(w); got.Stamps != 2 {
				t.Errorf("%q: %+v", hash, got)
			}
		}
	}
}

func TestARenewalOfLargeValuesKeepsItsProgress(t *testing.T) {
	const size = 300_000
	f := newFixture(t)
	for i := range byte(4) {
		f.Put(string('a'+i), bytes.Repeat([]byte{i}, size), "", "")
	}
	s := f.stamper()
	s.pageObjects, s.stampPages, s.pageBytes = 1000, 1000, size
	interrupted, stop := context.WithCancel(ctx)
	defer stop()
	request := stamping.RenewRequest{Hash: stamping.SHA512}
	if _, err := s.Renew(interrupted, request, func(p stamping.Progress) {
		if p.Bytes > 3*size {
			stop()
		}
	}); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	var read uint64
	if _, err := s.Renew(ctx, request, func(p stamping.Progress) { read = p.Bytes }); err != nil || read/size != 1 {
		t.Errorf("after three of four values, the next run read %d bytes: %v", read, err)
	}
}
