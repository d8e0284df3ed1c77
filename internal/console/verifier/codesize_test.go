package verifier

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// codeSize returns the size of JavaScript sources in one stream of gzip -9, without comments and without the white
// space between tokens. So neither deleting an explanation nor joining lines makes room for code.
func codeSize(t *testing.T, sources ...string) int {
	t.Helper()
	var packed bytes.Buffer
	w := must(gzip.NewWriterLevel(&packed, gzip.BestCompression))
	for _, source := range sources {
		tokens, err := jsTokens(source)
		if err != nil {
			t.Fatal(err)
		}
		must(w.Write([]byte(strings.Join(tokens, ""))))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return packed.Len()
}

var (
	jsSkipped = regexp.MustCompile(`^(?:\s+|//.*|/\*(?s:.*?)\*/)`)
	jsString  = regexp.MustCompile(`^(?s:"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')`)
	jsRegexp  = regexp.MustCompile(`^/(?:\\.|\[(?:\\.|[^]\\\n])*]|[^/[\\\n])+/\w*`)
	// jsTemplate matches from a backtick or the end of a substitution to the next backtick or substitution.
	jsTemplate = regexp.MustCompile(`^(?s:.(?:\\.|[^\\])*?(?:\x60|\$\{))`)
	jsOther    = regexp.MustCompile(`^(?:\d[\w.]*|[\w$#[:^ascii:]]+|\+\+|--|\.\.\.|.)`)
	// jsOperator matches the tokens that an operand may follow. It takes a closing brace for the end of a block,
	// because dividing an object or a function makes no sense.
	jsOperator = regexp.MustCompile(`^(?:[-+*/%&|^~!<>=?:;,([{}]|\.\.\.|await|case|default|delete|do|else|in|instanceof|new|of|return|throw|typeof|void|yield)$`)
)

// jsTokens splits JavaScript, and drops comments and white space. Most operators are split into single characters.
func jsTokens(source string) (tokens []string, err error) {
	var context jsContext
	for source != "" {
		if skipped := jsSkipped.FindString(source); skipped != "" {
			source = source[len(skipped):]
			continue
		}
		token := context.pattern(source[0]).FindString(source)
		if token == "" || strings.HasPrefix(source, "/*") {
			return nil, fmt.Errorf("the literal or comment at %.40q has no end", source)
		}
		context.advance(token)
		tokens = append(tokens, token)
		source = source[len(token):]
	}
	if len(context.open) > 0 {
		return nil, fmt.Errorf("the brackets %q are not closed", context.open)
	}
	return tokens, nil
}

// jsContext decides whether a slash starts a regular expression, and whether a brace resumes a template.
type jsContext struct {
	open         []string // "(", "{", "${", or "if(" for the head of any statement
	previous     string
	afterOperand bool
}

func (c *jsContext) inside(bracket string) bool {
	return len(c.open) > 0 && c.open[len(c.open)-1] == bracket
}

// pattern returns the pattern for a token that starts with a byte.
func (c *jsContext) pattern(first byte) *regexp.Regexp {
	switch {
	case first == '"', first == '\'':
		return jsString
	case first == '`', first == '}' && c.inside("${"):
		return jsTemplate
	case first == '/' && !c.afterOperand:
		return jsRegexp
	}
	return jsOther
}

func (c *jsContext) advance(token string) {
	if c.previous == "for" && token == "await" {
		return
	}
	if c.previous == "." && token != "(" && token != "[" {
		token = "property" // it may be spelled like a keyword
	}
	endsHead := token == ")" && c.inside("if(")
	c.afterOperand = !endsHead && !jsOperator.MatchString(token)
	if closes := token == ")" || token[0] == '}'; closes && len(c.open) > 0 {
		c.open = c.open[:len(c.open)-1]
	}
	switch {
	case token == "(" && slices.Contains([]string{"if", "for", "while"}, c.previous):
		c.open = append(c.open, "if(")
	case token == "(", token == "{":
		c.open = append(c.open, token)
	case strings.HasSuffix(token, "${"):
		c.open = append(c.open, "${")
		c.afterOperand = false
	}
	c.previous = token
}

func TestSizeCountsOnlyCode(t *testing.T) {
	const code = "function f(a) {\n  return g(a);\n}\n"
	const explained = "/**\n * It's `f`.\n */\nfunction f(a) { // why\n\n  // how\n  return g(/* what */ a);\n}\n// end"
	size := codeSize(t, code)
	if actual := codeSize(t, explained); actual != size {
		t.Errorf("comments changed the size from %d to %d", size, actual)
	}
	if actual := codeSize(t, code+"f(1);\n"); actual <= size {
		t.Errorf("more code changed the size from %d to %d", size, actual)
	}
}

func TestSizeTellsCommentsFromLiterals(t *testing.T) {
	for _, c := range []struct{ source, code string }{
		{`"a // b" + '/* c */' // d`, `"a // b"+'/* c */'`},
		{`"\" //" + "\\" // "`, `"\" //"+"\\"`},
		{"`a\n// b \\` \\${ /* c */ $` // d", "`a\n// b \\` \\${ /* c */ $`"},
		{"`${ f({ a }, /* b */ `// ${ c }`) } // d` // e", "`${f({a},`// ${c}`)} // d`"},
		{"`${ /[//] / }` / 2 // a", "`${/[//] /}`/2"},
		{`a = /[/*] '\//g /* b */`, `a=/[/*] '\//g`},
		{`return /* a */ /[//] /`, `return/[//] /`},
		{`if (f(a)) /[//] /.test(b)`, `if(f(a))/[//] /.test(b)`},
		{`for await (a of b) /[//] /`, `forawait(aofb)/[//] /`},
		{`{} /[//] /.test(a)`, `{}/[//] /.test(a)`},
		{`[... /[//] /.exec(a)]`, `[.../[//] /.exec(a)]`},
		{`a / /[//] /`, `a//[//] /`},
		{`f?.(a) / 2 // b`, `f?.(a)/2`},
		{`a[0] / 2 // b`, `a[0]/2`},
		{`a++ / 2 // b`, `a++/2`},
		{`a.in / 2 // b`, `a.in/2`},
		{`1. / 2 // a`, `1./2`},
	} {
		tokens, err := jsTokens(c.source)
		if code := strings.Join(tokens, ""); err != nil || code != c.code {
			t.Errorf("%q has the code %q, expected %q: %v", c.source, code, c.code, err)
		}
	}
}

func TestSizeRefusesUnfinishedSource(t *testing.T) {
	for _, source := range []string{`"a`, "`a", "`${a", "a /* b", "a = /b\n/"} {
		if tokens, err := jsTokens(source); err == nil {
			t.Errorf("%q was read as %q", source, tokens)
		}
	}
}
