package audit_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"graven/internal/client/audit"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
	"graven/internal/util/pipeline"
)

// outcome is all that a round tells, with the evidence of its finding.
type outcome struct {
	report      audit.Report
	kind        audit.Kind
	what, proof string
	progress    audit.Progress // the last
}

func auditWith(t *testing.T, workers int, o audit.Options) (out outcome) {
	t.Helper()
	o.Dir, o.Patience = t.TempDir(), time.Minute
	o.Report, o.Progress = func(r audit.Report) { out.report = r }, func(p audit.Progress) { out.progress = p }
	a := must(audit.Open(o))
	defer a.Close()
	err := a.Once(pipeline.WithWorkers(t.Context(), workers))
	if f, found := errors.AsType[*audit.Finding](err); found {
		evidence, _ := os.ReadFile(filepath.Join(f.Dir, "proof")) // not every alarm has one
		out.kind, out.what, out.proof, out.report.Err = f.Kind, f.What, string(evidence), nil
	} else if err != nil {
		t.Fatal(err)
	}
	return out
}

func agreedOutcome(t *testing.T, o audit.Options) outcome {
	t.Helper()
	want := auditWith(t, 1, o)
	for _, workers := range []int{2, 16} {
		if got := auditWith(t, workers, o); got != want {
			t.Errorf("%d workers: %+v; with one: %+v", workers, got, want)
		}
	}
	return want
}

// Each log has two faults, which are noticed at different stages of the pipeline. The earlier one must be reported.
func TestReplayWorkersAgree(t *testing.T) {
	wide := numbered("k", 30)
	faults := []func(*forger){
		func(f *forger) { f.group(cheat{omit: true}, wide...) },
		func(f *forger) { f.group(cheat{tx: func(tx *record.Tx) { tx.Actor = "bob" }}, wide...) },
		func(f *forger) {
			f.group(cheat{}, wide...)
			f.wide[f.tree.Size()-2][3][20] ^= 1
		},
		func(f *forger) { f.line([]byte("no record")) },
	}
	for seed := range tally.Seeds(tally.RareCases(4, 4, 16, 200)) {
		f, random := newForger("main"), rand.New(rand.NewPCG(uint64(seed), 0))
		f.honest(80 + random.IntN(80))
		intact := f.tree.Size()
		for _, fault := range []int{seed, seed + 1 + seed/len(faults)} {
			faults[fault%len(faults)](f)
			f.honest(1 + random.IntN(80))
		}
		got := agreedOutcome(t, newSite(t, f.handler()).options(t, f.signer.VKey(), audit.Replay))
		if got.kind == "" || got.report.Checked != intact || got.progress.Done != intact || got.progress.Total != f.tree.Size() {
			t.Errorf("seed %d: %+v; expected a finding after %d records", seed, got, intact)
		}
	}
}

func TestSweepWorkersAgree(t *testing.T) {
	f := newForger("main")
	f.honest(9)
	f.group(cheat{}, numbered("k", 30)...)
	s := newSite(t, f.handler())
	o := s.options(t, f.signer.VKey(), audit.Replay)
	o.Values = audit.AllValues
	if got := agreedOutcome(t, o); got.kind != "" || got.report.Values != 39 || got.progress.Done != f.tree.Size() {
		t.Errorf("an honest log: %+v", got)
	}
	s.show(except(f.handler(), "/records/main/1", func(w http.ResponseWriter, _ *http.Request) { // records 10 to 18
		fmt.Fprint(w, "A"+forgedValue[1:])
	}))
	if got := agreedOutcome(t, o); got.kind != audit.Altered || got.report.Values != 4 || got.proof == "" {
		t.Errorf("altered values: %+v", got)
	}
}

func TestInterruptedWorkersAccuseNobody(t *testing.T) {
	f := newForger("main")
	for range 30 {
		f.group(cheat{}, numbered("k", 30)...)
	}
	ctx, cancel := context.WithCancel(pipeline.WithWorkers(t.Context(), 16))
	defer cancel()
	o := newSite(t, f.handler()).options(t, f.signer.VKey(), audit.Replay)
	o.Progress, o.Patience = func(audit.Progress) { cancel() }, time.Minute
	a := must(audit.Open(o))
	err := a.Once(ctx)
	do(a.Close())
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted round: %v", err)
	}
	if r := passes(t, o); r.Records == 0 || r.Records == r.Size {
		t.Errorf("the next round replayed %d of %d records", r.Records, r.Size)
	}
}
