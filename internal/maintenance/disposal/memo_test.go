package disposal_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

const memoFile = folder + ledger.MemoFolder + "/disposal"

func TestAnUnusableMemoOnlyCostsTime(t *testing.T) {
	f := withKeptBlocks(t)
	own := vaulttest.ReadAll(f.Disk, memoFile)
	for harm, memo := range map[string][]byte{
		"empty": {}, "truncated": own[:len(own)/2], "foreign": vaulttest.ReadAll(withKeptBlocks(t).Disk, memoFile),
		"damaged": bytes.Replace(own, []byte(`"due":1`), []byte(`"due":0`), 1),
	} {
		vaulttest.SetFile(t, f.Disk, memoFile, memo)
		if _, blocks, err := disposal.Reads(ctx, f.Vault); err != nil || blocks != 3 {
			t.Errorf("with a memo that is %s, a disposal reads %d blocks: %v", harm, blocks, err)
		}
		if f.bothPlans(retention.DisposeRequest{}); !bytes.Equal(vaulttest.ReadAll(f.Disk, memoFile), own) {
			t.Errorf("a memo that is %s was not replaced", harm)
		}
	}
}

// falsify changes the memo as a bug could, so that its checksum holds.
func (f *fixture) falsify(pattern, with string) {
	var body json.RawMessage
	w := f.Vault.View()
	memo := w.ReadMemo("disposal", &body)
	wrong := regexp.MustCompile(pattern).ReplaceAll(body, []byte(with))
	if bytes.Equal(wrong, body) {
		f.T.Fatalf("the memo has no %s: %s", pattern, body)
	}
	w.WriteMemo("disposal", memo, json.RawMessage(wrong))
}

func TestAWrongMemoDestroysNothing(t *testing.T) {
	f := withKeptBlocks(t)
	f.falsify(`"(shared|held|open)":true`, `"$1":false`)
	f.bothPlans(retention.DisposeRequest{DryRun: true})
	if r := f.dispose(false); len(r.Disposed) > 0 || len(r.Kept) != 3 {
		t.Errorf("the disposal reports %+v", r)
	}
}

func TestAWrongMemoDoesNotOutliveAMonth(t *testing.T) {
	f := withKeptBlocks(t)
	f.falsify(`"blocks":.*`, `"blocks":[]}`)
	for week, kept := range []int{1, 1, 1, 1, 3} { // one block is found again by a value that expires
		f.Clock.Pass(7 * day)
		f.put("other", text("other", 10), "", "")
		if r := f.dispose(false); len(r.Kept) != kept {
			t.Errorf("after week %d, a disposal keeps %d blocks, expected %d", week+1, len(r.Kept), kept)
		}
	}
}

func TestARebuildEndsAWrongMemo(t *testing.T) {
	f := withKeptBlocks(t)
	f.falsify(`"blocks":.*`, `"blocks":[]}`)
	f.Must(errorOf(check.Live(ctx, f.Vault, check.Options{Rebuild: true}, func(found base.Finding) { t.Error(found) })))
	f.bothPlans(retention.DisposeRequest{})
}

// The oracle knows when each value was written. A data key takes values for a 32nd of the period, so only that is left open.
func TestScheduledShredsMissNoKey(t *testing.T) {
	random := rand.New(rand.NewPCG(tally.Seed(0), 1))
	f := roomy(t, 16)
	period, held := 2*day, false
	f.Class("brief", "48h", retention.Governance, true)
	live, erased := map[string]time.Time{}, 0
	for step := range 300 {
		f.Clock.Pass([]time.Duration{time.Minute, 20 * time.Minute, 8 * time.Hour}[random.IntN(3)])
		switch n := random.IntN(20); {
		case n < 10:
			key := fmt.Sprint("k", step)
			f.Put(key, text(key, 10), "brief", fmt.Sprint("subject-", random.IntN(3)))
			live[key] = f.Clock.Now()
		case n == 10:
			period += 5 * time.Hour
			f.Class("brief", fmt.Sprint(period.Hours(), "h"), retention.Governance, true)
		case n == 11 && !held:
			f.hold(retention.OfPrefix, "k")
			held = true
		case n < 14 && held:
			f.Must(errorOf(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, retentiontest.By)))
			held = false
		default:
			f.Must(errorOf(retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{Expired: true, Change: retentiontest.By})))
			erased += f.requireShredded(live, period, held)
		}
	}
	if erased < 50 || len(vaulttest.ReadAll(f.Disk, folder+ledger.MemoFolder+"/expiry")) == 0 {
		t.Errorf("only %d values were erased, or there is no memo", erased)
	}
}

// requireShredded takes the erased values out of live, and counts them.
func (f *fixture) requireShredded(live map[string]time.Time, period time.Duration, held bool) (erased int) {
	for key, written := range live {
		_, err := retentiontest.Get(f.Vault.View(), key)
		switch age := f.Clock.Now().Sub(written); {
		case errors.Is(err, retention.ErrErased) && age >= period && !held:
			delete(live, key)
			erased++
		case err != nil, age > period+period/32 && !held:
			f.T.Fatalf("after %v of %v, held: %t, reading %s gives the error %v", age, period, held, key, err)
		}
	}
	return erased
}
