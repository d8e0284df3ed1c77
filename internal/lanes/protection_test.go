package lanes

import (
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestLateBindings(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	setClass := func(c retention.Class) {
		c.Mode = retention.Governance
		must(retentionadmin.New(h.vault).SetClass(t.Context(), c, retention.Change{}))
	}
	setClass(retention.Class{Name: "named"})
	d := newDevice(h, "laptop")
	d.commit(put("p/closed/1", "secret"))
	must(d.lane.Commit(t.Context(), &Tx{Class: "named", Ops: []Op{put("p/1", "secret")}}))
	for class, prefix := range map[string]string{"people": "p/", "closed": "p/closed/"} {
		setClass(retention.Class{Name: class, Encrypt: true})
		must(retentionadmin.New(h.vault).Bind(t.Context(), retention.Binding{Class: class, Scope: retention.Scope{Kind: retention.OfPrefix, Value: prefix}}, retention.Change{}))
	}
	for _, key := range []string{"", "p", "p/1", "p/closed/1", Prefix + "x"} {
		if got, want := must(h.Rules(t.Context())).Binding([]byte(key)), must(h.vault.View().KeyBinding([]byte(key))); got != want {
			t.Errorf("key %q: the rules give %v, and the vault %v", key, got, want)
		}
	}
	setClass(retention.Class{Name: "closed", Encrypt: true, Closed: true})
	conflicts := h.mustMerge(d, 0, 2).Conflicts
	if c := conflicts[0]; !c.Partial || h.get(string(c.ValueKey(c.Ops[0].Lane))) != "absent" {
		t.Error("home has kept a value that it cannot encrypt")
	}
	must(Resolve(t.Context(), h, conflicts[1].Seq, TakeLane))
	if v := must(retentionadmin.New(h.vault).Show(t.Context(), []byte("p/1")))[0]; v.Class != "people" {
		t.Errorf("the resolved value has class %q", v.Class)
	}
	d.refresh(h)
	_, err := d.lane.Commit(t.Context(), &Tx{Ops: []Op{put("p/2", "secret")}})
	expectError(t, err, base.ErrDenied)
	d.commit(del("p/1"))
}

// erasedValues is a home whose values are all erased.
type erasedValues struct{ Reader }

func (erasedValues) Open(ledger.Entry) (Value, error) { return nil, retention.ErrErased }

func TestErasedDocumentsAreListed(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	d := newDevice(h, "laptop")
	seq := d.commit(put("a", "lane"))
	h.put("a", "home")
	h.mustMerge(d, 0, 1)
	w := erasedValues{h.reader()}
	if known := must(Registrations(w)); len(known) != 1 || known[0].Lane != d.lane.ID() || known[0].Merged != seq {
		t.Errorf("registrations: %+v", known)
	}
	if open := must(Conflicts(w)); len(open) != 1 || !open[0].Partial {
		t.Errorf("conflicts: %s", encode(open))
	}
}
