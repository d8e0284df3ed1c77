package saved

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"

	"graven/internal/format/proof"
)

// DamageError reports a change to a file that cannot be undone. It wraps [proof.ErrFormat]. It says
// nothing about whether the original file was valid.
type DamageError struct {
	Line   int    // of the file, from 1
	Cause  string // what is wrong, in English
	Advice string // what to do about it
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("line %d: %s; %s", e.Line, e.Cause, e.Advice)
}

// Unwrap returns [proof.ErrFormat].
func (e *DamageError) Unwrap() error { return proof.ErrFormat }

// damage is the cause of a DamageError. internal/console/verifier/damage.js uses the same words, and a test
// compares them.
type damage string

const (
	empty       damage = "the file is empty"
	truncated   damage = "the file is truncated"
	reformatted damage = "the file is truncated, or was reformatted by a mail program or an editor"
	several     damage = "the file has more than one proof"
	signingKey  damage = "this is a signing key, which must stay private"
	badArmor    damage = "the armored proof is incomplete or was changed"
)

// at returns the error for the line of text that has the byte at offset.
func (d damage) at(text []byte, offset int) error {
	advice := "get the original file"
	switch d {
	case several:
		advice = "put each in a file of its own"
	case signingKey:
		advice = "check the name of the file"
	}
	return &DamageError{Line: lineAt(text, offset), Cause: string(d), Advice: advice}
}

// The shapes of lines. Those of a field and a signature are wider than the parser's, so that changed
// content keeps the parser's verdict.
const (
	headerLine    = `(?:graven-(?:proof|rows|proposal) |c2sp\.org/tlog-proof@v)\d+\n`
	fieldLine     = `[a-z]+ [\d ]*(?:\{(?:".*)?\}|[^\d {\n].*)?\n`
	hashLine      = `[A-Za-z0-9+/].{42}=\n`
	signatureLine = `— [^ \n]+ (?:[A-Za-z0-9+/]{4})*[A-Za-z0-9+/]{2}[A-Za-z0-9+/=]=\n`
)

var (
	header = regexp.MustCompile(`\A` + headerLine)
	// part is what may follow a header. The last alternative is a checkpoint up to its signatures.
	part = regexp.MustCompile(`\A(?:(` + signatureLine + `)|` + fieldLine + `(?:` + headerLine + `)?|` + hashLine + `|\n[^ \t\n].*\n\d+\n` + hashLine + `(?:.+\n)*\n)`)
)

// headerIndex returns the offset of the first header of a file in text, or -1. The space in it may
// have become a no-break space.
func headerIndex(text []byte) int {
	first := -1
	for _, header := range []string{"graven-proof 1", "c2sp.org/tlog-proof@v1", "graven-rows 1", "graven-rows 2", "graven-rows 3", "graven-proposal 1"} {
		for _, form := range [][]byte{[]byte(header), bytes.Replace([]byte(header), []byte(" "), []byte("\u00a0"), 1)} {
			if i := bytes.Index(text, form); i >= 0 {
				first, text = i, text[:i]
			}
		}
	}
	return first
}

// misfit returns the offset, at or after from, at which text stops having the layout of a proof, or -1.
func misfit(text []byte, from int) int {
	signed := false
	for from < len(text) {
		found := part.FindSubmatchIndex(text[from:])
		if found == nil {
			return from
		}
		from, signed = from+found[1], found[2] >= 0
	}
	if signed {
		return -1
	}
	return len(text) - 1
}

// inspectProof returns the error for a plain proof that has lost its layout, or nil.
func inspectProof(text []byte) error {
	start := headerIndex(text)
	if start < 0 || bytes.HasPrefix(text, []byte("graven-proposal 1\n")) {
		return inspectOther(text)
	}
	if first := header.Find(text); first != nil {
		start = misfit(text, len(first))
	}
	if start < 0 {
		return nil
	}
	return reformatted.at(text, start)
}

// inspectCheckpoint is inspectProof for a checkpoint.
func inspectCheckpoint(text []byte) error {
	if err := inspectOther(text); err != nil || header.Match(text) {
		return err
	}
	if at := misfit(append([]byte("\n"), text...), 0); at >= 0 { // as in a proof, after a blank line
		return reformatted.at(text, max(at-1, 0))
	}
	return nil
}

// inspectOther returns the error for an empty file or a signing key, which a parser's error would quote.
func inspectOther(text []byte) error {
	if len(text) == 0 {
		return empty.at(text, 0)
	}
	if at := bytes.Index(text, []byte(signingKeyPrefix)); at >= 0 {
		return signingKey.at(text, at)
	}
	return nil
}

// mayBeDamage reports whether a change in transit can explain err. Any other error is a verdict on a
// file that parsed, and may be evidence against the log, so nothing must replace it.
func mayBeDamage(err error) bool {
	for _, verdict := range []error{proof.ErrUnknownVersion, proof.ErrTooLarge, proof.ErrDamaged, proof.ErrProof, proof.ErrQuorum, proof.ErrTooOld, proof.ErrSubject} {
		if errors.Is(err, verdict) {
			return false
		}
	}
	return err != nil
}

// endsInsideSignature reports whether the last line is a signature that lacks its end. With a final
// newline added, the rest of an unknown key's signature would be well formed, and go unnoticed. The
// signatures of Ed25519 and ML-DSA-44 all end with padding, in notes and in proposals.
func endsInsideSignature(text []byte) bool {
	text = bytes.TrimSuffix(text, []byte("\n"))
	last := text[bytes.LastIndexByte(text, '\n')+1:]
	signature := last[bytes.LastIndexByte(last, ' ')+1:]
	isSignature := bytes.HasPrefix(last, []byte("— ")) || bytes.HasPrefix(last, []byte("sig "))
	return isSignature && (len(signature)%4 != 0 || !bytes.HasSuffix(signature, []byte("=")))
}

// lineAt returns the number of the line that holds the byte at offset.
func lineAt(text []byte, offset int) int { return bytes.Count(text[:offset], []byte("\n")) + 1 }
