package saved

import (
	"bytes"
	"fmt"

	"graven/proof"
)

// DamageError reports a change to a file that cannot be undone. It wraps [proof.ErrFormat]. The cause
// is inferred from the text, so it says nothing about whether the original file was valid.
type DamageError struct {
	Line   int    // of the file, from 1
	Cause  string // what happened, in English
	Advice string // what to do about it
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("line %d: %s; %s", e.Line, e.Cause, e.Advice)
}

// Unwrap returns [proof.ErrFormat].
func (e *DamageError) Unwrap() error { return proof.ErrFormat }

// damage is the cause of a DamageError. console/verifier/saved.js uses the same words, and a test
// compares them.
type damage string

const (
	intact          damage = ""
	empty           damage = "the file is empty"
	truncated       damage = "the file is truncated"
	wrapped         damage = "the line was wrapped"
	quotedPrintable damage = "the text is encoded as quoted-printable"
	quoted          damage = `the line is quoted with ">"`
	indented        damage = "the line is indented"
	trailingSpace   damage = "the line ends with white space"
	lineEndings     damage = "the line endings are neither LF nor CRLF"
	blankLines      damage = "blank lines were added or removed"
	hyphen          damage = "the em dash before the signature was replaced by a hyphen"
	charset         damage = "the em dash before the signature was garbled by a wrong character encoding"
	curlyQuotes     damage = "the line has curly quotes"
	noBreakSpace    damage = "the line has a no-break space"
	invisible       damage = "the line has an invisible character"
	html            damage = "the text is HTML"
	richText        damage = "the file is an RTF, PDF or Word document"
	inJSON          damage = "the text is inside JSON"
	inQuotes        damage = "the key is in quotation marks"
	textBefore      damage = "other text comes before the content"
	textAfter       damage = "other text follows the content"
	several         damage = "the file has more than one proof or checkpoint"
	signingKey      damage = "this is a signing key, which must stay private"
	malformed       damage = "the line does not follow the format"
	boundary        damage = "the five hyphens around BEGIN or END were changed"
	noBegin         damage = "the armored proof has no BEGIN line"
	notBase64       damage = "the armored proof has a character that is not base64"
	incomplete      damage = "the armored proof is incomplete or was changed"
)

// at returns the error for a line, or nil if the line is intact.
func (d damage) at(line int) error {
	if d == intact {
		return nil
	}
	return &DamageError{Line: line, Cause: string(d), Advice: d.advice()}
}

func (d damage) advice() string {
	switch d {
	case empty, truncated, noBegin, incomplete:
		return "get the complete file"
	case quotedPrintable:
		return "save the text from a mail program, not from the source of the message"
	case lineEndings:
		return "save the file with LF or CRLF line endings"
	case html, richText:
		return "get the original file, as plain text"
	case inJSON:
		return "extract it with jq -r, or create the file without -o json"
	case inQuotes:
		return "remove them"
	case textBefore, textAfter:
		return "remove that text"
	case signingKey:
		return "check the name of the file"
	case several:
		return "put each in a file of its own"
	}
	return "get the original file"
}

func truncatedAtEnd(text []byte) error { return truncated.at(lineAt(text, len(text)-1)) }

// inspectContainer recognizes a file that is not plain text at all.
func inspectContainer(text []byte) error {
	start := bytes.TrimLeft(text, " \t\n")
	switch {
	case len(start) == 0:
		return empty.at(1)
	case hasPrefix(start, `{\rtf`, "%PDF-", "PK\x03\x04"):
		return richText.at(1)
	case hasPrefix(bytes.ToLower(start[:min(len(start), 16)]), "<!doctype", "<html", "<head", "<meta", "<body", "<pre", "<div", "<span", "<p>", "<p "):
		return html.at(1)
	}
	return nil
}

// inspectCharacters looks for the traces that mail programs and word processors leave in a line. They
// can also occur in the name of a key, so it is only for lines that are known to be wrong.
func inspectCharacters(line []byte) damage {
	switch {
	case hasPrefix(line, "=E2=80=94") || hasSuffix(line, "=3D", "=20"):
		return quotedPrintable
	case hasPrefix(bytes.TrimLeft(line, " \t"), ">"):
		return quoted
	case contains(line, "<br", "</", "&quot;", "&gt;", "&nbsp;", "&mdash;", "&#"):
		return html
	case contains(line, "\r"):
		return lineEndings
	case contains(line, "\u00a0", "\u202f"):
		return noBreakSpace
	case hasPrefix(line, " ", "\t"):
		return indented
	case contains(line, "{“"): // in the JSON itself, so not in the name of a key
		return curlyQuotes
	case contains(line, "\u200b", "\u00ad", byteOrderMark, "\x00", "\x1a"):
		return invisible
	case contains(line, "“", "”", "„", "‘", "’"):
		return curlyQuotes
	case hasSuffix(line, " ", "\t"):
		return trailingSpace
	}
	return intact
}

// breakOf says what broke off a line that other lines follow. Quoted-printable ends a line of at most
// 76 characters with "=" (RFC 2045, section 6.7).
func breakOf(line []byte) damage {
	if len(line) > 72 && len(line) <= 76 && hasSuffix(line, "=") {
		return quotedPrintable
	}
	return wrapped
}

func hasPrefix(text []byte, parts ...string) bool { return matches(bytes.HasPrefix, text, parts) }
func hasSuffix(text []byte, parts ...string) bool { return matches(bytes.HasSuffix, text, parts) }
func contains(text []byte, parts ...string) bool  { return matches(bytes.Contains, text, parts) }

func matches(match func(text, part []byte) bool, text []byte, parts []string) bool {
	for _, part := range parts {
		if match(text, []byte(part)) {
			return true
		}
	}
	return false
}
