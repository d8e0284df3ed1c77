package server

import (
	"regexp"
	"strings"
	"unicode"
)

// plainPunctuation gives every apostrophe, quotation mark, dash and space the form that a keyboard has.
func plainPunctuation(r rune) rune {
	switch {
	case r == '`':
		return '\''
	case r >= ' ' && r <= '~':
		return r
	case strings.ContainsRune("‘’‚‛‹›´′ʹʻʼʽ＇", r):
		return '\''
	case unicode.Is(unicode.Quotation_Mark, r) || r == '″':
		return '"'
	case unicode.Is(unicode.Dash, r):
		return '-'
	case unicode.IsSpace(r):
		return ' '
	}
	return r
}

var (
	// A quotation mark that opens no phrase is part of a word.
	phraseOrWord = regexp.MustCompile(`"([^"]+)"|[^ ]+`)
	// A pattern such as "*.docx" or "*.xls?" ends with an extension.
	endsWithExtension = regexp.MustCompile(`\.[\pL\pN?]+$`)
	// Folding spells some letters with two, and "?" stands for those too.
	wildcards = strings.NewReplacer(`\*`, `.*`, `\?`, `(?:ss|ae|oe|.)`)
)

// parseNamePatterns splits a folded search text into the texts that a name must contain, and the patterns that it must match.
// A pattern starts at the start of a word. If it ends with an extension, so must the name: "*.doc" does not find "a.docx".
func parseNamePatterns(text string) (words []string, patterns []*regexp.Regexp, err error) {
	for _, term := range phraseOrWord.FindAllStringSubmatch(text, -1) {
		word, phrase := term[0], term[1]
		if phrase != "" {
			words = append(words, phrase)
			continue
		}
		if !strings.ContainsAny(word, "*?") {
			words = append(words, word)
			continue
		}
		source := wildcards.Replace(regexp.QuoteMeta(word))
		if first := []rune(word)[0]; unicode.IsLetter(first) || unicode.IsNumber(first) {
			source = `(?:^|[^\pL\pN])` + source
		}
		if endsWithExtension.MatchString(word) {
			source += "$"
		}
		pattern, err := regexp.Compile("(?s)" + source)
		if err != nil {
			return nil, nil, invalid("the pattern %.40q in query parameter name cannot be used: %v", word, err)
		}
		// Most names lack one of the fixed parts, and that is much faster to find out.
		words = append(words, strings.FieldsFunc(word, func(r rune) bool { return r == '*' || r == '?' })...)
		patterns = append(patterns, pattern)
	}
	return words, patterns, nil
}

// patternWork is what it can cost to match a key against patterns, in the units of [searchWork].
func patternWork(patterns []*regexp.Regexp, key []byte) (work int) {
	const stepsOfOneKey = 256
	for _, pattern := range patterns {
		work += len(pattern.String()) * len(key)
	}
	return work / stepsOfOneKey
}
