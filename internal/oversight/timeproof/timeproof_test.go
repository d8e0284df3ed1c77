package timeproof

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/proof/timed"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/timestamps"
	"graven/internal/testkit/anchortest"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

var both = Options{Stamped: true, Anchored: true}

type fixture struct {
	*retentiontest.Fixture
	authority *tsatest.Authority
	log       *anchortest.Log
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Fixture: retentiontest.New(t, base.Options{}), log: anchortest.New(t)}
	f.authority = tsatest.New(f.Clock.Real)
	listening := httptest.NewServer(f.authority)
	t.Cleanup(listening.Close)
	settings := stamping.Settings{Authorities: []stamping.Authority{{URL: listening.URL, Roots: [][]byte{f.authority.Root.Raw}}}}
	_, err := f.stamper().Set(t.Context(), settings, retentiontest.By)
	f.Must(err)
	_, err = anchors.New(f.Vault, anchors.Options{}).Set(t.Context(), &anchoring.Settings{Log: f.log.Log}, retentiontest.By)
	f.Must(err)
	return f
}

func (f *fixture) stamper() *timestamps.Stamper {
	return timestamps.New(f.Vault, timestamps.Options{Now: f.Clock.Now})
}

// dating is a stamp and the anchor that followed it.
type dating struct {
	time              time.Time
	stamped, anchored uint64
}

func (f *fixture) date() dating {
	f.Clock.Pass(time.Hour)
	report, err := f.stamper().Stamp(f.T.Context())
	f.Must(err)
	made, err := anchors.New(f.Vault, anchors.Options{}).Anchor(f.T.Context(), false)
	f.Must(err)
	return dating{report.Stamps[0].Time, report.Stamps[0].To, made.Size}
}

func (f *fixture) put(key string) uint64 { return f.Put(key, []byte(rand.Text()), "", "") }

func (f *fixture) commit(tx *vault.Tx) uint64 {
	receipt, err := f.Vault.Commit(f.T.Context(), tx)
	f.Must(err)
	return receipt.Seq
}

func (f *fixture) delete(key string) uint64 {
	tx := &vault.Tx{}
	tx.Delete([]byte(key), vault.DeleteOptions{})
	return f.commit(tx)
}

func (f *fixture) make(subject string, o Options) ([]byte, error) {
	return Make(f.T.Context(), f.Vault.View(), f.Vault.VKeys()[0], subject, o)
}

func (f *fixture) parts(subject string) *timed.File {
	file, err := f.make(subject, both)
	f.Must(err)
	parts, err := timed.Parse(file)
	f.Must(err)
	return parts
}

// check verifies the claim, the stamp and the anchor.
func (f *fixture) check(file []byte) (*timed.Stamped, *timed.Anchored, error) {
	v, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)
	key, err := f.log.VKey()
	f.Must(err)
	r, err := timed.Verify(v, file)
	if err != nil {
		return nil, nil, err
	}
	s, err := r.CheckStamp([]*x509.Certificate{f.authority.Root}, f.Clock.Real())
	a, unanchored := r.CheckAnchor(anchor.Trust{Logs: []proof.VKey{key}})
	return s, a, errors.Join(err, unanchored)
}

func TestEachClaimGetsItsTime(t *testing.T) {
	if *vaulttest.Update {
		writeVectors(t)
	}
	f, long := newFixture(t), strings.Repeat("k", record.MaxKey)
	old, changed := f.put("old"), f.put("changed")
	f.put("gone")
	wide := &vault.Tx{}
	for i := range 60 {
		wide.Put(fmt.Appendf(nil, "wide/%02d", i), vault.Bytes([]byte{byte(i)}), vault.PutOptions{})
	}
	f.commit(wide)
	first := f.date()
	again, deleted := f.put("changed"), f.delete("gone")
	f.put("never-mind")
	_, err := f.Vault.Rotate(t.Context()) // the first anchor is signed by the old key
	f.Must(err)
	second := f.date()
	f.put("undated")

	for subject, want := range map[string]struct {
		dating
		what string
	}{
		"old":                        {first, fmt.Sprintf("version 1 of the key, in record %d,", old)},
		"wide/41":                    {first, "version 1 of the key"},
		"changed":                    {second, fmt.Sprintf("version 2 of the key, in record %d,", again)},
		"gone":                       {second, fmt.Sprintf("the state after record %d, in which the key has no value,", second.stamped-1)},
		"never":                      {second, "has no value"},
		long:                         {second, "has no value"},
		`history:{"key":"never"}`:    {second, "has no value"},
		`history:{"key":"changed"}`:  {second, "each of the 2 versions"},
		`history:{"key":"old"}`:      {first, "version 1 of the key"},
		`list:{"prefix":"wide/"}`:    {second, "which has the listed keys"},
		`list:{"limit":2}`:           {second, "which has the listed keys"},
		`count:{"prefix":"wide/"}`:   {second, "which has this count"},
		"handover:1":                 {second, "record "},
		fmt.Sprint("record:", old):   {first, fmt.Sprint("record ", old)},
		fmt.Sprint("size:", old):     {first, fmt.Sprint("the log up to record ", old-1)},
		fmt.Sprint("transition:", 0): {first, "the group that begins with record 0"},

		fmt.Sprintf(`op:{"seq":%d,"op":0}`, again):              {second, fmt.Sprint("record ", again)},
		fmt.Sprintf(`past:{"key":"changed","at":%d}`, again-1):  {first, fmt.Sprintf("version 1 of the key, in record %d,", changed)},
		fmt.Sprintf(`past:{"key":"gone","at":%d}`, deleted):     {second, "the deletion of the key"},
		fmt.Sprintf(`past:{"key":"undated","at":%d}`, old):      {first, "has no value"},
		fmt.Sprintf(`list:{"at":%d}`, first.stamped-1):          {first, fmt.Sprintf("the state after record %d,", first.stamped-1)},
		fmt.Sprintf(`count:{"prefix":"g","at":%d}`, deleted+1):  {second, "which has this count"},
		fmt.Sprintf(`history:{"key":"changed","at":%d}`, again): {second, "each of the 2 versions"},
	} {
		file, err := f.make(subject, both)
		if err != nil {
			t.Errorf("%.50s: %v", subject, err)
			continue
		}
		s, a, err := f.check(file)
		if err != nil || !s.Time.Equal(want.time) || s.Size != want.stamped || a.Size != want.anchored || !strings.Contains(s.What, want.what) {
			t.Errorf("%.50s: %+v and %+v (%v), expected %+v", subject, s, a, err, want)
		}
	}

	f.delete("old")
	f.delete("undated") // it is absent as in the dated state, but its deletion is later
	for _, subject := range []string{"old", "undated", `history:{"key":"old"}`, "list:{}", "count:{}", fmt.Sprint("record:", second.anchored)} {
		_, stamp := f.make(subject, Options{Stamped: true})
		if _, err := f.make(subject, Options{Anchored: true}); !errors.Is(stamp, stamping.ErrNotStamped) || !errors.Is(err, anchoring.ErrNotAnchored) {
			t.Errorf("%s: %v, and %v", subject, stamp, err)
		}
	}
}

