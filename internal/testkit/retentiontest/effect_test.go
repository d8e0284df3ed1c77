package retentiontest

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
)

func (f *Fixture) requireApprovals() {
	f.T.Helper()
	all := []retention.ActionKind{retention.ActionOverride, retention.ActionRelease, retention.ActionShred}
	_, err := retentionadmin.New(f.Vault).SetApprovers(f.T.Context(), retention.Approvers{Actions: all, Actors: []string{"carol"}}, By)
	f.Must(err)
}

// approveRefused approves the action that a refusal names, and returns it.
func (f *Fixture) approveRefused(refusal error, by retention.Change) retention.Action {
	f.T.Helper()
	_, command, asks := strings.Cut(fmt.Sprint(refusal), retain.ApproveCommand)
	if !asks || !errors.Is(refusal, base.ErrDenied) {
		f.T.Fatalf("got %v, expected a request for an approval", refusal)
	}
	command = strings.TrimSuffix(command, " --vault main")
	words := append(strings.Fields(strings.ReplaceAll(command, "'", "")), "")
	action := retention.Action{Kind: retention.ActionKind(words[0]), Target: words[1], To: words[2]}
	_, err := retentionadmin.New(f.Vault).Approve(f.T.Context(), action, f.Clock.Now().Add(24*time.Hour), by)
	f.Must(err)
	return action
}

// setSystemKey deletes the key if the value is empty.
func (f *Fixture) setSystemKey(key, value string) error {
	tx := &vault.Tx{Actor: By.Actor}
	tx.In(record.SpaceSystem)
	if value == "" {
		tx.Delete([]byte(key), vault.DeleteOptions{})
	} else {
		tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	}
	_, err := f.Vault.Commit(f.T.Context(), tx)
	return err
}

func effectText(e *retention.Effect) string {
	var parts []string
	for i, list := range [][]retention.PlaceCount{e.Due, e.Later, e.Unkept, e.Deleted} {
		for _, p := range list {
			parts = append(parts, fmt.Sprint([]string{"due", "later", "unkept", "deleted"}[i], " ", p.Name, p.Current, "/", p.Values))
		}
	}
	return strings.Join(parts, ", ")
}

func TestAChangeThatMakesDataDueSaysSoAndNeedsAnApproval(t *testing.T) {
	t.Parallel()
	type (
		class  = retention.Class
		change func(*vault.Vault) error
	)
	ctx, oneDay, year := t.Context(), retention.Period{Seconds: 86400}, retention.Period{Months: 12}
	set := func(c class) change {
		return func(v *vault.Vault) error {
			c.Name, c.Mode = "c", retention.Governance
			_, err := retentionadmin.New(v).SetClass(retain.DecliningFreeing(ctx), c, retention.Change{Actor: By.Actor, Reason: "r", Override: true})
			return err
		}
	}
	event := func(v *vault.Vault) error {
		_, err := retentionadmin.New(v).Event(ctx, underPrefix("old/"), By)
		return err
	}
	release := func(v *vault.Vault) error {
		_, err := retentionadmin.New(v).ReleaseHold(ctx, "m", nil, By)
		return err
	}
	lifecycle := func(v *vault.Vault) error {
		tx := &vault.Tx{Actor: By.Actor}
		invalid := retentionadmin.SetPruneRules(tx, []retention.PruneRule{{After: oneDay, ExpireDays: 1}})
		_, err := v.Commit(ctx, tx)
		return errors.Join(invalid, err)
	}
	const expiry = "due old/1/2, later held/1/1, later new/1/1"
	for name, c := range map[string]struct {
		before class
		change change
		want   string // empty if it needs no approval
	}{
		"first period":     {class{Encrypt: true}, set(class{Encrypt: true, Keep: oneDay}), expiry},
		"shorter period":   {class{Encrypt: true, Keep: year}, set(class{Encrypt: true, Keep: oneDay}), expiry},
		"longer period":    {class{Encrypt: true, Keep: oneDay}, set(class{Encrypt: true, Keep: year}), ""},
		"open clear class": {class{Keep: year}, set(class{Keep: oneDay}), "unkept old/1/2"},
		"close":            {class{Keep: oneDay}, set(class{Keep: oneDay, Closed: true}), expiry},
		"free expired":     {class{Keep: oneDay}, set(class{Keep: oneDay, FreeExpired: true}), expiry},
		"close encrypted":  {class{Encrypt: true, Keep: year}, set(class{Encrypt: true, Keep: year, Closed: true}), ""},
		"close no period":  {class{}, set(class{Closed: true}), ""},
		"prune":            {class{}, set(class{PruneAfter: oneDay}), "due old/0/1"},
		"prune later":      {class{}, set(class{PruneAfter: year}), "later old/0/1"},
		"event":            {class{Encrypt: true, FromEvent: true, Keep: year}, event, "later old/1/2"},
		"final event":      {class{Encrypt: true, FromEvent: true}, event, "due old/1/2"},
		"release":          {class{Encrypt: true, Keep: oneDay}, release, "due held/1/1"},
		"lifecycle":        {class{}, lifecycle, "due old/0/1, deleted held/1/1, deleted old/1/1"},
	} {
		t.Run(name, func(t *testing.T) {
			f := New(t, base.Options{})
			f.Must(set(c.before)(f.Vault))
			for i, key := range []string{"old/a", "old/a", "held/a"} {
				f.Put(key, fmt.Append(nil, i), "c", "")
			}
			_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, "m", underPrefix("held/"), By)
			f.Must(err)
			f.Clock.Pass(48 * time.Hour)
			f.Put("new/a", []byte("new"), "c", "")
			f.requireApprovals()
			if c.want != "" {
				effect, err := retentionadmin.New(f.Vault).Effect(ctx, f.approveRefused(c.change(f.Vault), retention.Change{Actor: "carol"}))
				f.Must(err)
				if got := effectText(effect); got != c.want {
					t.Errorf("the effect is %q, expected %q", got, c.want)
				}
			}
			f.Must(c.change(f.Vault))
			f.expectCleanCheck()
		})
	}
}

