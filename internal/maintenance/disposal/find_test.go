package disposal_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/s3/object"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

// history is a random life of a vault with a few of the rules that make values due. Any due value hides a mistake about
// the others, so most histories have only one rule.
type history struct {
	*fixture
	random  *rand.Rand
	classes []string // that take values
	bucket  bool
	holds   bool
	written int
	seen    *outcomes
}

// outcomes counts the comparisons.
type outcomes struct{ due, kept, idle, idleAfterDisposal int }

var oneDay = retention.Period{Seconds: 86400}

var dueRules = []func(*history){
	func(h *history) { h.class(retention.Class{Name: "people", Encrypt: true}) },
	func(h *history) { h.class(retention.Class{Name: "secret", Encrypt: true, Keep: oneDay}) },
	func(h *history) { h.class(retention.Class{Name: "plain", Keep: oneDay}) },
	func(h *history) {
		h.class(retention.Class{Name: "event", Encrypt: true, Keep: oneDay, FromEvent: true})
	},
	func(h *history) { h.class(retention.Class{Name: "drafts", PruneAfter: oneDay}) },
	func(h *history) {
		h.bucket = true
		h.class(retention.Class{Name: "main", PruneAfter: oneDay})
	},
	func(h *history) {
		h.lifecycle(retention.PruneRule{Prefix: "k", After: oneDay, Newer: h.random.IntN(2)})
	},
	func(h *history) { h.lifecycle(retention.PruneRule{Prefix: "k1", ExpireDays: 1}) },
	func(h *history) { h.lifecycle(retention.PruneRule{Markers: true}) },
	func(h *history) { h.bind(retention.Class{Name: "bound", Encrypt: true, Keep: oneDay}) },
	func(h *history) { h.bind(retention.Class{Name: "bound-drafts", PruneAfter: oneDay}) },
	func(h *history) { h.bind(retention.Class{Name: "bound-plain", Keep: oneDay}) },
}

func TestPlanAgreesWithAScan(t *testing.T) {
	var seen outcomes
	for seed := range tally.MixedSeeds(len(dueRules), len(dueRules)*tally.RareCases(1, 2, 8, 60)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{fixture: newFixture(t), random: rand.New(rand.NewPCG(uint64(seed), 7)), seen: &seen}
			h.class(retention.Class{Name: "long", Keep: retention.Period{Months: 72}})
			rule, round := seed%len(dueRules), seed/len(dueRules)
			dueRules[rule](h)
			for step := range 50 {
				if other := h.random.IntN(len(dueRules) - 3); step == 20 && round%3 == 2 && other != rule {
					dueRules[other](h)
				}
				h.step()
				h.compare()
			}
		})
	}
	if min(seen.due, seen.kept, seen.idle, seen.idleAfterDisposal) < 10 {
		t.Errorf("the histories are too poor: %+v", seen)
	}
	t.Logf("%+v", seen)
}

func (h *history) class(c retention.Class) {
	c.Mode = retention.Governance
	h.SetClass(c)
	h.classes = slices.DeleteFunc(h.classes, func(name string) bool { return name == c.Name })
	if !c.Closed {
		h.classes = append(h.classes, c.Name, c.Name)
	}
}

func (h *history) bind(c retention.Class) {
	h.class(c)
	_, err := retentionadmin.New(h.Vault).Bind(ctx, retention.Binding{Scope: retention.Scope{Kind: retention.OfPrefix, Value: "bound/"}, Class: c.Name}, retentiontest.By)
	h.Must(err)
}

func (h *history) lifecycle(rule retention.PruneRule) {
	h.bucket = true
	h.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{rule})
	})
}

func (h *history) step() {
	key := fmt.Sprint("k", h.random.IntN(3))
	switch n := h.random.IntN(30); {
	case n < 8:
		h.write(key)
	case n < 12:
		h.Clock.Pass(day * 5 / 4)
	case n < 16:
		h.dispose(false)
	case n < 17:
		for _, h.Options.ReadOnly = range []bool{true, false} {
			h.Reopen()
			h.compare()
		}
	case n < 19:
		h.Must(h.Vault.SealBlocks(ctx, append(slices.Compact(slices.Clone(h.classes)), "main")))
	case n < 21:
		h.toggleHold(key)
	case n < 22:
		h.loseIndexFile()
	case n < 25:
		h.changeRule(key)
	case h.bucket:
		h.changeObject(key)
	default:
		h.endPeriod(key)
	}
}

