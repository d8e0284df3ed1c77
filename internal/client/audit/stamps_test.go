package audit_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/client/audit"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/retain"
	"graven/internal/local"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// stamped is a ledger with a time-stamp authority whose clock the test sets.
type stamped struct {
	keeping
	ahead    time.Duration
	settings stamping.Settings
}

func newStamped(t *testing.T) *stamped {
	l := &stamped{keeping: keeping{newLedger(t), map[string]retain.DataKey{}}}
	must(server.Grant{Credential: server.TokenCredential(auditorToken), Actor: "auditor", Roles: []string{"audit"}}.Put(t.Context(), l.vault, retention.Change{Actor: "alice"}))
	authority := tsatest.New(func() time.Time { return time.Now().Add(l.ahead) })
	site := httptest.NewServer(authority)
	t.Cleanup(site.Close)
	l.settings = stamping.Settings{Authorities: []stamping.Authority{{URL: site.URL, Roots: [][]byte{authority.Root.Raw}}}, MaxSkewSeconds: stamping.AnySkew}
	return l
}

func (l *stamped) stamper() *timestamps.Stamper { return timestamps.New(l.vault, timestamps.Options{}) }

func (l *stamped) nameAuthority() { must(l.stamper().Set(l.t.Context(), l.settings, officer)) }

func (l *stamped) stampAt(ahead time.Duration) {
	l.ahead = ahead
	must(l.stamper().Stamp(l.t.Context()))
}

func (l *stamped) putPerson(name string) {
	l.putIn("people", name, name)
	v := must(retentionadmin.New(l.vault).Show(l.t.Context(), []byte(name)))[0]
	l.keys[name] = retain.DataKey{ID: must(encryption.ParseKeyID(v.DataKey)), Class: v.Class, Pseudonym: v.Pseudonym}
}

// By the host's clock every value here is free after a second, so only the stamps can forbid a shred.
func TestStampsAsTheClock(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, authorityFirst := range []bool{true, false} {
		t.Run(fmt.Sprint("authority first: ", authorityFirst), func(t *testing.T) {
			t.Parallel()
			l := newStamped(t)
			s := newSite(t, l)
			o := auditorOf(t, s, l.ledger, audit.Replay)
			o.Values = audit.AllValues
			if authorityFirst {
				l.nameAuthority()
				l.stampAt(-3 * time.Hour)
				l.put(numbered("wide/", 60)...)
				must(l.stamper().Renew(t.Context(), stamping.RenewRequest{Hash: stamping.SHA512}, nil))
				if passes(t, o); len(kept(o, "facts")) > 0 {
					t.Error("a vault without retention has facts")
				}
			}
			l.setClass("people", "1s")
			if !authorityFirst {
				l.nameAuthority()
			}
			l.putPerson("ann")
			l.stampAt(-time.Hour)
			l.putPerson("bob")
			l.stampAt(time.Hour) // bob's period starts only then
			l.stampAt(time.Minute)
			l.putPerson("cy")
			time.Sleep(time.Second)
			must(retentionadmin.New(l.vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Change: officer}))
			passes(t, o)
			fresh := auditorOf(t, s, l.ledger, audit.Transitions)
			passes(t, fresh)
			do(l.mirror())

			for name, breach := range map[string]string{"bob": "by the newest time stamp", "cy": "which start with the next time stamp"} {
				forged := l.twin()
				seq := forged.forgeIn(l.shred(name))
				s.show(forged)
				rebuilt := copyOf(t, o)
				remove(rebuilt, "facts")
				for _, o := range []audit.Options{copyOf(t, o), copyOf(t, fresh), rebuilt} {
					if f := finds(t, o, audit.Unsound, fmt.Sprintf("record %d: the retention rules forbid it", seq)); !strings.Contains(f.What, breach) {
						t.Errorf("%s: %s", name, f.What)
					}
				}
				if err := forged.mirror(); err == nil || !strings.Contains(err.Error(), breach) {
					t.Errorf("%s: a mirror says %v", name, err)
				}
			}
		})
	}
}

func (l *ledger) mirror() error {
	mirrors := must(local.OpenForSync(l.t.Context(), l.t.TempDir(), base.Options{}))
	defer mirrors.Close()
	_, err := delta.Sync(l.t.Context(), delta.SourceOf(l.vault), delta.NewMirror(mirrors, "main", delta.Options{VKey: l.vkey}))
	return err
}

// The period of a value that is older than all retention rules starts with a stamp that is older too.
func TestDisposalByAStampFromBeforeTheRules(t *testing.T) {
	t.Parallel()
	l, ctx := newStamped(t), t.Context()
	policy, number := l.vault.Policy()
	policy.Classes = append([]string{"brief"}, policy.Classes...)
	must(l.vault.SetPolicy(ctx, policy, number))
	l.nameAuthority()
	l.putIn("brief", "", "a")
	expired := time.Now().Add(time.Second)
	l.stampAt(-time.Hour)
	brief := retention.Class{Name: "brief", Keep: retention.Period{Seconds: 1}, Mode: retention.Compliance, Closed: true}
	must(retentionadmin.New(l.vault).SetClass(ctx, brief, officer))
	l.stampAt(time.Hour)
	time.Sleep(time.Until(expired))
	if r := must(disposal.RetentionOf(l.vault).Dispose(ctx, retention.DisposeRequest{Change: officer})); len(r.Disposed) != 1 {
		t.Fatalf("%+v", r)
	}
	passes(t, auditorOf(t, newSite(t, l), l.ledger, audit.Replay))
}

// Stamps have no actor, which a policy that refuses other actors allows only with the feature.
func TestStampsOfAVaultThatRefusesOthers(t *testing.T) {
	l := newStamped(t)
	l.nameAuthority()
	policy, number := l.vault.Policy()
	policy.Refuse = true
	must(l.vault.SetPolicy(t.Context(), policy, number))
	must(l.stamper().Renew(t.Context(), stamping.RenewRequest{}, nil))
	o := auditorOf(t, newSite(t, l), l.ledger, audit.Replay)
	o.Values = audit.AllValues
	if r := passes(t, o); r.Withheld != 1 {
		t.Errorf("%d values were withheld, expected only the grant", r.Withheld)
	}
	do(l.mirror())
}
