package verify

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

const usualLine = `{"record":12,"op":0,"time":"2027-01-02T10:58:13.958419793Z","action":"put","kind":"key","key":"a,b:}","version":1,` +
	`"latest":true,"size":256,"file":"files/000001/12-0-a_b.bin","stamped":"then","value_key":"k","reason":"why"}` + "\n"

func TestScanClaimsAgreesWithJSON(t *testing.T) {
	if _, ok := scanClaims(usualLine); !ok {
		t.Error("the usual line is not scanned")
	}
	pieces := append(strings.Fields(`" , : { } [ \ 0 - + . e _ R true false null 18446744073709551616 ,"op":7 ,"Op":7 ,"erased":1 ,"latest":false`), "", " ", "\n", "\xff")
	random := rand.New(rand.NewPCG(1, 2))
	for range 30_000 {
		line := usualLine
		for range 1 + random.IntN(2) {
			at := random.IntN(len(line))
			line = line[:at] + pieces[random.IntN(len(pieces))] + line[min(len(line), at+random.IntN(4)):]
		}
		if got, ok := scanClaims(line); ok {
			var expected claims
			if err := json.Unmarshal([]byte(line), &expected); err != nil || got != expected {
				t.Fatalf("%q gives %+v, expected %+v, %v", line, got, expected, err)
			}
		}
	}
}
