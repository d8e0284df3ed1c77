package syntax

import (
	"strings"

	"graven/internal/sql/sqlstate"
)

// copyOption is one option of COPY as it was written, in the current syntax or in the old one.
type copyOption struct {
	name    string
	at      int
	value   *token   // a word, a string, a number or *; nil: there is none
	columns []string // a list in parentheses
}

func (p *parser) copyString() *token {
	t := p.next()
	if t.kind != literal {
		p.fail(t)
	}
	return &t
}

// copyOptions reads (name [value], …).
func (p *parser) copyOptions() (list []copyOption) {
	p.want("(")
	for more := true; more; more = p.takes(",") {
		o := copyOption{at: p.peek().at}
		o.name = p.label()
		switch {
		case p.is(",") || p.is(")"):
		case p.takes("("):
			for more := true; more; more = p.takes(",") {
				o.columns = append(o.columns, p.copyWord().text)
			}
			p.want(")")
		case p.is("*") || p.peek().kind == number:
			t := p.next()
			o.value = &t
		default:
			o.value = p.copyWord()
		}
		list = append(list, o)
	}
	p.want(")")
	return list
}

// copyWord reads a name, a string, TRUE, FALSE or ON.
func (p *parser) copyWord() *token {
	t := p.peek()
	if t.kind == literal || p.is("true") || p.is("false") || p.is("on") {
		p.next()
	} else {
		p.name()
	}
	return &t
}

// oldCopyOptions reads options as they were written before PostgreSQL 9.0: CSV HEADER FORCE QUOTE a, b.
func (p *parser) oldCopyOptions() (list []copyOption) {
	for {
		t := p.peek()
		o := copyOption{name: t.text, at: t.at}
		switch {
		case p.takes("binary"), p.takes("csv"):
			o.name, o.value = "format", &t
		case p.takes("freeze"), p.takes("header"):
		case p.takes("delimiter"), p.takes("null"), p.takes("quote"), p.takes("escape"):
			p.takes("as")
			o.value = p.copyString()
		case p.takes("encoding"):
			o.value = p.copyString()
		case p.takes("force quote *"):
			o.name, o.value = "force_quote", &token{kind: operator, text: "*"}
		case p.takes("force quote"):
			o.name, o.columns = "force_quote", p.copyColumns()
		case p.takes("force not null"):
			o.name, o.columns = "force_not_null", p.copyColumns()
		case p.takes("force null"):
			o.name, o.columns = "force_null", p.copyColumns()
		default:
			return list
		}
		list = append(list, o)
	}
}

func (p *parser) copyColumns() (names []string) {
	for more := true; more; more = p.takes(",") {
		names = append(names, p.name())
	}
	return names
}

// applyCopyOptions puts the options and the defaults for all others into s.
func (p *parser) applyCopyOptions(s *Copy, options []copyOption) {
	given := map[string]bool{}
	for _, o := range options {
		if given[o.name] {
			panic(wrongAt(p.text, o.at, sqlstate.Syntax, "conflicting or redundant options"))
		}
		given[o.name] = true
		p.applyCopyOption(s, o)
	}
	if !given["delimiter"] {
		if s.Delimiter = "\t"; s.CSV {
			s.Delimiter = ","
		}
	}
	if !given["quote"] {
		s.Quote = `"`
	}
	if !given["escape"] {
		s.Escape = s.Quote
	}
	checkCopyOptions(s, given)
}

func (p *parser) applyCopyOption(s *Copy, o copyOption) {
	text := func() string {
		if o.value == nil {
			panic(wrongAt(p.text, o.at, sqlstate.Syntax, "%s requires a parameter", o.name))
		}
		return o.value.text
	}
	columns := func() []string {
		if o.columns == nil {
			panic(wrongAt(p.text, o.at, sqlstate.InvalidParameter, "argument to option %q must be a list of column names", o.name))
		}
		return o.columns
	}
	switch o.name {
	case "format":
		if s.CSV, s.Binary = text() == "csv", text() == "binary"; !s.CSV && !s.Binary && text() != "text" {
			panic(wrongAt(p.text, o.at, sqlstate.InvalidParameter, "COPY format %q not recognized", text()))
		}
	case "freeze":
		s.Freeze = p.copyBoolean(o, "")
	case "header":
		s.Match = o.value != nil && strings.EqualFold(o.value.text, "match")
		if s.Match && !s.From {
			panic(wrongAt(p.text, o.at, sqlstate.FeatureNotSupported, "cannot use %q with HEADER in COPY TO", text()))
		}
		s.Header = s.Match || p.copyBoolean(o, ` or "match"`)
	case "delimiter":
		s.Delimiter = text()
	case "quote":
		s.Quote = text()
	case "escape":
		s.Escape = text()
	case "null":
		s.Null = new(text())
	case "encoding":
		s.Encoding = new(text())
	case "force_quote":
		if s.ForceQuote = []string{"*"}; o.value == nil || o.value.kind != operator {
			s.ForceQuote = columns()
		}
	case "force_not_null":
		s.ForceNotNull = columns()
	case "force_null":
		s.ForceNull = columns()
	default:
		panic(wrongAt(p.text, o.at, sqlstate.Syntax, "option %q not recognized", o.name))
	}
}

