package timestamps

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
	"graven/internal/testkit/tally"
)

func (f *fixture) check(o CheckOptions) *CheckReport {
	f.T.Helper()
	report, err := Check(ctx, f.Vault.View(), o)
	f.Must(err)
	return report
}

func (f *fixture) checksStamps() {
	f.T.Helper()
	if report := f.check(CheckOptions{}); len(report.Findings) > 0 {
		f.T.Fatalf("the check of the stamps finds %q", report.Findings)
	}
}

// forge puts keys, or deletes those whose value is nil.
func (f *fixture) forge(values map[string][]byte) {
	f.T.Helper()
	w := f.stamper().write()
	defer w.discard()
	for key, value := range values {
		if value == nil {
			w.tx.Delete([]byte(key), vault.DeleteOptions{})
		} else {
			w.put(ctx, key, value, "", nil)
		}
	}
	_, err := w.commit(ctx)
	f.Must(err)
}

// forgeStamp writes the next initial stamp, after change has altered its seal or its table. With ask, change gets a token for
// the table as it is then.
func (f *fixture) forgeStamp(change func(made *seal, table *sections, ask func())) {
	f.T.Helper()
	s := f.stamper()
	from, head, err := s.reader().head()
	f.Must(err)
	settings, err := s.reader().Settings()
	f.Must(err)
	report := &stamping.Report{}
	table, err := s.paginate(ctx, s.reader().view, from)
	f.Must(err)
	made := initialSeal(from, table)
	ask := func() { f.Must(s.ask(ctx, &settings, made, table.root(crypto.SHA256), renewing{}, report)) }
	ask()
	change(made, table, ask)
	f.Must(s.storeInitial(ctx, made, table, head, report))
}

// forgeRenewal renews with a first page that change has altered. A renewal takes over the pages that it finds.
func (f *fixture) forgeRenewal(hash string, change func(page *sections)) {
	f.T.Helper()
	f.stamp()
	interrupted, stop := context.WithCancel(ctx)
	defer stop()
	_, err := f.stamper().Renew(interrupted, stamping.RenewRequest{Hash: hash}, func(p stamping.Progress) {
		if p.Done > 0 {
			stop()
		}
	})
	if !errors.Is(err, context.Canceled) {
		f.T.Fatal(err)
	}
	made := &seal{key: renewalKey(1), Stamp: stamping.Stamp{Kind: stamping.StampRenewal, Hash: stamping.SHA256}}
	if hash != "" {
		made.Kind, made.Hash = stamping.HashRenewal, hash
	}
	page, err := f.stamper().reader().readSections(made, made.pageKey(0), 0)
	f.Must(err)
	change(page)
	f.forge(map[string][]byte{made.pageKey(0): page.encode()})
	f.renew(hash)
}

func (f *fixture) firstStamp() *seal {
	t, err := f.stamper().reader().covering(0)
	f.Must(err)
	return t.seal
}

