package postgres

import (
	"strings"
	"testing"

	"graven/internal/format/record"
)

func TestParseClaim(t *testing.T) {
	t.Parallel()
	const all = "the whole message"
	for text, want := range map[string]claim{
		`{"actor": "al", "Reason": "x"}`:              {"al", "x"},
		`{"actor": "al", "reason": null}`:             {"al", ""},
		`{"actor" : 9007199254740993 , "reason": 88}`: {"9007199254740993", "88"},
		`{"actor": "al", "reason": "x", "ticket": 5}`: {"al", all},
		`{"actor": "al", "reason": {"ticket": 5}}`:    {"al", all},
		`{"actor": ["al"]}`:                           {"", all},
		`{"actor": "al"`:                              {"", all},
	} {
		if want.Reason == all {
			want.Reason = text
		}
		if got := parseClaim([]byte(text)); got != want {
			t.Errorf("%s gives %q, expected %q", text, got, want)
		}
	}
}

// Any user of the source chooses the name, so one that a transaction refuses would stop the ingest.
func TestEveryClaimedNameCanBeCommitted(t *testing.T) {
	for _, name := range []string{" ", "\u200b", "\n", strings.Repeat("\u200b", record.MaxName) + "ann"} {
		if err := record.CheckAuthorship(claimedName(name), ""); err != nil {
			t.Errorf("%+q: %v", name, err)
		}
	}
}
