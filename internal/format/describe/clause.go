package describe

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"graven/internal/format/record"
)

// A clause is a phrase with the ops that it counts.
type clause struct {
	phrase  string
	args    []string // of the first op
	folder  string   // that the first args of all ops share; empty, or it ends with a slash
	count   int
	version uint64 // only meaningful if count is 1
}

func newClause(phrase string, args []string) *clause {
	c := &clause{phrase: phrase, args: args, count: 1}
	if len(args) > 0 {
		c.folder = folderOf(args[0])
	}
	return c
}

func folderOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

func (c *clause) plural() string { return c.phrase[strings.IndexByte(c.phrase, '|')+1:] }

// absorb counts another op, unless the plural would name something that is not true of that op.
func (c *clause) absorb(args []string) bool {
	for i, arg := range args {
		if arg != c.args[i] && strings.Contains(c.plural(), strconv.Itoa(i+1)+"}") {
			return false
		}
	}
	for c.folder != "" && !strings.HasPrefix(args[0], c.folder) {
		c.folder = folderOf(c.folder[:len(c.folder)-1])
	}
	c.count++
	return true
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

func (c *clause) text() string {
	form, _, _ := strings.Cut(c.phrase, "|")
	if c.count > 1 {
		form = c.plural()
	}
	return placeholder.ReplaceAllStringFunc(form, func(found string) string { return c.fill(strings.Trim(found, "{}")) })
}

func (c *clause) fill(name string) string {
	switch name {
	case "n":
		return withCommas(c.count)
	case "v":
		return strconv.FormatUint(c.version, 10)
	case "in", "to":
		if c.folder == "" {
			return ", including " + Quote(c.args[0])
		}
		return " " + name + " " + Quote(c.folder)
	}
	last := len(name) - 1
	arg := c.args[name[last]-'1']
	switch name[:last] {
	case "scope":
		return scopeText(arg)
	case "version":
		return scopeText("version:" + arg)
	}
	return Quote(arg)
}

func scopeText(scope string) string {
	r, args := match("scope", &record.Op{Key: []byte(scope)}) // the last rule matches anything
	return newClause(r.Put, args).text()
}

func withCommas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

var (
	plainName = regexp.MustCompile(`^[\w./@:+=#~-]+$`)
	wordOrNot = regexp.MustCompile(`[\pL\pM]+|[^\pL\pM]+`)
	latin     = regexp.MustCompile(`[A-Za-z]`)
)

// Quote makes a writer's text safe inside a sentence. It escapes what is invisible or could pass for the closing quote,
// and Cyrillic and Greek letters inside a Latin word.
func Quote(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	name = strings.ReplaceAll(strings.ReplaceAll(name, `\`, `\\`), `"`, `\"`)
	if !utf8.ValidString(name) {
		return `"` + escapeBytes(name) + `"`
	}
	return `"` + wordOrNot.ReplaceAllStringFunc(name, escapeWord) + `"`
}

func escapeBytes(name string) string {
	var text []byte
	for _, b := range []byte(name) {
		if b < ' ' || b > '~' {
			text = fmt.Appendf(text, `\x%02x`, b)
		} else {
			text = append(text, b)
		}
	}
	return string(text)
}

func escapeWord(word string) string {
	var text []byte
	isLatin := latin.MatchString(word)
	for i, r := range word {
		disguised := isLatin && unicode.In(r, unicode.Cyrillic, unicode.Greek)
		looseMark := i == 0 && unicode.IsMark(r)
		if disguised || looseMark || !legible(r) {
			text = fmt.Appendf(text, `\u{%x}`, r)
		} else {
			text = utf8.AppendRune(text, r)
		}
	}
	return string(text)
}

func legible(r rune) bool {
	if r <= '~' {
		return r >= ' '
	}
	if r == '‘' || r == '’' || r == '\u202f' { // Office and macOS put these into the names of files
		return true
	}
	likeQuote := r >= 0x2b0 && r <= 0x2ff // spacing modifier letters
	invisible := unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
	return !likeQuote && !invisible && unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.Pd, unicode.Sc)
}
