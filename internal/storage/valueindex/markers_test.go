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
