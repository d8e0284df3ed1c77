package saved

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/util/textfile"
)

// ReadPolicy reads a witness policy and returns what parse returns for its exact bytes. Usually parse
// is [proof.ParsePolicy] or [proof.ParseQuorum].
func ReadPolicy[T any](r io.Reader, parse func(text []byte) (T, error)) (T, error) {
	var none T
	f, err := read(r, MaxPolicy)
	if err != nil {
		return none, err
	}
	text := textfile.Normalize(f.text)
	if f.open {
		if err := inspectQuorum(text); err != nil {
			return none, err
		}
	}
	result, err := parse(text)
	if errors.Is(err, proof.ErrFormat) {
		return none, cmp.Or(inspectOther(text), err)
	}
	return result, err
}

// inspectQuorum refuses an unterminated last line "quorum NAME" if NAME is the start of a longer name.
// A policy is not signed, so nothing else would show that truncation has changed its quorum.
func inspectQuorum(text []byte) error {
	last := bytes.Fields(text[bytes.LastIndexByte(bytes.TrimSuffix(text, []byte("\n")), '\n')+1:])
	if len(last) != 2 || string(last[0]) != "quorum" {
		return nil
	}
	for line := range bytes.Lines(text) {
		words := bytes.Fields(line)
		if len(words) > 1 && slices.Contains([]string{"witness", "group"}, string(words[0])) && len(words[1]) > len(last[1]) && bytes.HasPrefix(words[1], last[1]) {
			return &DamageError{
				Line:   lineAt(text, len(text)-1),
				Cause:  fmt.Sprintf("the line has no line ending, so the quorum %.64q may be a truncated %.64q", last[1], words[1]),
				Advice: "check the name, and end the line with a newline",
			}
		}
	}
	return nil
}
