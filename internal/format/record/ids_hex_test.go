package record

import (
	"encoding/hex"
	"testing"
)

func TestIDHasTheDigitsOfPackageHex(t *testing.T) {
	for first := range 256 {
		var id ID
		for i := range id {
			id[i] = byte(first + 37*i)
		}
		if got, want := string(id.Append([]byte("x"))), "xsha256:"+hex.EncodeToString(id[:]); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}
