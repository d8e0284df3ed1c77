// Package tests checks the appliance without the SDK or QEMU: its access policy, and its portable C code, which runs on
// Linux against the simulations in testdata.
package tests

import (
	"go/constant"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// source returns a file, whose path is relative to the folder sel4.
func source(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", path))
	must(t, err)
	return string(text)
}

// extract returns the groups of a pattern's first match in a source file.
func extract(t *testing.T, path, pattern string) []string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(source(t, path))
	if match == nil {
		t.Fatalf("nothing in %s matches %s", path, pattern)
	}
	return match[1:]
}

// number evaluates an expression of literals, such as 64 << 10 or 0x20_0000.
func number(t *testing.T, expression string) int64 {
	t.Helper()
	result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, expression)
	must(t, err)
	n, _ := constant.Int64Val(result.Value)
	return n
}

// constantIn returns the value of a constant in a file of C or Go.
func constantIn(t *testing.T, path, name string) int64 {
	t.Helper()
	return number(t, extract(t, path, `\b`+name+` += ([^,}\n]+)`)[0])
}

// peerNumbers returns enum peer, with the names in lower case, as appliance.system has them.
func peerNumbers(t *testing.T) map[string]int64 {
	t.Helper()
	numbers := map[string]int64{}
	for i, name := range strings.Split(extract(t, "lib/domain.h", `enum peer \{([\w\s,]+),\s*PEERS\s*\}`)[0], ",") {
		numbers[strings.ToLower(strings.TrimSpace(name))] = int64(i)
	}
	return numbers
}
