package scrub_test

import (
	"bytes"
	"path"
	"regexp"
)

// encodedBody captures a hash, key or signature in text, without its first characters, which may name a key or an
// algorithm, and its last, which may have unused bits.
var encodedBody = regexp.MustCompile(`[\w+/]{8}([\w+/]{32,})[\w+/]{2}`)

// hashedBytes reports for each byte of a file whether only a hash, checksum or signature judges it, so that all its
// bits fail in the same way. That is not so for headers, footers, and lengths that are used before such a check.
func hashedBytes(file string, content []byte) []bool {
	hashed := make([]bool, len(content))
	set := func(from, to int) {
		for i := from; i < to; i++ {
			hashed[i] = true
		}
	}
	const segmentFooter = 80
	afterHeader := bytes.IndexByte(content, '\n') + 1
	switch path.Ext(file) {
	case ".jsonl":
		set(afterHeader, len(content)-1)
	case ".seg":
		set(afterHeader, len(content)-segmentFooter)
	default:
		for _, match := range encodedBody.FindAllSubmatchIndex(content, -1) {
			set(match[2], match[3])
		}
	}
	return hashed
}
