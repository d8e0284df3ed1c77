package block

import (
	"bytes"
	"testing"

	"graven/internal/storage/fsx"
)

// A block whose frames were forgotten is sealed with the same bytes. A whole, valid frame in the place of another one is
// still refused.
func TestSealAfterForgetOpen(t *testing.T) {
	list := []Artifact{art("a", 50), art("b", 50), art("c", 50), art("d", 50)}
	plain := openOn(t, fsx.NewMem())
	put(t, plain, "c", list...)
	want, err := plain.Seal("c", 0, len(list))
	must(t, err)

	mem := fsx.NewMem()
	s := openOn(t, mem)
	for i, a := range list {
		before := s.Mark()
		put(t, s, "c", a)
		s.ForgetOpen(before)
		if _, ok := s.inMemory("c", a.ID); !ok || s.classes["c"].artifacts.size() != 1 {
			t.Fatalf("after artifact %d, memory has %d", i, s.classes["c"].artifacts.size())
		}
	}
	name := "blocks/" + openName("c", 0)
	whole := content(t, mem, name)
	frame := func(a Artifact) []byte { return EncodeSection(Header{}, 1, []Artifact{a}) }
	write(t, mem, name, bytes.Replace(whole, frame(list[1]), frame(art("x", 50)), 1))
	_, err = s.Seal("c", 0, len(list))
	wants(t, err, ErrDamaged)

	write(t, mem, name, whole)
	got, err := s.Seal("c", 0, len(list))
	if must(t, err); got.ID != want.ID {
		t.Errorf("sealed as %v, expected %v", got.ID, want.ID)
	}
	must(t, s.Sealed(got))
}
