package lanecmd

// A device may have written values before it learnt that home binds them to an encrypted class. This file deals with the
// copies in clear text.

import (
	"context"
	"fmt"
	"os"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/lanes"
)

// dropClearText removes home's mirror of such a lane, which is in folder, and returns a warning that names what stays
// readable. The receipts have all that later merges need of the mirror, and the device still has its data.
func (m *merge) dropClearText(ctx context.Context, lane arrival, inbox *store.Store, mirror *ledger.View, folder string) (warning string, err error) {
	rules, err := m.home.Rules(ctx)
	if err != nil {
		return "", err
	}
	values, err := lanes.Exposed(mirror, rules)
	if values == 0 || err != nil {
		return "", err
	}
	if err = inbox.Release(lane.mirror); err == nil {
		err = os.RemoveAll(folder)
	}
	if err != nil {
		return "", fmt.Errorf("home's mirror of the lane has clear text of an encrypted class; remove %s: %w", folder, err)
	}
	if m.from.folder != "" { // this leaves an empty position, so that the next trip carries the entire lane
		err = lane.deliver(delta.NewMirror(inbox, lane.mirror, delta.Options{VKey: m.vkey, Where: m.from.String()}))
	}
	return fmt.Sprintf("the lane has %s in clear text that home binds to an encrypted class. Home has removed its mirror of the lane. "+
		"No shred reaches the device's store, its backups or folders that carry it, nor the hashes in home's receipts. "+
		"Once home has all of its values, delete the device's store and create a new lane", cli.CountOf(values, "value")), err
}

// withoutMirror returns the report for a lane of which a folder has nothing new, if dropClearText may be why home has no
// mirror of it. Otherwise it returns nil.
func (m *merge) withoutMirror(ctx context.Context, lane arrival) *lanes.Report {
	if rules, err := m.home.Rules(ctx); err != nil || !rules.EncryptsUnder("") {
		return nil
	}
	known, _ := lanes.Registrations(target.LaneReader{View: m.home.ledger.View()}) // the caller reports the missing mirror
	if i := slices.IndexFunc(known, func(r lanes.Registered) bool { return r.ID() == lane.id }); i >= 0 {
		return &lanes.Report{Identity: known[i].Identity}
	}
	return nil
}
