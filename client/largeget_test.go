package client_test

import (
	"bytes"
	"fmt"
	"testing"

	"graven/record"
)

func TestGetReadsAValueThatNoAnswerHolds(t *testing.T) {
	s := serveRetention(t)
	for _, class := range []string{"", "people"} {
		for _, size := range []int{3<<20 - 100, 3 << 20, 3<<20 + 1} {
			key, want := fmt.Sprint(class, size), plaintext(size)
			s.Put(key, want, class, "")
			f, err := s.c.Get(t.Context(), []byte(key), record.Moment{})
			if err != nil || !bytes.Equal(f.Content, want) {
				t.Fatalf("Get of %s fails: %v", key, err)
			}
			if class != "" && record.IDOf(f.Key.Encrypt(want)) != f.Value {
				t.Errorf("the key of %s does not fit its proof", key)
			}
		}
	}
}
