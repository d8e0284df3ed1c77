package vault_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"graven/internal/engine/vault"
)

func TestBytesOfEachEqualsBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 200 {
		values := make([][]byte, n)
		for i := range values {
			if random.IntN(8) > 0 {
				values[i] = bytes.Repeat([]byte{byte(i)}, random.IntN(700))
			}
		}
		each := vault.BytesOfEach(n, func(i int) []byte { return values[i] })
		for i := 0; i < n; i += 1 + random.IntN(2) { // deletes and conditions ask for none
			if got, want := each(i), vault.Bytes(values[i]); !reflect.DeepEqual(got, want) {
				t.Fatalf("value %d of %d has the id %v, want %v", i, n, got.ID(), want.ID())
			}
		}
	}
}
