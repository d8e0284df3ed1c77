// Package savedtest has the forms in which text files reach Graven, for the tests of everything that
// reads such files. docs/prove/proofs.md lists them.
package savedtest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"html"
	"mime/quotedprintable"
	"regexp"
	"strings"
	"unicode/utf16"
)

// Form is a change that a file undergoes between two people.
type Form struct {
	Name   string
	Change func(clean string) string
	// Cause matches the error for a file that is refused in this form. It is empty if every reader
	// must accept the form.
	Cause string
}

// Names reports whether an error message names the form's cause.
func (f Form) Names(message string) bool {
	return f.Cause != "" && regexp.MustCompile(f.Cause).MatchString(message)
}

// Reversible returns the forms that every reader must accept.
func Reversible() []Form {
	crlf, bom := replace("\n", "\r\n"), prefix("\ufeff")
	open := func(s string) string { return strings.TrimSuffix(s, "\n") }
	return []Form{
		{Name: "byte order mark", Change: bom},
		{Name: "CRLF", Change: crlf},
		{Name: "CRLF after the first line", Change: func(s string) string { return strings.Replace(crlf(s), "\r\n", "\n", 1) }},
		{Name: "no final newline", Change: open},
		{Name: "CRLF cut by a shell", Change: func(s string) string { return open(crlf(s)) }},
		{Name: "trailing blank lines", Change: suffix("\n \t\n\r\n")},
		{Name: "Notepad", Change: func(s string) string { return bom(crlf(open(s))) }},
		{Name: "UTF-16LE", Change: func(s string) string { return toUTF16(binary.LittleEndian, bom(crlf(s+"\n"))) }},
		{Name: "UTF-16BE", Change: func(s string) string { return toUTF16(binary.BigEndian, bom(s)) }},
	}
}

// Unreadable matches the errors about a file that does not parse: those of package saved, and of the parsers.
const Unreadable = `line \d+: .*truncated|malformed|expected`

// Damaging returns the forms that cannot be undone. A reader must give the clean file's result, which
// it can if the format allows the change, or else say that it cannot read the file.
func Damaging() []Form {
	return []Form{
		{"wrapped at 72", Wrap(72, false), Unreadable},
		{"wrapped at 50", Wrap(50, false), Unreadable},
		{"wrapped at spaces", Wrap(72, true), Unreadable},
		{"quoted-printable", QuotedPrintable, Unreadable},
		{"quoted", EachLine("> ", ""), Unreadable},
		{"indented", EachLine("    ", ""), Unreadable},
		{"trailing spaces", EachLine("", " "), Unreadable},
		{"CR", replace("\n", "\r"), Unreadable},
		{"CRLF twice", replace("\n", "\r\r\n"), Unreadable},
		{"double spacing", replace("\n", "\n\n"), Unreadable},
		{"no blank lines", replace("\n\n", "\n"), Unreadable},
		{"leading blank line", prefix("\n"), Unreadable},
		{"hyphen", replace("—", "-"), Unreadable},
		{"two hyphens", replace("—", "--"), Unreadable},
		{"read as Windows-1252", replace("—", "â€”"), Unreadable},
		{"read as code page 437", replace("—", "ΓÇö"), Unreadable},
		{"saved as Windows-1252", replace("—", "\x97"), Unreadable},
		{"saved as ASCII", replace("—", "???"), Unreadable},
		{"curly quotes", func(s string) string { return regexp.MustCompile(`"([^"\n]*)"`).ReplaceAllString(s, "“$1”") }, Unreadable},
		{"no-break spaces", replace(" ", "\u00a0"), Unreadable},
		{"zero-width spaces", EachLine("\u200b", ""), Unreadable},
		{"HTML page", func(s string) string { return "<html><body><pre>" + html.EscapeString(s) + "</pre></body></html>\n" }, Unreadable},
		{"HTML line breaks", EachLine("", "<br>"), Unreadable},
		{"RTF", func(s string) string { return `{\rtf1\ansi ` + EachLine("", `\par`)(s) + "}" }, Unreadable},
		{"UTF-16 without a mark", func(s string) string { return toUTF16(binary.LittleEndian, s) }, "UTF-16 without a byte order mark"},
		{"half a UTF-16 character", func(s string) string { return toUTF16(binary.LittleEndian, "\ufeff"+s) + "x" }, "not valid UTF-16"},
		{"cut near the end", func(s string) string { return s[:len(s)-len("abcd\n")] }, Unreadable},
		{"cut in half", func(s string) string { return s[:len(s)/2] }, Unreadable},
		{"empty", func(string) string { return "" }, "is empty"},
	}
}

