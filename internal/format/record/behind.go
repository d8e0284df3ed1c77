package record

import "bytes"

// KeyBehind returns the least key that is greater than another one; false if there is none.
func KeyBehind(key []byte) (next []byte, ok bool) {
	if len(key) < MaxKey {
		return append(bytes.Clone(key), 0), true
	}
	cut := len(bytes.TrimRight(key, "\xff"))
	if cut == 0 {
		return nil, false
	}
	next = bytes.Clone(key[:cut])
	next[cut-1]++
	return next, true
}
