package client_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"graven/internal/format/record/retention"
)

func TestErasureNamesUnfinishedUploads(t *testing.T) {
	s, value := serveRetention(t), plaintext(2<<20)
	s.Put("a", plaintext(10), "people", "ann")
	expect := func(named bool) {
		t.Helper()
		r, err := s.c.Retention().Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", DryRun: true})
		s.Must(err)
		if strings.Contains(fmt.Sprint(r.Warnings), "unfinished HTTP uploads (1)") != named {
			t.Errorf("the report warns %q", r.Warnings)
		}
	}
	expect(false)
	tx := s.tx(s.c, "b", bytes.NewReader(value), len(value), "ann")
	expect(true)
	_, err := s.c.Commit(t.Context(), tx)
	s.Must(err)
	expect(false)
}
