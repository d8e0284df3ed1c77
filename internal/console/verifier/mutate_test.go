package verifier

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dice make all choices of one log, so that its seed is enough to make it again.
type dice struct {
	*rand.Rand
	lie  string // the one sort of lie that is told now; empty: none
	told int    // lies so far
}

// lies says whether to tell a lie of this sort here. It is not told at each occasion, so that one
// lie does not always hide behind another.
func (d *dice) lies(sort string) bool {
	if d.lie != sort || d.IntN(3) > 0 {
		return false
	}
	d.told++
	return true
}

// tell is the text, or maybe a lie of this sort.
func (d *dice) tell(sort, text string) string {
	if d.lies(sort) {
		return d.mutate(text)
	}
	return text
}

// off is 0, or maybe a small lie of this sort.
func (d *dice) off(sort string) int {
	if d.lies(sort) {
		return pick(d, -1, 1)
	}
	return 0
}

func pick[T any](d *dice, among ...T) T { return among[d.IntN(len(among))] }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

func sum(s string) string {
	h := sha256.Sum256([]byte(s))
	return string(h[:])
}

func idOf(s string) string { return fmt.Sprintf("sha256:%x", sum(s)) }

// tagged is a line for each text, behind the tag.
func tagged(tag string, texts ...string) (lines string) {
	for _, text := range texts {
		lines += tag + text + "\n"
	}
	return lines
}

var (
	numbers = regexp.MustCompile(`\b\d+\b`)
	quoted  = regexp.MustCompile(`"[^"\n]*"`)
	member  = regexp.MustCompile(`,"\w+":("[^"]*"|\w+|\[[^\]]*\])`)
	encoded = regexp.MustCompile(`[A-Za-z0-9+/]{12,}=*`)

	oddNumbers = strings.Fields("[] null 0 1 2 00 01 -1 1.0 1e1 13 24 60 92 256 100001 9007199254740991 9007199254740992 9223372036854775807 9223372036854775808 18446744073709551616")
	oddTexts   = []string{
		"", " ", "\t", "\r", "\n", "\x00", "\x7f", "\u0085", "\u00a0", "\u2028", "\ufeff", "\ufffd", "\U0001F600", "\xff", "\xc0\x80", "\xed\xa0\x80",
		`\u0041`, `\u001f`, `\u001F`, `\u0085`, `\n`, `\"`, `\`, `"`, "+", "/", "=", "A", "a", "0", ",", "}", "]", "log", "6b", "ff", "tx", "commit", "constructor", "__proto__",
	}
	oddMembers = strings.Fields(`"space":"00" "class":"a" "enc":"a" "enc":"a/b" "type":"a" "if":{"absent":true} "if":{} "if":{"seq":99} "seq":0 "since":99 "present":true
		"limit":1 "reverse":true "compact":true "at":2 "to":"b" "from64":"/w==" "region":"a" "missing":"m" "missing":null "id":1 "NAME":"a" "other":[{}] "deep":[[[[[[[1]]]]]]]`)
)

// within changes one place that matches.
func (d *dice) within(text string, pattern *regexp.Regexp, change func(string) string) string {
	places := pattern.FindAllStringIndex(text, -1)
	if len(places) == 0 {
		return d.scratch(text)
	}
	at := pick(d, places...)
	return text[:at[0]] + change(text[at[0]:at[1]]) + text[at[1]:]
}

// scratch changes a few bytes, whatever they mean.
func (d *dice) scratch(s string) string {
	if s == "" {
		return pick(d, oddTexts...)
	}
	i := pick(d, 0, len(s)-1, d.IntN(len(s)), d.IntN(len(s)), d.IntN(len(s)))
	flipped, padded := string([]byte{s[i] ^ 1<<d.IntN(8)}), string([]byte{s[i] | 0x80, 0})
	return s[:i] + pick(d, flipped, flipped, padded, "", s[i:i+1]+pick(d, oddTexts...), pick(d, oddTexts...)+s[i:i+1]) + s[i+1:]
}

// mutate changes one thing in a line, mostly so that it still looks right.
func (d *dice) mutate(line string) string {
	switch d.IntN(6) {
	case 0, 1:
		return d.within(line, numbers, func(s string) string {
			n, _ := strconv.Atoi(s)
			return pick(d, fmt.Sprintf("%0*d", len(s), n+pick(d, -1, 1, 2)), pick(d, oddNumbers...))
		})
	case 2:
		return d.within(line, quoted, func(s string) string {
			long := strings.Repeat("a", pick(d, 32, 63, 255, 256, 1024)+d.IntN(2))
			return `"` + pick(d, d.scratch(s[1:len(s)-1]), pick(d, oddTexts...), long) + `"`
		})
	case 3:
		return d.within(line, member, func(s string) string {
			return pick(d, "", s+s, s+","+pick(d, oddMembers...), ","+pick(d, oddMembers...)+s)
		})
	case 4:
		return d.within(line, encoded, func(s string) string {
			raw, _ := base64.StdEncoding.DecodeString(s)
			return b64(d.scratch(string(raw)))
		})
	}
	return d.scratch(line)
}

// forge changes one line of a file, and makes its sum right again.
func (d *dice) forge(file string) string {
	lines := strings.Split(file, "\n")
	i, j := d.IntN(len(lines)), d.IntN(len(lines))
	switch d.IntN(10) {
	case 0:
		lines = slices.Delete(lines, i, i+1)
	case 1:
		lines = slices.Insert(lines, i, lines[pick(d, i, j)])
	case 2:
		lines[i], lines[j] = lines[j], lines[i]
	case 3:
		lines[2] = d.mutate(lines[2])
	default:
		lines[i] = d.mutate(lines[i])
	}
	file = strings.Join(lines, "\n")
	if head, rest, _ := strings.Cut(file, "\nsum "); len(rest) > 16 && strings.HasPrefix(file, "graven-proof") {
		return fmt.Sprintf("%s\nsum %.8x%s", head, sum(head+"\n"), rest[16:])
	}
	return file
}