func (p *parser) copyBoolean(o copyOption, alternative string) bool {
	switch v := o.value; {
	case v == nil && o.columns == nil:
		return true
	case v == nil:
	case v.kind == number && v.text == "1", strings.EqualFold(v.text, "true"), strings.EqualFold(v.text, "on"):
		return true
	case v.kind == number && v.text == "0", strings.EqualFold(v.text, "false"), strings.EqualFold(v.text, "off"):
		return false
	}
	panic(wrongAt(p.text, o.at, sqlstate.Syntax, "%s requires a Boolean value%s", o.name, alternative))
}

// NullText is the text that stands for NULL in the data.
func (s *Copy) NullText() string {
	switch {
	case s.Null != nil:
		return *s.Null
	case s.CSV:
		return ""
	}
	return `\N`
}

// checkCopyOptions refuses options that conflict. The order of the rules and the codes are PostgreSQL's.
func checkCopyOptions(s *Copy, given map[string]bool) {
	const unsupported, invalid = sqlstate.FeatureNotSupported, sqlstate.InvalidParameter
	for _, rule := range []struct {
		broken        bool
		code, message string
	}{
		{s.Binary && given["delimiter"], sqlstate.Syntax, "cannot specify DELIMITER in BINARY mode"},
		{s.Binary && given["null"], sqlstate.Syntax, "cannot specify NULL in BINARY mode"},
		{len(s.Delimiter) != 1, unsupported, "COPY delimiter must be a single one-byte character"},
		{strings.ContainsAny(s.Delimiter, "\r\n"), invalid, "COPY delimiter cannot be newline or carriage return"},
		{strings.ContainsAny(s.NullText(), "\r\n"), invalid, "COPY null representation cannot use newline or carriage return"},
		{!s.CSV && strings.Contains(`\.abcdefghijklmnopqrstuvwxyz0123456789`, s.Delimiter), invalid, `COPY delimiter cannot be "` + s.Delimiter + `"`},
		{s.Binary && s.Header, unsupported, "cannot specify HEADER in BINARY mode"},
		{!s.CSV && given["quote"], unsupported, "COPY quote available only in CSV mode"},
		{len(s.Quote) != 1, unsupported, "COPY quote must be a single one-byte character"},
		{s.CSV && s.Delimiter == s.Quote, invalid, "COPY delimiter and quote must be different"},
		{!s.CSV && given["escape"], unsupported, "COPY escape available only in CSV mode"},
		{len(s.Escape) != 1, unsupported, "COPY escape must be a single one-byte character"},
		{!s.CSV && s.ForceQuote != nil, unsupported, "COPY force quote available only in CSV mode"},
		{s.From && s.ForceQuote != nil, unsupported, "COPY force quote only available using COPY TO"},
		{!s.CSV && s.ForceNotNull != nil, unsupported, "COPY force not null available only in CSV mode"},
		{!s.From && s.ForceNotNull != nil, unsupported, "COPY force not null only available using COPY FROM"},
		{!s.CSV && s.ForceNull != nil, unsupported, "COPY force null available only in CSV mode"},
		{!s.From && s.ForceNull != nil, unsupported, "COPY force null only available using COPY FROM"},
		{strings.Contains(s.NullText(), s.Delimiter), unsupported, "COPY delimiter must not appear in the NULL specification"},
		{s.CSV && strings.Contains(s.NullText(), s.Quote), unsupported, "CSV quote character must not appear in the NULL specification"},
		// PostgreSQL accepts this and ignores the encoding.
		{s.Binary && s.Encoding != nil && !isUTF8(*s.Encoding), unsupported, "COPY in binary format supports only the encoding UTF8"},
	} {
		if rule.broken {
			panic(sqlstate.New(rule.code, "%s", rule.message))
		}
	}
}

func isUTF8(name string) bool {
	return strings.EqualFold(name, "utf8") || strings.EqualFold(name, "utf-8")
}
