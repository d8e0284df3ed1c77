package vaulttest

import (
	"fmt"
	"strings"
)

// Fill writes some blocks full.
func (s *Script) Fill(key string) {
	s.T.Helper()
	for i := range 40 {
		s.Group(Put(fmt.Sprint(key, i), strings.Repeat("y", 40)+fmt.Sprint(key, i)))
		s.Settle()
	}
}
