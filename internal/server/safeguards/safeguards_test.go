package safeguards

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/cosign"
	"graven/internal/testkit/retentiontest"
)

// lackOf returns the text and the commands for one kind, or "" if that is not lacking.
func lackOf(v *vault.Vault, s Situation, kind string) string {
	for _, lack := range Assess(v, s).Lacks {
		if lack.Kind == kind {
			return fmt.Sprint(lack.Text, lack.Commands)
		}
	}
	return ""
}

func expect(t *testing.T, name, got, part string) {
	t.Helper()
	if (got == "") != (part == "") || !strings.Contains(got, part) {
		t.Errorf("%s: the advice is %q, expected %q", name, got, part)
	}
}

func TestBackups(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	lack := func(cluster bool) string {
		return lackOf(f.Vault, Situation{Now: f.Clock.Now(), Cluster: cluster}, "backup")
	}
	expect(t, "new", lack(false), "no record of one[graven backup DIR]")
	expect(t, "a node", lack(true), "a node knows only")

	f.Must(recovery.Progress{Note: recovery.Note{Archive: "s3://records"}}.Store(f.Vault))
	expect(t, "an archive that has finished nothing", lack(false), "no record of one")
	expect(t, "a node whose leader may have archived", lack(true), "")

	f.Must(recovery.NoteBackup(f.Vault, recovery.Archived, f.Vault.View().Size()))
	f.Clock.Pass(2 * staleAfter)
	expect(t, "an idle vault", lack(false), "")
	f.Put("a", []byte("value"), "", "")
	f.Clock.Pass(staleAfter - time.Minute)
	expect(t, "a weekly backup", lack(false), "")
	f.Clock.Pass(2 * time.Minute)
	expect(t, "backups have stopped", lack(false), "a recent backup")

	f.Must(recovery.Progress{Note: recovery.Note{Archive: "s3://records", KeyBackup: "/keys", Size: f.Vault.View().Size()}}.Store(f.Vault))
	expect(t, "a recovery point from the leader", lack(true), "")
}

func TestAttestation(t *testing.T) {
	v := retentiontest.New(t, base.Options{}).Vault
	named := []cosign.Witness{{Name: "w1"}}
	silent, signed := cosign.Status{Witnesses: named}, cosign.Status{Witnesses: named, Checkpoints: []cosign.Reached{{Size: 2, By: []string{"w1"}}}}
	failing := cosign.Status{Collecting: true, Witnesses: []cosign.Witness{{Name: "w1", Error: "https://10.0.0.1 is down"}}}
	anchored, on := &anchoring.Anchor{Size: 2}, &anchoring.Settings{}
	for name, c := range map[string]struct {
		change func(*Situation)
		advice string
	}{
		"nothing":            {func(*Situation) {}, "timestamp set"},
		"read-only":          {func(s *Situation) { s.Writable = false }, "once it is writable[]"},
		"unreadable stamps":  {func(s *Situation) { s.Stamps = nil }, ""},
		"no stamp yet":       {func(s *Situation) { s.Stamps.Settings.Authorities = make([]stamping.Authority, 1) }, "[graven timestamp now]"},
		"no anchor yet":      {func(s *Situation) { s.Anchors.Settings = on }, "[graven anchor now]"},
		"anchored":           {func(s *Situation) { s.Anchors.Settings, s.Anchors.Newest = on, anchored }, ""},
		"anchoring is off":   {func(s *Situation) { s.Anchors.Newest = anchored }, "timestamp set"},
		"cosigned":           {func(s *Situation) { s.Witnesses = signed }, ""},
		"never served":       {func(s *Situation) { s.Witnesses = silent }, "[graven serve]"},
		"beside a server":    {func(s *Situation) { s.Witnesses, s.Served = silent, true }, ""},
		"without the leader": {func(s *Situation) { s.Witnesses, s.Served, s.Remote, s.Cluster = silent, true, true, true }, ""},
		"a failing witness":  {func(s *Situation) { s.Witnesses, s.Served, s.Remote = failing, true, true }, "[graven witnesses --server URL]"},
	} {
		s := Situation{Writable: true, Stamps: &stamping.Status{}, Anchors: &anchoring.Status{}}
		c.change(&s)
		expect(t, name, lackOf(v, s, "attestation"), c.advice)
		if report := Assess(v, s).String(); strings.Contains(report, "10.0.0.1") {
			t.Errorf("%s: the report has an address: %s", name, report)
		}
	}
}