func (h *history) someScope(key string) retention.Scope {
	scopes := []retention.Scope{
		{Kind: retention.OfPrefix, Value: key},
		{Kind: retention.OfPrefix, Value: "bound/" + key},
		{Kind: retention.OfKey, Value: key},
		{Kind: retention.OfClass, Value: h.classes[len(h.classes)-1]},
	}
	if slices.Contains(h.classes, "people") {
		scopes = append(scopes, retention.Scope{Kind: retention.OfDataSubject, Value: max(key, "k1")})
	}
	return scopes[h.random.IntN(len(scopes))]
}

// changeRule makes one of the changes that a memo outlives.
func (h *history) changeRule(key string) {
	h.Clock.Pass(time.Minute)
	h.written++
	if h.random.IntN(2) == 0 {
		_, err := retentionadmin.New(h.Vault).Extend(ctx, h.someScope(key), h.Clock.Now().Add(2*day), retentiontest.By)
		h.Must(err)
		return
	}
	name := fmt.Sprint("new-", h.written)
	h.Class(name, "1d", retention.Governance, true)
	_, err := retentionadmin.New(h.Vault).Bind(ctx, retention.Binding{Scope: retention.Scope{Kind: retention.OfPrefix, Value: name}, Class: name}, retentiontest.By)
	h.Must(err)
}

func (h *history) toggleHold(key string) {
	if h.holds = !h.holds; h.holds {
		scope := h.someScope(key)
		h.hold(scope.Kind, scope.Value)
		return
	}
	_, err := retentionadmin.New(h.Vault).ReleaseHold(ctx, "case", nil, retentiontest.By)
	h.Must(err)
}

// loseIndexFile leaves a gap in an index, as an earlier release does, until the next run ends.
func (h *history) loseIndexFile() {
	l := h.Vault.Ledger()
	names, err := l.Indexes.Names()
	if h.Must(err); len(names) > 0 {
		h.Must(l.Dir.Discard(names[h.random.IntN(len(names))]))
	}
}

// write puts a small or a chunked value, which sometimes repeats earlier bytes.
func (h *history) write(key string) {
	h.written++
	value := text(fmt.Sprint(h.written*min(1, h.random.IntN(4))), []int{1000, 3000}[h.random.IntN(2)])
	switch class := h.classes[h.random.IntN(len(h.classes))]; {
	case h.bucket && class != "people":
		h.putObject(key, value, retention.Lock{})
	case strings.HasPrefix(class, "bound"):
		h.commit(func(_ *object.Bucket, tx *vault.Tx) error {
			tx.Put([]byte("bound/"+key), vault.Bytes(value[:1000]), vault.PutOptions{})
			tx.Put([]byte("unbound/"+key), vault.Bytes(nil), vault.PutOptions{})
			return nil
		})
	case class == "people":
		h.Put(key, value, class, max(key, "k1"))
	default:
		h.Put(key, value, class, "")
	}
}

func (h *history) changeObject(key string) {
	current, err := object.Open(h.Vault).Current([]byte(key))
	h.Must(err)
	newest, _ := h.Vault.View().Get([]byte(key)) // it may be deleted
	switch n := h.random.IntN(3); {
	case n == 0 && current.Seq != 0:
		tx := &vault.Tx{}
		tx.In(record.SpaceHidden)
		tx.Put(retain.HiddenKey([]byte(key), current.N), vault.Bytes(nil), vault.PutOptions{})
		_, err := h.Vault.Commit(ctx, tx)
		h.Must(err)
	case n == 1 && current.Live && current.Seq == newest.Seq && len(h.classes) <= 4 && !slices.Contains(h.classes, "people"):
		h.tag(key, fmt.Sprint(h.written))
	default:
		h.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte(key), nil) })
	}
}

// endPeriod does what the values of a class wait for.
func (h *history) endPeriod(key string) {
	switch admin := disposal.RetentionOf(h.Vault); h.classes[max(0, len(h.classes)-1-h.random.IntN(3))] {
	case "people":
		if _, err := admin.Shred(ctx, retention.ShredRequest{DataSubject: max(key, "k1"), Partial: true, Change: retentiontest.By}); !errors.Is(err, base.ErrNotFound) && !errors.Is(err, retention.ErrRetained) {
			h.Must(err)
		}
	case "event":
		_, _ = admin.Event(ctx, retention.Scope{Kind: retention.OfKey, Value: key}, retentiontest.By) // a second one is refused
	case "plain":
		h.class(retention.Class{Name: "plain", Keep: oneDay, Closed: true})
	}
}

