package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

func TestWriteOffAsksEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 91, oneShard, "", "", "")
		l.encrypting("none")
		l.secret(l.leader(), "a", "v", "ann")
		request := retention.WriteOffRequest{Change: officer}
		lose := func(losers []*machine) {
			l.sameKeyrings(l.machines...)
			for _, m := range l.machines {
				m.crash(false)
			}
			for _, m := range losers {
				for name := range allFiles(m.disk, ".") {
					if strings.HasSuffix(name, ".keys") {
						l.must(fsx.NewDir(m.disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Discard}}).Discard(name))
					}
				}
				l.start(m)
			}
		}
		writeOff := func() (r *retention.WriteOffReport) {
			l.with(l.others(l.leader())[0], "writing off", func(ctx context.Context, v *vault.Vault) (err error) {
				r, err = retentionadmin.New(v).WriteOff(ctx, request)
				return err
			})
			return r
		}
		lose(l.machines[:2])
		if _, err := retentionadmin.New(l.replica(l.machines[0])).WriteOff(t.Context(), request); !errors.Is(err, base.ErrBusy) || !strings.Contains(err.Error(), l.machines[2].member.Name) {
			t.Errorf("with the last copy on a node that is down, the write-off gives %v", err)
		}
		if l.start(l.machines[2]); len(writeOff().Records) != 0 {
			t.Error("a key that one node has was written off")
		}
		lose(l.machines)
		writeOff()
		for _, m := range l.machines {
			if _, err := read(l.replica(m).View(), "a"); !errors.Is(err, retention.ErrWrittenOff) {
				t.Errorf("node %d reads the value with %v", m.member.ID, err)
			}
			l.secret(m, m.member.Name, "new", "ann")
		}
		l.equal()
	})
}
