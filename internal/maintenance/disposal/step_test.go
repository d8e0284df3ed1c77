package disposal

import (
	"errors"
	"slices"
	"testing"

	"graven/internal/engine/base"
)

func TestStepOutlastsABusyWriter(t *testing.T) {
	overtaken := func(item int) bool { return item%10 != 0 }
	var items, done []int
	for i := range 40 {
		items = append(items, i)
	}
	s := step[int]{
		commit: func(some []int) error {
			if slices.ContainsFunc(some, overtaken) {
				return base.ErrConflict
			}
			done = append(done, some...)
			return nil
		},
		review: func(some []int) ([]int, error) {
			i := slices.IndexFunc(some, overtaken)
			return slices.Concat(some[:i], some[i+1:]), nil
		},
	}
	if err := s.run(items); err != nil || !slices.Equal(done, []int{0, 10, 20, 30}) {
		t.Errorf("committed %v, with the error %v", done, err)
	}
	s.review = func(some []int) ([]int, error) { return some, nil }
	if err := s.run(items); !errors.Is(err, base.ErrConflict) {
		t.Errorf("a refusal that no item explains gives %v", err)
	}
}