func (h *history) compare() {
	request := retention.DisposeRequest{DryRun: h.random.IntN(2) == 0}
	if h.random.IntN(5) == 0 {
		request.Class = h.classes[h.random.IntN(len(h.classes))]
	}
	report := h.bothPlans(request)
	disposed, err := h.Vault.View().Facts().Fact(retain.DisposalKey)
	h.Must(err)
	switch {
	case len(report.Disposed) > 0:
		h.seen.due++
	case len(report.Kept) > 0:
		h.seen.kept++
	case disposed.Live:
		h.seen.idleAfterDisposal++
	default:
		h.seen.idle++
	}
}

// bothPlans requires that the indexes and the memory give the plan that a scan does.
func (f *fixture) bothPlans(request retention.DisposeRequest) *retention.DisposeReport {
	f.T.Helper()
	if !f.Options.ReadOnly {
		f.Must(f.Vault.SealBlocks(ctx, nil)) // so that no full block is sealed between the two
	}
	got, err := disposal.Plan(ctx, f.Vault, request)
	f.Must(err)
	want, err := disposal.PlanByScan(ctx, f.Vault, request)
	f.Must(err)
	if !reflect.DeepEqual(got, want) {
		f.T.Fatalf("the plan for %+v is\n%+v\nbut a scan gives\n%+v", request, got, want)
	}
	return got
}

// Random histories seldom reach a state in which one of these is all that is due.
func TestPlanFindsRareCauses(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"a shred": func(f *fixture) {
			f.Class("people", "none", retention.Governance, true)
			f.put("ann", text("ann", 100), "people", "ann")
			for i := range retain.Window {
				f.put("bob", text("bob", i), "people", "bob")
			}
			_, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "ann", Change: retentiontest.By})
			f.Must(err)
		},
		"a moved value": func(f *fixture) {
			f.pruneDaily().crowd()
			f.dispose(false)
			kept, err := f.Vault.View().Get([]byte("kept"))
			f.Must(err)
			f.hide("kept", kept.Seq)
			f.Clock.Pass(2 * day)
		},
		"a chunked value that returns": func(f *fixture) {
			*f = *newFixture(f.T)
			(&history{fixture: f}).class(retention.Class{Name: "drafts", PruneAfter: oneDay})
			f.put("a", text("old", 3000), "drafts", "")
			f.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte("a"), nil) })
			f.Clock.Pass(2 * day)
			f.dispose(false)
			f.put("b", text("old", 3000), "drafts", "")
			f.put("b", text("new", 100), "drafts", "")
			f.Clock.Pass(2 * day)
		},
		"later tags": func(f *fixture) {
			f.pruneDaily().putObject("a", text("old", 60_000), retention.Lock{})
			f.Must(f.Vault.SealBlocks(ctx, []string{"main"}))
			f.tag("a", "later")
			f.put("a", text("new", 100), "", "")
			f.Clock.Pass(2 * day)
			f.dispose(false)
		},
	} {
		f := roomy(t, 16)
		prepare(f)
		if r := f.bothPlans(retention.DisposeRequest{}); len(r.Disposed)+len(r.Kept) == 0 {
			t.Errorf("%s: nothing is due: %+v", name, r)
		}
	}
}

func TestPlanLeavesDisposedValuesUnread(t *testing.T) {
	h := &history{fixture: newFixture(t)}
	h.class(retention.Class{Name: "drafts", PruneAfter: oneDay})
	h.Put("draft", text("old", 3000), "drafts", "")
	h.Put("draft", text("new", 100), "drafts", "")
	h.Must(h.Vault.SealBlocks(ctx, []string{"drafts"}))
	h.expire().dispose(false)
	for i := range 100 {
		h.Put(fmt.Sprint("later/", i), text(fmt.Sprint(i), 100), []string{"long", "secret", "drafts", ""}[i%4], "")
	}
	for _, h.Options.ReadOnly = range []bool{false, true} {
		h.Reopen()
		if n, blocks, err := disposal.Reads(ctx, h.Vault); err != nil || n > 4 || blocks > 0 {
			t.Errorf("the plan reads %d of %d records and %d blocks: %v", n, h.Vault.View().Size(), blocks, err)
		}
	}
	h.Clock.Pass(2 * day)
	if r := h.dispose(true); len(r.Disposed) == 0 {
		t.Errorf("nothing is due after the period: %+v", r)
	}
}
