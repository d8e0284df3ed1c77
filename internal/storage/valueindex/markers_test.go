package valueindex

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/retain"
)

func TestRememberedMarkersGiveTheParsedFacts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	rows := newTermRows(&record.Genesis{Class: "main"}).(*termRows)
	marked := 0
	for range 5000 {
		key := fmt.Sprintf("%s%032x/%s/%s", retain.MarkerPrefix, 1+random.IntN(20), pick("people", "staff", "Not a class"),
			pick(retain.NoSubject, fmt.Sprintf("%032x", 7), `\",\"prev\":`))
		text := fmt.Appendf(nil, `{"op":"put","space":"00","key":"%s","value":"%v","size":0%s,"prev":%d,"skip":0,"n":2}`,
			key, record.IDOf(nil), pick("", `,"type":"text/plain"`, `,"type":"`+record.TypeReason+`"`), 1+random.IntN(1000))
		want, wantErr := parsedFactsOf(text)
		got, err := rows.factsOf(text)
		if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %+v (%v), parsed %+v (%v)", text, got, err, want, wantErr)
		}
		if got.marks != "" {
			marked++
		}
	}
	if marked < 2*len(rows.markers) {
		t.Errorf("only %d ops marked a key, with %d remembered", marked, len(rows.markers))
	}
}

func TestSkimmedPutsGiveTheParsedFacts(t *testing.T) {
	prefixes := []string{"", "k", ".gr", retain.LaneReceipts, retain.LaneResolutions, "a7 a0 ", "b12 ", `"\`}
	for _, space := range []byte{record.SpaceUser, record.SpaceSQL, record.SpaceTags} {
		for _, prefix := range prefixes {
			for _, end := range []string{"x", "\xff", "\xfe\xff\x00"} {
				op := record.Op{Kind: record.OpPut, Space: space, Key: []byte(prefix + end), Value: record.IDOf(nil), Type: "text/plain", N: 1}
				text, err := op.Append(nil)
				if err != nil {
					t.Fatal(err)
				}
				want, wantErr := parsedFactsOf(text)
				got, err := factsOf(text)
				got.table, want.table = max(got.table, 0), max(want.table, 0)
				if err != nil || wantErr != nil || !got.hasTermsOf(&want) || got.explains != want.explains {
					t.Errorf("%s: got %+v (%v), parsed %+v (%v)", text, got, err, want, wantErr)
				}
			}
		}
	}
}
