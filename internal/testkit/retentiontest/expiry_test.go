package retentiontest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestExpiryCountsWhatEndsSoon(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	f, ctx := New(t, base.Options{}), t.Context()
	f.Class("month", "30d", retention.Compliance, true)
	f.Class("forever", "unlimited", retention.Compliance, false)
	f.Put("old/a", []byte("1"), "month", "")
	f.Put("erased/a", []byte("2"), "month", "ann")
	f.Clock.Pass(20 * day)
	for _, key := range []string{"new/a", "new/held", "new/extended"} {
		f.Put(key, []byte(key), "month", "")
	}
	f.Clock.Pass(5 * day)
	f.Put("new/b", []byte("3"), "month", "")
	f.Put("new/kept", []byte("4"), "forever", "")
	f.Put("new/never kept", []byte("5"), "", "")
	f.hold("case", retention.OfKey, "new/held")
	_, err := retentionadmin.New(f.Vault).Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "new/extended"}, f.Clock.Now().Add(365*day), By)
	f.Must(err)
	f.Clock.Pass(10 * day)
	f.shreds("ann", 1)

	const old = "old/ ended=true values=1 held=0 from day -5 to -5"
	for days, want := range map[time.Duration][]string{
		0:  {old},
		16: {old, "new/ ended=false values=2 held=1 from day 15 to 15"},
		90: {old, "new/ ended=false values=3 held=1 from day 15 to 20"},
	} {
		e, err := retentionadmin.New(f.Vault).Expiry(ctx, "", days*day)
		f.Must(err)
		var got []string
		for _, g := range e.Groups {
			first, last := g.First.Sub(e.Now).Round(day)/day, g.Last.Sub(e.Now).Round(day)/day
			got = append(got, fmt.Sprintf("%s ended=%v values=%d held=%d from day %d to %d", g.Name, g.Ended, g.Values, g.Held, first, last))
		}
		if !slices.Equal(got, want) {
			t.Errorf("within %d days: %q, expected %q", days, got, want)
		}
	}
}
