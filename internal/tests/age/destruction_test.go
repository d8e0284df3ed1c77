package age

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/aging"
	"graven/internal/testkit/vaulttest"
)

// TestDueValuesDoNotWaitForTheDay writes to one class in each round, with the default schedule, and then disposes once. The
// values are too small for a move. Just the due ones must go, and other classes must not get a file for each round.
func TestDueValuesDoNotWaitForTheDay(t *testing.T) {
	const rounds = 12
	halfHour := retention.Period{Seconds: 1800} // a little less than six rounds
	for name, c := range map[string]struct {
		class  retention.Class
		prefix []retention.PruneRule
		due    int
	}{
		"expired in clear text":  {class: retention.Class{Name: "c", Keep: halfHour}, due: 6},
		"pruned by the class":    {class: retention.Class{Name: "c", PruneAfter: halfHour}, due: 5},
		"pruned and encrypted":   {class: retention.Class{Name: "c", PruneAfter: halfHour, Encrypt: true}, due: 5},
		"pruned by a prefix":     {class: retention.Class{Name: "c"}, prefix: []retention.PruneRule{{Prefix: "k", After: halfHour}}, due: 5},
		"kept for a year":        {class: retention.Class{Name: "c", Keep: retention.Period{Months: 12}}},
		"destroyed by its shred": {class: retention.Class{Name: "c", Keep: retention.Period{Months: 1}, Encrypt: true}},
		"without a period":       {class: retention.Class{Name: "c"}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, disk := t.Context(), fsx.NewMem()
			s, err := aging.Create(ctx, disk, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
			must(t, err)
			defer func() { must(t, s.Close()) }()
			c.class.Mode = retention.Governance
			must(t, errorOf(retentionadmin.New(s.Main).SetClass(ctx, c.class, aging.By)))
			if c.prefix != nil {
				tx := &vault.Tx{}
				must(t, retentionadmin.SetPruneRules(tx, c.prefix))
				must(t, errorOf(s.Main.Commit(ctx, tx)))
			}
			var written []uint64
			for i := range rounds {
				s.Pass(aging.Round)
				tx := &vault.Tx{Class: c.class.Name}
				tx.Put([]byte("k"), vault.Bytes(fmt.Append(nil, "version ", i)), vault.PutOptions{})
				receipt, err := s.Main.Commit(ctx, tx)
				must(t, errors.Join(err, s.Settle()))
				written = append(written, receipt.Seq)
				if i%3 == 2 {
					restart(t, s, disk)
				}
			}
			c.class.Closed = true
			must(t, errorOf(retentionadmin.New(s.Main).SetClass(ctx, c.class, aging.By)))
			must(t, errorOf(disposal.RetentionOf(s.Main).Dispose(ctx, retention.DisposeRequest{Change: aging.By})))
			for i, seq := range written {
				past, err := s.Main.View().At(seq)
				must(t, err)
				if err := get(past, "k"); i < c.due && !errors.Is(err, retention.ErrErased) || i >= c.due && err != nil {
					t.Errorf("the first %d versions are due, but reading version %d gives the error %v", c.due, i+1, err)
				}
			}
			if sealed, _ := disk.ReadDir(vaulttest.MainVault + "/blocks/sealed"); c.due == 0 && len(sealed) > 0 {
				t.Errorf("blocks were sealed within an hour: %v", sealed)
			}
		})
	}
}

func restart(t *testing.T, s *aging.Store, disk fsx.Disk) {
	t.Helper()
	err := s.Close()
	must(t, err)
	s.Store, err = store.Open(t.Context(), s.Host(disk), base.Options{}, scrub.New)
	must(t, err)
	s.Main, err = s.Vault(t.Context(), "main")
	must(t, err)
}
