package postgres

import "testing"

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
