package timestamps

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// revoking is a fixture whose authority names a CRL.
type revoking struct {
	*fixture
	published []byte
	downloads int
}

func newRevoking(t *testing.T) *revoking {
	f := &revoking{fixture: newFixture(t)}
	f.reissue()
	f.publish(false)
	f.hosts["crl.test"] = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		f.downloads++
		_, _ = w.Write(f.published)
	})
	return f
}

func (f *revoking) reissue() {
	f.authority.Reissue(func(c *x509.Certificate) {
		c.CRLDistributionPoints = []string{"ldap://directory.test/crl", "http://down.test/ca.crl", "http://crl.test/ca.crl"}
	})
}

func (f *revoking) publish(revoked bool) { f.published = f.authority.CRL(7*day, revoked) }

func (f *fixture) storedCRLs() (versions uint64) {
	for e, err := range f.Vault.View().In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(stampkeys.CRLPrefix)}) {
		f.Must(err)
		versions += e.N
	}
	return versions
}

func TestCRLsAreKeptOnceAndGoIntoTheEvidence(t *testing.T) {
	f := newRevoking(t)
	first := f.published
	for range 3 {
		f.write(1)
		report, err := StampUnlocked(ctx, func(fn func(*vault.Vault) error) error { return fn(f.Vault) }, f.stamper().options)
		if err != nil || len(report.Warnings) > 0 {
			t.Errorf("%+v, %v", report, err)
		}
		f.Clock.Pass(3 * day)
		f.Reopen()
	}
	if f.downloads != 1 || f.storedCRLs() != 1 {
		t.Errorf("within a week, %d downloads and %d stored CRLs", f.downloads, f.storedCRLs())
	}
	f.publish(false)
	second := f.published
	f.published = pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: second})
	f.write(1)
	f.renew(stamping.SHA512)
	if f.downloads != 2 || f.storedCRLs() != 2 {
		t.Errorf("after a week, %d downloads and %d stored CRLs", f.downloads, f.storedCRLs())
	}
	for i, want := range map[int]int{0: 1, 3: 0} {
		der, err := f.stamper().Evidence(ctx, f.values[i].seq, record.IDOf(f.values[i].bytes))
		if err != nil || bytes.Count(der, first) != want || bytes.Count(der, second) != 1 {
			t.Errorf("the evidence of value %d has the CRLs %d and %d times: %v", i, bytes.Count(der, first), bytes.Count(der, second), err)
		}
	}
	f.checksStamps()
	f.forge(map[string][]byte{stampkeys.CRLPrefix + hexSum(first): second})
	if got := f.check(CheckOptions{}).Findings; len(got) != 3 || !strings.Contains(got[0], "is not the CRL with that hash") {
		t.Errorf("with a replaced CRL the findings are %q", got)
	}
}

func TestARevokedAuthorityIsRefused(t *testing.T) {
	f := newRevoking(t)
	f.stamp()
	f.publish(true)
	f.Clock.Pass(8 * day) // even a CRL that is out of date counts against it
	size := f.Vault.View().Size()
	if _, err := f.stamper().Stamp(ctx); !errors.Is(err, stamping.ErrUnavailable) || !strings.Contains(err.Error(), "was revoked at 2030-01-15") || f.Vault.View().Size() != size {
		t.Errorf("a stamp gives %v", err)
	}
	without := New(nil, f.stamper().options)
	if failures, err := without.Try(ctx, settingsFor(f.authority.Root, "tsa.test")); err != nil || len(failures) != 1 {
		t.Errorf("a trial gives %v, %v", failures, err)
	}
	f.reissue()
	f.publish(false)
	f.stamp()
	f.checksStamps()
}

func TestAnUnusableCRLIsAWarning(t *testing.T) {
	for want, spoil := range map[string]func(*revoking){
		"connection refused":      func(f *revoking) { delete(f.hosts, "crl.test") },
		"HTTP status 404":         func(f *revoking) { f.hosts["crl.test"] = http.NotFoundHandler() },
		"it is not a CRL":         func(f *revoking) { f.published = []byte("<html>") },
		"other data after":        func(f *revoking) { f.published = append(f.published, 0) },
		"more than 2097152 bytes": func(f *revoking) { f.published = make([]byte, tsa.MaxCRL+1) },
		"it is not signed by":     func(f *revoking) { f.published = tsatest.New(f.Clock.Real).CRL(day, true) },
		"out of date since":       func(f *revoking) { f.Clock.Pass(8 * day) },
	} {
		t.Run(want, func(t *testing.T) {
			f := newRevoking(t)
			spoil(f)
			if report := f.renew(""); len(report.Stamps) != 2 || len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0].Text, want) || f.storedCRLs() != 0 {
				t.Errorf("%+v", report)
			}
			f.checksStamps()
		})
	}
}

func TestTheCRLOfAnUntrustedTokenIsNotFetched(t *testing.T) {
	f := newRevoking(t)
	f.set(settingsFor(tsatest.New(time.Now).Root, "tsa.test"))
	if _, err := f.stamper().Stamp(ctx); !errors.Is(err, stamping.ErrUnavailable) || f.downloads != 0 {
		t.Errorf("%v, after %d downloads", err, f.downloads)
	}
}

func TestScheduleReportsAMissingCRL(t *testing.T) {
	f := newRevoking(t)
	schedule := NewSchedule(ScheduleOptions{Options: f.stamper().options, Leads: func(*vault.Vault) bool { return false }})
	defer schedule.Close()
	m := schedule.Manager(f.Vault)
	for _, warnings := range []int{1, 0} {
		if f.published = nil; warnings == 0 {
			f.publish(false)
		}
		_, err := m.Stamp(ctx)
		f.Must(err)
		if status, err := m.Status(ctx); err != nil || len(status.Warnings) != warnings {
			t.Errorf("%+v, %v; want %d warnings", status, err, warnings)
		}
	}
}

func TestVectorOfASealWithCRLs(t *testing.T) {
	want, err := os.ReadFile(filepath.Join(vectors, "seal-with-crls.json"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := parseSeal(renewalKey(1), 9, want)
	if err != nil || len(s.CRLs) != 1 || s.CRLs[0].Certificate != 1 || s.CRLs[0].key() != "timestamp/crl/"+hexSum(nil) {
		t.Fatalf("%+v, %v", s, err)
	}
	s.Seq = 0
	if got, err := json.Marshal(s); err != nil || !bytes.Equal(got, want) {
		t.Errorf("it is written as %s, %v", got, err)
	}
}
