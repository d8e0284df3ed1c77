package main

import (
	"strings"
	"testing"
)

func TestCheckOrigin(t *testing.T) {
	for _, origin := range []string{"", "example.com/ledger", "a-b.example/c_d/1"} {
		if err := checkOrigin(origin); err != nil {
			t.Errorf("%q: %v", origin, err)
		}
	}
	for _, origin := range []string{"a b", "a+b", "a\nb", "a\x00b", "a\x7fb", "a\xffb", "exämple.com", strings.Repeat("a", 450)} {
		if checkOrigin(origin) == nil {
			t.Errorf("%q was accepted", origin)
		}
	}
}
