package keybackup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestWriteOffSearchesTheServersBackup(t *testing.T) {
	f := newFixture(t)
	f.save()
	lost := f.ledgerCopy(base.Options{})
	writeOff := func() (*retention.WriteOffReport, error) {
		return retentionadmin.New(lost.Vault).WriteOff(f.ctx, retention.WriteOffRequest{DryRun: true})
	}
	Follow(lost.Store, *f.options(time.Hour)).Close()
	if _, err := writeOff(); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "/keys has it") {
		t.Errorf("a write-off of saved keys gives %v", err)
	}
	other := must(ParseRecipients([]byte(must(age.GenerateX25519Identity()).Recipient().String())))
	if err := must(newSaver(lost.Vault, f.place, other).saveBatches(f.ctx, lost.Vault.View(), 0)).problem; !strings.Contains(fmt.Sprint(err), "only this backup has") {
		t.Errorf("saving under another recovery key gives %v", err)
	}
	clear(f.place.files)
	for _, f.place.down = range []error{nil, errors.New("an outage")} {
		if r := must(writeOff()); r.Lost.Values != 2 || strings.Contains(fmt.Sprint(r.Warnings), "not searched") != (f.place.down != nil) {
			t.Errorf("with the error %v, the report is %+v", f.place.down, r)
		}
	}
}