func TestRenewalKeepsTheTime(t *testing.T) {
	f := newFixture(t)
	f.put("a")
	want := f.date().time
	before := f.parts("a").Encode()
	f.Clock.Pass(300 * 24 * time.Hour)
	f.authority.Reissue(nil)
	_, err := f.stamper().Renew(t.Context(), stamping.RenewRequest{Hash: stamping.SHA512}, nil)
	f.Must(err)
	f.Clock.Pass(300 * 24 * time.Hour)
	if s, _, err := f.check(f.parts("a").Encode()); err != nil || !s.Time.Equal(want) || s.Hash != "SHA-512" {
		t.Errorf("%+v (%v), expected %v", s, err, want)
	}
	if _, _, err := f.check(before); !errors.Is(err, proof.ErrProof) || !strings.Contains(err.Error(), "expired") {
		t.Errorf("an expired stamp: %v", err)
	}
}

// Each part is valid by itself, but does not belong to the claim.
func TestPartsCannotBeMixed(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	f.put("a")
	f.put("b")
	other.put("a")
	f.date()
	other.date()
	earlier := f.parts("a")
	f.put("new")
	f.delete("b")
	f.date()
	a, foreign := f.parts("a"), other.parts("a")
	for name, tc := range map[string]struct {
		subject string
		change  func(*timed.File)
	}{
		"an older stamp":             {"new", func(p *timed.File) { a := *a.Stamp; a.Support, p.Stamp = p.Stamp.Support, &a }},
		"an older anchor":            {"new", func(p *timed.File) { a := *a.Anchor; a.Support, p.Anchor = p.Anchor.Support, &a }},
		"an older token":             {"new", func(p *timed.File) { p.Stamp.Evidence = a.Stamp.Evidence }},
		"an older receipt":           {"new", func(p *timed.File) { p.Anchor.Evidence = a.Anchor.Evidence }},
		"no support":                 {"a", func(p *timed.File) { p.Stamp.Support = nil }},
		"another key's support":      {"new", func(p *timed.File) { p.Stamp = a.Stamp }},
		"another checkpoint":         {"a", func(p *timed.File) { p.Stamp.Support = earlier.Stamp.Support }},
		"another key's absence":      {"b", func(p *timed.File) { p.Stamp = f.parts("c").Stamp }},
		"another log's stamp":        {"a", func(p *timed.File) { p.Stamp = foreign.Stamp }},
		"no path":                    {"a", func(p *timed.File) { p.Anchor.Path = nil }},
		"a support that is not used": {"record:1", func(p *timed.File) { p.Stamp.Support = a.Stamp.Support }},
	} {
		parts := f.parts(tc.subject)
		tc.change(parts)
		if _, _, err := f.check(parts.Encode()); !errors.Is(err, proof.ErrProof) && !errors.Is(err, proof.ErrOrigin) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

const vectors = "../../../testdata/format/anchors"

// writeVectors writes what the tests of package timed read.
func writeVectors(t *testing.T) {
	f := newFixture(t)
	save := func(name string, file []byte) { f.Must(os.WriteFile(filepath.Join(vectors, name), file, 0o644)) }
	f.Put("a", []byte("one\n"), "", "")
	made := f.date()
	for name, subject := range map[string]string{"present": "a", "absent": "b", "record": "record:0"} {
		save(name+".proof", f.parts(subject).Encode())
	}
	for name, key := range map[string]string{"settings": stampkeys.Anchoring, "anchor": fmt.Sprintf("timestamp/anchor/%016x", made.anchored)} {
		text, err := retentiontest.Get(f.Vault.View().In(record.SpaceSystem), key)
		f.Must(err)
		save(name+".json", text)
	}
	save("log.vkey", []byte(f.Vault.VKeys()[0]+"\n"))
	save("anchor.vkey", []byte(f.log.Key+"\n"))
	save("root.pem", tsa.EncodeCertificates([]*x509.Certificate{f.authority.Root}))
}
