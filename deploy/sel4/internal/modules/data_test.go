package main

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
)

const (
	// The sections before the data have one page of memory. The one after it is a custom section.
	beforeData = "\x00asm\x01\x00\x00\x00" + "\x05\x03\x01\x00\x01"
	afterData  = "\x00\x05\x03abc\x0b"
)

// leb encodes a number that is not negative. The result is valid as signed and as unsigned LEB128.
func leb(n int) string {
	if n < 64 {
		return string([]byte{byte(n)})
	}
	return string([]byte{byte(n) | 0x80}) + leb(n>>7)
}

func segment(offset int, content string) string {
	return "\x00\x41" + leb(offset) + "\x0b" + leb(len(content)) + content
}

func withData(section string) string { return beforeData + "\x0b" + leb(len(section)) + section }

func memoryInWazero(t *testing.T, module []byte) []byte {
	t.Helper()
	runtime := wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
	defer runtime.Close(t.Context())
	instance, err := runtime.Instantiate(t.Context(), module)
	if err != nil {
		t.Fatal(err)
	}
	memory, _ := instance.Memory().Read(0, instance.Memory().Size())
	return bytes.Clone(memory)
}

// The segments are in any order, and may overlap or be empty.
func TestJoinedDataGivesTheSameMemory(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	r := rand.New(source)
	for count := range 140 {
		section := leb(count)
		for range count {
			content := make([]byte, r.IntN(300)>>r.IntN(8))
			_, _ = source.Read(content) // it never fails
			section += segment(r.IntN(65_000)>>r.IntN(16), string(content))
		}
		module := []byte(withData(section) + afterData)
		expected := memoryInWazero(t, module)
		joined, err := joinData(module)
		if err != nil || !bytes.Equal(memoryInWazero(t, joined), expected) {
			t.Fatalf("%d segments give another memory: %v", count, err)
		}
	}
}

func TestJoinDataChangesNothingElse(t *testing.T) {
	got, err := joinData([]byte(withData("\x02"+segment(1, "a")+segment(3, "b")) + afterData))
	if expected := withData("\x01"+segment(0, "\x00a\x00b")) + afterData; err != nil || string(got) != expected {
		t.Errorf("got %q and %v, expected %q", got, err, expected)
	}
}

func TestJoinDataRefusesOtherLayouts(t *testing.T) {
	section := "\x02" + segment(1, "a") + segment(300, strings.Repeat("b", 130))
	modules := []string{
		strings.Replace(withData(section), "asm\x01", "asm\x02", 1),
		withData("\x01\x01\x01a"),             // a passive segment
		withData("\x01\x00\x23\x00\x0b\x01a"), // an offset in a global
		withData("\x01" + segment(1<<30, "a")),
	}
	for length := range len(section) {
		modules = append(modules, withData(section[:length]))
	}
	for length := range len(withData(section)) {
		modules = append(modules, withData(section)[:length])
	}
	for _, module := range modules {
		if _, err := joinData([]byte(module)); !errors.Is(err, errUnexpected) {
			t.Errorf("%q: got %v", module, err)
		}
	}
}