func TestAWeakerDefaultRetentionNeedsAnApproval(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.requireApprovals()
	for _, c := range []struct {
		setting string
		weaker  bool
	}{
		{`{"v":1,"mode":"governance","days":30}`, false},
		{`{"v":1,"mode":"compliance","years":1}`, false},
		{`{"v":1,"mode":"compliance","years":1}`, false},
		{`{"v":1,"mode":"compliance","days":300}`, true},
		{`{"v":1,"mode":"governance","years":2}`, true},
		{`{"v":1}`, true},
		{`{"v":1,"mode":"governance","days":1}`, false},
		{"", true}, // the approval of the first removal is used up
	} {
		if c.weaker {
			f.approveRefused(f.setSystemKey(retain.DefaultKey, c.setting), retention.Change{Actor: "carol"})
		}
		f.Must(f.setSystemKey(retain.DefaultKey, c.setting))
	}
	f.expectCleanCheck()
}

// heldWithApproval returns a function that uses an approval.
func (f *Fixture) heldWithApproval(approver retention.Change) (release func() error) {
	f.requireApprovals()
	_, err := retentionadmin.New(f.Vault).PlaceHold(f.T.Context(), "m", underPrefix(""), By)
	f.Must(err)
	release = func() error {
		_, err := retentionadmin.New(f.Vault).ReleaseHold(f.T.Context(), "m", nil, By)
		return err
	}
	f.approveRefused(release(), approver)
	return release
}

func TestAnApprovalEndsWithItsGrant(t *testing.T) {
	t.Parallel()
	const (
		admin  = `{"actor":"carol","roles":["admin"]}`
		reader = `{"actor":"carol","roles":["read"]}`
		brief  = `{"actor":"carol","roles":["admin"],"expires":"2030-01-15T13:00:00Z"}`
	)
	for name, c := range map[string]struct {
		grants, later []string // later are versions of the first grant
		counts        bool
	}{
		"revoked":         {[]string{admin}, []string{""}, false},
		"granted again":   {[]string{admin}, []string{"", admin}, false},
		"demoted":         {[]string{admin}, []string{reader}, false},
		"one of two":      {[]string{admin, admin}, []string{""}, false},
		"expired":         {[]string{brief, reader}, nil, false},
		"extended":        {[]string{brief}, []string{admin}, true},
		"one has expired": {[]string{brief, admin}, nil, true},
		"only a reader":   {[]string{reader, admin}, []string{""}, true},
		"another actor":   {[]string{`{"actor":"dave","roles":["admin"]}`}, []string{""}, true},
	} {
		t.Run(name, func(t *testing.T) {
			f, carol := New(t, base.Options{}), retention.Change{Actor: "carol"}
			for i, grant := range c.grants {
				f.Must(f.setSystemKey(fmt.Sprint("grant/cert:cn:", i), grant))
			}
			release := f.heldWithApproval(carol)
			for _, grant := range c.later {
				f.Must(f.setSystemKey("grant/cert:cn:0", grant))
			}
			f.Clock.Pass(2 * time.Hour)
			if !c.counts {
				f.approveRefused(release(), carol)
			}
			f.Must(release())
		})
	}
}

func TestAnApprovalEndsWithItsKey(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	replaceKey := func() retention.Change {
		pair, err := proof.GenerateKey("carol", proof.TypeEd25519, rand.Reader)
		f.Must(err)
		key, err := proof.NewMessageSigner(pair.SKey)
		f.Must(err)
		policy, number := f.Vault.Policy()
		policy.Actors = []record.PolicyActor{{Actor: "carol", Keys: []string{pair.VKey}}}
		_, err = f.Vault.SetPolicy(t.Context(), policy, number)
		f.Must(err)
		return retention.Change{Actor: "carol", Sign: key.SignRequest}
	}
	release := f.heldWithApproval(replaceKey())
	carol := replaceKey()
	f.approveRefused(release(), carol)
	f.Must(release())
	replaceKey()
	f.expectCleanCheck()
}
