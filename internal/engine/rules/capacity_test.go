package rules

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/format/notice"
	"graven/internal/format/record"
)

func TestCapacityWarningsBeginAtHalf(t *testing.T) {
	streams := func(n int, more ...string) []string {
		p := &Policy{Policy: record.Policy{Once: more}}
		for i := range n {
			p.Once = append(p.Once, fmt.Sprintf("events/s%04d/", i))
		}
		return notice.Texts(p.CapacityWarnings())
	}
	origins := func(n int) []string {
		a := &Authority{}
		for range n {
			a = &Authority{Before: a}
			a.Predecessor = &record.Predecessor{}
		}
		return notice.Texts(a.CapacityWarnings())
	}
	for name, c := range map[string]struct {
		got  []string
		want string
	}{
		"499 streams":            {streams(499, "docs/"), ""},
		"500 streams":            {streams(500), "500 event streams"},
		"all streams write-once": {streams(500, "events/"), ""},
		"a policy below 2 MiB":   {notice.Texts((&Policy{Text: make([]byte, 2<<20-1)}).CapacityWarnings()), ""},
		"a policy of 2 MiB":      {notice.Texts((&Policy{Text: make([]byte, 2<<20)}).CapacityWarnings()), "2097152 bytes"},
		"49 origins":             {origins(49), ""},
		"50 origins":             {origins(50), "50 new origins"},
	} {
		if got := strings.Join(c.got, "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, expected %q", name, got, c.want)
		}
	}
}
