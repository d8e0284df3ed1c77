package safeguards

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/cosign"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

// statesOf covers the safeguards that justStarted has.
func statesOf(report *ledgerpb.Safeguards) string {
	var states []string
	for _, c := range report.Checks[:6] {
		states = append(states, c.State)
	}
	return strings.Join(states, " ")
}

// justStarted is a server with every safeguard but the scrub, none of which has a result.
func justStarted(now time.Time) Situation {
	task := Task{Name: "shred", Every: time.Minute}
	task.Since = now
	return Situation{
		Now: now, Started: now, Remote: true, Served: true, Tasks: []Task{task},
		Backups:   recovery.Progress{Note: recovery.Note{Archive: "s3://records", KeyBackup: "/keys", EverySeconds: 60}, Since: now},
		Witnesses: cosign.Status{Collecting: true, Witnesses: []cosign.Witness{{Name: "w"}}},
		Stamps:    &stamping.Status{Waiting: now, Settings: stamping.Settings{Authorities: make([]stamping.Authority, 2)}},
	}
}

func TestSafeguardsThatNeverSucceed(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	s := justStarted(f.Clock.Now())
	expect(t, "at the start", statesOf(Assess(f.Vault, s)), "pending pending pending pending off pending")
	s.Now = s.Now.Add(72 * time.Hour)
	expect(t, "days later", statesOf(Assess(f.Vault, s)), "stale stale stale stale off stale")
	s.Cluster, s.Backups.Since = true, s.Now
	expect(t, "a new leader", statesOf(Assess(f.Vault, s)), "pending pending stale stale off stale")

	s.Backups.Ledger.Failure = "\xff"
	s.Stamps.Waiting, s.Stamps.Newest, s.Stamps.Authorities = time.Time{}, &stamping.Stamp{}, []stamping.AuthorityStatus{{Error: "down"}, {}}
	expect(t, "a fallback has stamped", statesOf(Assess(f.Vault, s)), "failing pending stale ok off stale")
	_, err := proto.Marshal(Assess(f.Vault, s))
	f.Must(err)
}

func TestAnArchiveThatWasTurnedOff(t *testing.T) {
	for _, served := range []bool{false, true} {
		f := retentiontest.New(t, base.Options{})
		after := func(d time.Duration) string {
			f.Clock.Pass(d)
			return Assess(f.Vault, Situation{Now: f.Clock.Now(), Remote: served, Served: served}).Checks[0].State
		}
		expect(t, "new", after(0), off)
		f.Must(justStarted(f.Clock.Now()).Backups.Store(f.Vault))
		f.Must(recovery.NoteBackup(f.Vault, recovery.Archived, f.Vault.View().Size()))
		expect(t, "idle", after(2*staleAfter), working)
		f.Put("a", nil, "", "")
		expect(t, "a record waits", after(time.Hour), stale)
		f.Must(recovery.NoteBackup(f.Vault, recovery.Copied, f.Vault.View().Size()))
		f.Put("b", nil, "", "")
		expect(t, "a timer has taken over", after(24*time.Hour), working)
		expect(t, "the timer has stopped", after(staleAfter), stale)
	}
}

func TestAKeyBackupOnTheStoresDisk(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	s := justStarted(f.Clock.Now())
	for _, same := range []bool{false, true} {
		s.Backups.SameDisk, s.Backups.Keys.Time = same, s.Now
		f.Must(s.Backups.Store(f.Vault))
		for _, s.Remote = range []bool{false, true} {
			if line := Assess(f.Vault, s).Checks[1]; strings.Contains(line.Detail, onStoresDisk) != same {
				t.Errorf("same disk %v, through a server %v: %v", same, s.Remote, line)
			}
		}
	}
}

func TestAFollowerAsksTheLeader(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	s := justStarted(f.Clock.Now())
	s.Cluster, s.Now = true, s.Now.Add(72*time.Hour)
	leaders := Assess(f.Vault, s)
	leaders.Checks[4].State = failing // each node has its own scrub
	s.Follows, s.Backups.Follows, s.Witnesses.Collecting = true, true, false
	report := Assess(f.Vault, s)
	peers := map[string]Peer{"follower": func(context.Context) *ledgerpb.Safeguards { return nil }}
	AskLeader(t.Context(), peers, report)
	expect(t, "without the leader", statesOf(report), "unknown unknown unknown unknown off unknown")

	peers["leader"] = func(context.Context) *ledgerpb.Safeguards { return leaders }
	peers["hung"] = func(ctx context.Context) *ledgerpb.Safeguards {
		<-ctx.Done()
		return nil
	}
	AskLeader(t.Context(), peers, report)
	expect(t, "with the leader", statesOf(report), "stale stale stale stale off stale")
	expect(t, "the source", report.Checks[0].Node, "leader")
}

func TestAnchorsWritesAndCertificates(t *testing.T) {
	f := retentiontest.New(t, base.Options{})
	now := f.Clock.Now()
	set, ends := &anchoring.Settings{EverySeconds: 60}, func(d time.Duration) []Certificate { return []Certificate{{Expires: now.Add(d)}} }
	for i, c := range []struct {
		kind, want string
		s          Situation
	}{
		{anchor, failing, Situation{}},
		{anchor, off, Situation{Anchors: &anchoring.Status{}}},
		{anchor, pending, Situation{Anchors: &anchoring.Status{Settings: set, Waiting: now}}},
		{anchor, failing, Situation{Anchors: &anchoring.Status{Settings: set, Waiting: now, Error: "down"}}},
		{anchor, working, Situation{Anchors: &anchoring.Status{Settings: set, Newest: &anchoring.Anchor{}, Error: "down"}}},
		{anchor, stale, Situation{Anchors: &anchoring.Status{Settings: set, Waiting: now.Add(-time.Hour)}}},
		{anchor, unknown, Situation{Anchors: &anchoring.Status{Settings: set}, Follows: true}},
		{writes, working, Situation{Writable: true}},
		{writes, failing, Situation{}},
		{writes, unknown, Situation{Writable: true, Served: true}},
		{writes, failing, Situation{Writable: true, Served: true, Faults: []string{"the disk is full"}}},
		{certificates, off, Situation{}},
		{certificates, unknown, Situation{Served: true}},
		{certificates, working, Situation{Certificates: ends(31 * day)}},
		{certificates, stale, Situation{Certificates: ends(30 * day)}},
		{certificates, stale, Situation{Certificates: ends(-day)}},
		{certificates, working, Situation{Certificates: []Certificate{{Expires: now.Add(2 * day), Notice: day}}}},
		{certificates, working, Situation{Certificates: []Certificate{{Expires: now.Add(31 * day), Notice: 90 * day}}}},
	} {
		c.s.Now = now
		expect(t, fmt.Sprint(i, " ", c.kind), checkIn(Assess(f.Vault, c.s), c.kind).State, c.want)
	}
}
