package tests

import (
	"bytes"
	"crypto/sha256"
	"encoding"
	"hash"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// stateOf returns the eight words of a hash in little-endian order.
func stateOf(t *testing.T, h hash.Hash) []byte {
	marshaled, err := h.(encoding.BinaryMarshaler).MarshalBinary()
	must(t, err)
	state := marshaled[len("sha\x03"):][:sha256.Size]
	for word := range slices.Chunk(state, 4) {
		slices.Reverse(word)
	}
	return state
}

func testSHA256(t *testing.T, program string) {
	memory := make([]byte, constantIn(t, "tests/testdata/sim_module.h", "MEMORY_BYTES"))
	_, _ = rand.NewChaCha8([32]byte{}).Read(memory) // it cannot fail
	running := sha256.New()
	copy(memory[1:], stateOf(t, running))
	lengths := []int{1 << 16, 200_003}
	for length := range 5 * sha256.BlockSize {
		lengths = append(lengths, length)
	}
	cmd := sanitized(t, program)
	for _, length := range lengths {
		cmd.Args = append(cmd.Args, strconv.Itoa(length))
	}
	var out bytes.Buffer
	cmd.Stdin, cmd.Stdout = bytes.NewReader(memory), &out
	must(t, cmd.Run())

	for _, length := range lengths {
		data := memory[len(memory)-length:]
		running.Write(data[:length-length%sha256.BlockSize])
		sum := sha256.Sum256(data)
		actual, expected := out.Next(2*sha256.Size), append(stateOf(t, running), sum[:]...)
		if !bytes.Equal(actual, expected) {
			t.Fatalf("%d bytes give the state and hash\n%x, expected\n%x", length, actual, expected)
		}
	}
}
