package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/tally"
)

func (e *edge) close() {
	_, err := e.ClosePermanently(e.lab.t.Context(), "")
	e.lab.must(err)
}

func (e *edge) hold() {
	_, err := retentionadmin.New(e.Vault).PlaceHold(e.lab.t.Context(), "case", retention.Scope{Kind: retention.OfPrefix}, officer)
	e.lab.must(err)
}

func TestRemoveMirror(t *testing.T) {
	tally.FromCI(t)
	for _, name := range []string{"replayed", "cut"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 211, oneShard, "", "", "")
				l.give(1, 1)
				l.closeVault(l.machines[0], "main") // so that all nodes are known to support it
				e := l.newEdge()
				refused := func(want error) {
					t.Helper()
					e.push()
					e.awaitShown(l.machines[1])
					if _, err := l.node(1).RemoveVault(t.Context(), edgeName, retention.RemoveRequest{}); !errors.Is(err, want) {
						t.Errorf("the removal gives %v, expected %v", err, want)
					}
				}
				e.put("key", "v")
				refused(base.ErrDenied)
				e.awaitShown(l.machines[2])
				l.stop(l.machines[2])
				e.close()
				e.hold()
				refused(retention.ErrRetained)
				_, err := retentionadmin.New(e.Vault).ReleaseHold(t.Context(), "case", nil, officer)
				l.must(err)
				e.push()
				_, err = l.node(1).RemoveVault(t.Context(), edgeName, retention.RemoveRequest{DryRun: true})
				l.must(err)
				e.shownBy("key", "v", l.machines[:2]...)

				reader, err := l.node(0).Barrier(t.Context(), edgeName)
				l.must(err)
				l.removeVault(l.machines[1], edgeName)
				l.removeVault(l.machines[0], edgeName)
				if _, err := check.Live(t.Context(), reader, check.Options{}, func(f base.Finding) { t.Error(f) }); !errors.Is(err, base.ErrClosed) {
					t.Errorf("a check that the removal has overtaken gives %v", err)
				}
				for i := 0; name == "cut" && i < 2; i++ {
					l.cutLog(i)
				}
				l.start(l.machines[2])
				l.join("")
				l.buried(edgeName)
				if text := l.tail(1 << 20); strings.Contains(text, "level=ERROR") {
					t.Errorf("errors were logged:\n%s", text)
				}
				for _, m := range l.all() {
					m.crash(true)
				}
				l.start(l.all()...)
				l.buried(edgeName)
				if _, err := delta.Sync(t.Context(), delta.SourceOf(e.Vault), e.target(l.machines[0])); !errors.Is(err, base.ErrVaultExists) {
					t.Errorf("a push after the removal gives %v", err)
				}
				if names, _ := l.node(2).Vaults(t.Context()); len(names) != 1 {
					t.Errorf("the vaults are %q", names)
				}
				l.stop()
			})
		})
	}
}

// A hold that is pushed after the judgement cancels the removal. No node deletes a held copy, whatever the shard decides.
func TestHoldOutlivesTheRemovalOfAMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 212, oneShard, "", "", "")
		l.give(1, 1)
		e := l.newEdge()
		e.put("key", "v")
		e.close()
		e.push()
		leader := l.node(0).copyOf(edgeName)
		_, head := l.node(0).decidedMirror(edgeName)
		_, judged, err := leader.judgeRemoval(t.Context(), head, retention.RemoveRequest{})
		l.must(err)
		e.hold()
		e.push()
		declare := func(ctx context.Context) error { return leader.declareRemoval(ctx, judged) }
		l.until("the late entry", declare)
		e.shownBy("key", "v", l.machines...)
		if err := leader.mayBury(*judged); !errors.Is(err, retention.ErrRetained) {
			t.Errorf("a copy with a hold after the judged checkpoint may be deleted: %v", err)
		}

		judged.Size = e.View().Size()
		l.until("the false entry", declare)
		time.Sleep(10 * time.Second)
		for i := range l.machines {
			if n := l.node(i); !n.isRemoved(edgeName) || !n.storesMirror(edgeName) {
				t.Errorf("node %d: removed %v, still stored %v", i, n.isRemoved(edgeName), n.storesMirror(edgeName))
			}
		}
		l.stop()
	})
}
