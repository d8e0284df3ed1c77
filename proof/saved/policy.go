package saved

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/proof"
	"graven/textfile"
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
	if !errors.Is(err, proof.ErrFormat) {
		return result, err
	}
	if f.open && len(text) > 0 && !contains(text, "quorum ", "quorum\t") {
		err = fmt.Errorf("%w (line %d has no line ending, so the file may be truncated)", err, lineAt(text, len(text)-1))
	}
	return none, firstOf(inspectContainer(text), inspectPolicy(text), err)
}

// inspectQuorum refuses an unterminated last line "quorum NAME" if NAME is the start of a longer name.
// A policy is not signed, so nothing else would show that truncation has changed its quorum.
func inspectQuorum(text []byte) error {
	last := bytes.Fields(text[bytes.LastIndexByte(bytes.TrimSuffix(text, []byte("\n")), '\n')+1:])
	if len(last) != 2 || string(last[0]) != "quorum" {
		return nil
	}
	for l := (lines{rest: text}); l.next(); {
		words := bytes.Fields(l.line)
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

// inspectPolicy explains the first line of a policy that has an unknown first word or a broken key.
func inspectPolicy(text []byte) error {
	l := lines{rest: text}
	for previous := l; l.next(); previous = l {
		words := bytes.FieldsFunc(l.line, func(r rune) bool { return r == ' ' || r == '\t' })
		if contains(l.line, "\r") {
			return lineEndings.at(l.number)
		}
		if len(words) == 0 || hasPrefix(words[0], "#") {
			continue
		}
		cause := inspectCharacters(bytes.Trim(l.line, " \t"))
		switch string(words[0]) {
		case "log", "witness":
			if slices.ContainsFunc(words, isVKey) {
				continue
			}
			if cause == intact && l.continues(isVKey) {
				return l.brokenOff()
			}
		case "group", "quorum":
			if cause == intact {
				continue
			}
		default:
			// Only free text, a list of members or a URL can be wrapped without breaking a key.
			continuable := hasPrefix(bytes.TrimLeft(previous.line, " \t"), "#", "group") || contains(l.line, "/")
			if cause == intact && continuable && len(previous.line) >= longLine {
				return previous.brokenOff()
			}
		}
		return cause.at(l.number)
	}
	return nil
}
