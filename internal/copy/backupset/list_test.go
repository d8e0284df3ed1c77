package backupset

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
)

func TestList(t *testing.T) {
	list := NewList("main", "finance.reads", "main", "finance")
	golden, err := os.ReadFile("testdata/vaults.txt")
	if err != nil || !bytes.Equal(list.Text(), golden) {
		t.Fatalf("the list is\n%s%v", list.Text(), err)
	}
	text := string(golden)
	for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), strings.TrimSpace(text), text + "\n\n"} {
		if got, err := ReadList(strings.NewReader(saved)); err != nil || !slices.Equal(got, list) {
			t.Errorf("%q: %v, %v", saved, got, err)
		}
	}
	for i := range len(text) - 1 {
		changed := []byte(text)
		changed[i] ^= 1
		for _, bad := range []string{text[:i], string(changed), text[:i] + text[i+1:]} {
			if _, err := ReadList(strings.NewReader(bad)); !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrUnsupported) {
				t.Errorf("%q: %v", bad, err)
			}
		}
	}
	if _, err := ReadList(bytes.NewReader(List{"main", "../up"}.Text())); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("a name that leaves the folder: %v", err)
	}
}
