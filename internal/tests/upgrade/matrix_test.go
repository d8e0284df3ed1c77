//go:build unix

package upgrade_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/readertest"
	"graven/internal/testkit/tally"
)

// A cell of the matrix says what one reader does with one feature.
const (
	// The reader accepts the honest sample, and refuses every forgery.
	verifies = "v"
	// The reader passes some forgery, or cannot tell. It then says what it left out.
	namesWhatItLeftOut = "n"
	// The reader accepts a vault that has the feature, and no forgery of the feature changes its verdict.
	doesNotApply = "-"
)

func TestEveryFeatureHasAMatrixRow(t *testing.T) {
	for name := range scenarios {
		r, ok := matrix[name]
		if !ok {
			t.Errorf("%s needs a row in the matrix, which says what each reader does with it", name)
			continue
		}
		cells := strings.Fields(r.cells)
		isUnknown := func(cell string) bool { return cell != verifies && cell != namesWhatItLeftOut && cell != doesNotApply }
		if len(cells) != len(readertest.Readers) || slices.ContainsFunc(cells, isUnknown) {
			t.Errorf("%s: %q is not one cell for each of the %d readers", name, r.cells, len(readertest.Readers))
		}
		if slices.Contains(cells, namesWhatItLeftOut) != (r.leftOut != "") {
			t.Errorf("%s: leftOut must be set if, and only if, a reader leaves something out", name)
		}
		if formatgate.Known(name) && !slices.Contains(cells, verifies) {
			t.Errorf("%s is part of the ledger, but no reader verifies it", name)
		}
	}
	for name := range matrix {
		if _, ok := scenarios[name]; !ok {
			t.Errorf("%s has a row in the matrix, but no scenario", name)
		}
	}
}

// TestMatrix gives every reader an honest sample of every feature, and the feature's forgeries.
func TestMatrix(t *testing.T) {
	tally.FromCI(t)
	bench, env := newBench(t), startOwnServices(t)
	for name := range scenarios {
		t.Run(nameOf(name), func(t *testing.T) {
			t.Parallel()
			r := matrix[name]
			s := newSpecimen(t, bench, name, r, env)
			forged := s.forge(r)
			for i, cell := range strings.Fields(r.cells) {
				reader := readertest.Readers[i]
				t.Run(reader.Name, func(t *testing.T) {
					var onForgeries []readertest.Answer
					for _, forgery := range forged {
						for _, a := range reader.Read(bench, t, forgery.sample) {
							a.Input += " with " + forgery.name
							onForgeries = append(onForgeries, a)
						}
					}
					r.requireCell(t, cell, reader.Read(bench, t, s.honest), onForgeries)
					tally.Add(t, tally.Forgeries, len(onForgeries))
				})
			}
		})
	}
}

func (r matrixRow) requireCell(t *testing.T, cell string, honest, forged []readertest.Answer) {
	if len(honest) == 0 || len(forged) == 0 && cell != doesNotApply {
		t.Fatalf("the cell is untested: the reader got %d honest and %d forged inputs", len(honest), len(forged))
	}
	switch cell {
	case verifies:
		readertest.Require(t, readertest.Genuine, honest)
		readertest.Require(t, readertest.Changed, forged)
	case doesNotApply:
		readertest.Require(t, readertest.Genuine, slices.Concat(honest, forged))
	case namesWhatItLeftOut:
		r.requireNamed(t, honest, forged)
	}
}

// requireNamed requires the row's words of every answer that a reader which verifies the feature would not give.
func (r matrixRow) requireNamed(t *testing.T, honest, forged []readertest.Answer) {
	has := func(v readertest.Verdict) func(readertest.Answer) bool {
		return func(a readertest.Answer) bool { return a.Verdict == v }
	}
	if i := slices.IndexFunc(honest, has(readertest.Changed)); i >= 0 && !r.isDamaged {
		t.Errorf("the reader accuses the honest sample: %v", honest[i])
	}
	lacking := slices.Concat(slices.DeleteFunc(honest, has(readertest.Genuine)), slices.DeleteFunc(forged, has(readertest.Changed)))
	if len(lacking) == 0 {
		t.Errorf("the reader leaves nothing out, so the cell is %q", verifies)
	}
	for _, a := range lacking {
		if !regexp.MustCompile(r.leftOut).MatchString(a.LeftOut) {
			t.Errorf("expected %q among what the reader left out, got %v", r.leftOut, a)
		}
	}
}