func TestCheckFindsForgedStamps(t *testing.T) {
	tally.FromCI(t)
	future := stampkeys.Stamp(2, time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC))
	sealed := func(change func(*seal)) func(*fixture) {
		return func(f *fixture) { f.forgeStamp(func(s *seal, _ *sections, _ func()) { change(s) }) }
	}
	for want, forge := range map[string]func(*fixture){
		"its token is for another hash or time": sealed(func(s *seal) { s.Time = s.Time.AddDate(10, 0, 0) }),
		"it says that it expires at 2041":       sealed(func(s *seal) { s.Expires = s.Expires.AddDate(10, 0, 0) }),
		`it names the authority "CN=Qualified"`: sealed(func(s *seal) { s.Authority = "CN=Qualified" }),
		"did not name its authority":            sealed(func(s *seal) { s.URL = "http://other.test" }),
		"invalid time-stamp token":              sealed(func(s *seal) { s.Token[len(s.Token)-1] ^= 1 }),
		"but the stamps before it cover":        sealed(func(s *seal) { s.From-- }),
		"does not cover the records": func(f *fixture) {
			f.forgeStamp(func(_ *seal, table *sections, ask func()) { table.leaves[0] ^= 1; ask() })
		},
		"unknown authority": func(f *fixture) { // a root that the settings had named earlier, and name again later
			trusted, other := f.authority, tsatest.New(f.Clock.Real)
			f.set(settingsFor(other.Root, "tsa.test"))
			f.write(1)
			s, report, settings := f.stamper(), &stamping.Report{}, settingsFor(trusted.Root, "tsa.test")
			from, head, err := s.reader().head()
			f.Must(errors.Join(err, s.stampOnce(ctx, s.reader(), &settings, from, head, report)))
			f.set(settings)
		},
		"its token has the policy 1.2.3.4, not 1.2.3.5": func(f *fixture) {
			s, lax, strict := f.stamper(), settingsFor(f.authority.Root, "tsa.test"), settingsFor(f.authority.Root, "tsa.test")
			strict.Authorities[0].Policy = "1.2.3.5"
			f.set(strict)
			from, head, err := s.reader().head()
			f.Must(errors.Join(err, s.stampOnce(ctx, s.reader(), &lax, from, head, &stamping.Report{})))
		},
		"it does not name the newest stamp": func(f *fixture) { f.forge(map[string][]byte{stampkeys.Head: []byte(future)}) },
		"does not name a stamp of that record": func(f *fixture) { // for a while, the present was in 2099
			head, _, err := f.stamper().reader().get(stampkeys.Head)
			f.Must(err)
			to, _, _ := stampkeys.ParseStamp(string(head))
			f.forge(map[string][]byte{stampkeys.Head: []byte(stampkeys.Stamp(to, f.Clock.Real().AddDate(69, 0, 0)))})
			f.stamp()
		},
		"has replaced or deleted it": func(f *fixture) {
			f.forge(map[string][]byte{future: []byte("{}")})
			f.forge(map[string][]byte{future: nil})
		},
		"its value does not match its key": func(f *fixture) {
			text, err := json.Marshal(f.firstStamp())
			f.Must(err)
			f.forge(map[string][]byte{future: text})
		},
		"its table is missing": func(f *fixture) { f.forge(map[string][]byte{f.firstStamp().tableKey(): nil}) },
		"although a stamp expires then": func(f *fixture) {
			f.forge(map[string][]byte{stampkeys.ExpiryPrefix + stampkeys.Seconds(f.firstStamp().Expires): nil})
		},
		"the newest stamp that expires then": func(f *fixture) {
			f.forge(map[string][]byte{stampkeys.ExpiryPrefix + stampkeys.Seconds(f.firstStamp().Expires): []byte(f.firstStamp().key)})
		},
		"a renewal before it is missing": func(f *fixture) {
			f.renew("")
			f.renew("")
			f.forge(map[string][]byte{renewalKey(1): nil})
		},
		"it is dated before a stamp that it renews": func(f *fixture) {
			report, settings := f.renew(""), settingsFor(f.authority.Root, "tsa.test")
			made := &seal{V: version, Stamp: report.Stamps[len(report.Stamps)-1], key: renewalKey(1)}
			table, err := f.stamper().reader().readSections(made, made.tableKey(), 0)
			f.Clock.Pass(-time.Minute)
			f.Must(errors.Join(err, f.stamper().ask(ctx, &settings, made, table.root(crypto.SHA256), renewing{}, report)))
			f.Clock.Pass(time.Minute)
			text, err := json.Marshal(made)
			f.Must(err)
			f.forge(map[string][]byte{made.key: text})
		},
		"does not cover the earlier stamps": func(f *fixture) { f.forgeRenewal("", func(p *sections) { p.leaves[32] ^= 1 }) },
		"does not cover the data of record 7": func(f *fixture) {
			f.forgeRenewal(stamping.SHA512, func(p *sections) { p.leaves[len(p.leaves)-1] ^= 1 })
		},
		"that was not disposed of": func(f *fixture) {
			f.forgeRenewal(stamping.SHA512, func(p *sections) { clear(p.leaves[len(p.leaves)-64:]) })
		},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			for range 6 {
				f.write(3)
				f.stamp()
			}
			f.write(1)
			f.checksStamps()
			forge(f)
			if got := f.check(CheckOptions{}).Findings; !slices.ContainsFunc(got, func(s string) bool { return strings.Contains(s, want) }) {
				t.Errorf("the findings are %q", got)
			}
		})
	}
}

func TestCheckReport(t *testing.T) {
	f := unstamped(t)
	if got := f.check(CheckOptions{}); got.Stamps != 0 || len(got.Findings) > 0 {
		t.Errorf("without stamps: %+v", got)
	}
	f.set(settingsFor(f.authority.Root, "tsa.test"))
	f.write(3)
	stamps := len(f.stamp().Stamps)
	f.Clock.Pass(400 * day)
	f.authority.Reissue(nil)
	stamps += len(f.renew(stamping.SHA512).Stamps)
	f.set(stamping.Settings{})
	var done uint64
	got := f.check(CheckOptions{Progress: func(n, _ uint64) { done = n }})
	if got.Stamps != stamps || len(got.Findings) > 0 || len(got.Notes) != 1 || !strings.HasSuffix(got.Notes[0], "refuse their evidence: 1") || done != f.status().Newest.To {
		t.Errorf("%+v after %d records; want %d stamps and a note", got, done, stamps)
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	if got, err := Check(cancelled, f.Vault.View(), CheckOptions{}); !errors.Is(err, context.Canceled) || len(got.Findings) > 0 {
		t.Errorf("a cancelled check gives %+v, %v", got, err)
	}
	for i := range uint64(MaxFindings + 5) {
		f.forge(map[string][]byte{stampkeys.Stamp(i, time.Time{}): []byte("{}")})
		f.forge(map[string][]byte{stampkeys.Stamp(i, time.Time{}): nil})
	}
	if got := f.check(CheckOptions{}); len(got.Findings) != MaxFindings {
		t.Errorf("%d findings", len(got.Findings))
	}
}

// An administrator may replace the authority while it is being asked. Its answer is then stored under the new settings.
func TestCheckAcceptsAStampThatCrossedNewSettings(t *testing.T) {
	f := newFixture(t)
	f.hosts["tsa.test"] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.set(settingsFor(tsatest.New(f.Clock.Real).Root, "other.test"))
		f.authority.ServeHTTP(w, r)
	})
	f.stamp()
	f.checksStamps()
}