// Surrounding returns the forms that add text around a plain proof.
func Surrounding() []Form {
	return []Form{
		{"greeting", prefix("Here it is:\n\n"), Unreadable},
		{"mail signature", suffix("\n-- \nAda\n"), Unreadable},
		{"twice", func(s string) string { return s + s }, Unreadable},
		{"JSON", func(s string) string {
			text, _ := json.Marshal(map[string]string{"proof": s}) // strings always marshal
			return string(text)
		}, Unreadable},
	}
}

// Mail returns the forms, beyond the reversible ones, in which an armored proof must be accepted.
func Mail() []Form {
	message := func(s string) string {
		return "Subject: Re: BEGIN the audit\n\nHere it is — “as promised”:\n\n" + s + "\n-- \nAda\n"
	}
	return []Form{
		{Name: "as written", Change: prefix("")},
		{Name: "in a message", Change: message},
		{Name: "wrapped at 50", Change: Wrap(50, false)},
		{Name: "one word a line", Change: replace(" ", "\n")},
		{Name: "joined", Change: replace("\n", " ")},
		{Name: "indented", Change: EachLine("\t  ", " ")},
		{Name: "quoted twice and wrapped", Change: func(s string) string { return EachLine("> ", "")(Wrap(60, true)(EachLine("> ", "")(message(s)))) }},
		{Name: "no-break spaces", Change: func(s string) string { return replace(" ", "\u00a0")(EachLine("  ", "")(s)) }},
		{Name: "quoted-printable", Change: func(s string) string { return QuotedPrintable(message(s)) }},
		{Name: "double spacing", Change: replace("\n", "\n\n")},
		{Name: "CR", Change: replace("\n", "\r")},
		{Name: "in a web page", Change: func(s string) string { return "<html><pre>" + s + "</pre></html>" }},
	}
}

// DamagedArmor returns the forms in which an armored proof must be refused.
func DamagedArmor() []Form {
	without := func(n int) func(string) string {
		return func(s string) string {
			lines := strings.SplitAfter(s, "\n")
			return strings.Join(append(lines[:n], lines[n+1:]...), "")
		}
	}
	return []Form{
		{"twice", func(s string) string { return s + s }, `line \d+: the file has more than one proof`},
		{"after a plain proof", prefix("See:\ngraven-proof 1\nclaim absent\n"), "line 4: the file has more than one proof"},
		{"cut in half", func(s string) string { return s[:len(s)/2] }, `line \d+: the file is truncated`},
		{"no BEGIN", without(0), `line \d+: the armored proof is incomplete`},
		{"first line lost", without(1), "line 1: the armored proof is incomplete"},
		{"hyphens corrected", replace("-----", "—-"), "line 1: the armored proof is incomplete"},
		{"HTML line breaks", EachLine("", "<br>"), "line 1: the armored proof is incomplete"},
		{"ellipsis", func(s string) string { return s[:100] + "[…]" + s[100:] }, "line 3: the armored proof is incomplete"},
	}
}

// Wrap breaks lines that are longer than width bytes: anywhere, or only at spaces as mail programs do.
func Wrap(width int, atSpaces bool) func(string) string {
	return func(s string) string {
		var out strings.Builder
		for line := range strings.Lines(s) {
			for len(line) > width+1 {
				at, skip := width, 0
				if atSpaces {
					if at, skip = strings.LastIndexByte(line[:width], ' '), 1; at <= 0 {
						if at = strings.IndexByte(line[1:], ' ') + 1; at == 0 {
							break
						}
					}
				}
				out.WriteString(line[:at] + "\n")
				line = line[at+skip:]
			}
			out.WriteString(line)
		}
		return out.String()
	}
}

// EachLine puts text before and after every line.
func EachLine(before, after string) func(string) string {
	return func(s string) string {
		var out strings.Builder
		for line := range strings.Lines(s) {
			out.WriteString(before + strings.TrimSuffix(line, "\n") + after + "\n")
		}
		return out.String()
	}
}

// QuotedPrintable encodes text as in the source of a mail message.
func QuotedPrintable(s string) string {
	var out bytes.Buffer
	w := quotedprintable.NewWriter(&out)
	_, _ = w.Write([]byte(s)) // a buffer does not fail
	_ = w.Close()
	return out.String()
}

func replace(old, with string) func(string) string {
	return func(s string) string { return strings.ReplaceAll(s, old, with) }
}

func prefix(text string) func(string) string { return func(s string) string { return text + s } }
func suffix(text string) func(string) string { return func(s string) string { return s + text } }

func toUTF16(order binary.AppendByteOrder, s string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}
