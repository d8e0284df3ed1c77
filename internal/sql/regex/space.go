package regex

import (
	"regexp"
	"strings"
	"sync"
)

var classesAndEscapes = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?s)` + bracketed + `|\\.`) })

// WithVerticalTab replaces \s and \S by named classes. PostgreSQL counts the vertical tab as a space, and package
// regexp does so only in those classes.
func WithVerticalTab(pattern string) string {
	if !strings.Contains(pattern, `\s`) && !strings.Contains(pattern, `\S`) {
		return pattern
	}
	named := strings.NewReplacer(`\\`, `\\`, `\s`, "[:space:]", `\S`, "[:^space:]")
	return classesAndEscapes().ReplaceAllStringFunc(pattern, func(atom string) string {
		if atom == `\s` || atom == `\S` {
			atom = "[" + atom + "]"
		}
		return named.Replace(atom)
	})
}
