package sqlscript

import (
	"regexp"
	"strings"
)

// backslash interprets a line that begins with a backslash. False: there is nothing to run.
func (s *Scanner) backslash(c *Command, line string) (found bool, err error) {
	name, rest := line, ""
	if i := strings.IndexAny(line, " \t("); i >= 0 {
		name, rest = line[:i], strings.TrimSpace(line[i:])
	}
	// pg_dump restricts its script so that nothing in the data of an untrusted server can become a command.
	switch {
	case name == `\unrestrict` && (rest != s.restriction || rest == ""):
		return false, s.wrong(`\unrestrict does not have the key of the last \restrict`)
	case name == `\unrestrict`:
		s.restriction = ""
	case s.restriction != "":
		return false, s.wrong(`%.40s is not allowed between \restrict and \unrestrict`, name)
	case name == `\restrict` && rest == "":
		return false, s.wrong(`\restrict requires a key`)
	case name == `\restrict`:
		s.restriction = rest
	case name == `\connect` || name == `\c`:
		if s.database != "" && rest != "" && rest != s.database {
			return false, s.wrong(`\connect names a second database, %.80s, and a vault holds only one; dump each database by itself`, rest)
		}
		if rest != "" {
			s.database = rest
		}
		c.Kind, c.Text = Connect, rest
		return true, nil
	case strings.EqualFold(name, `\copy`):
		return true, s.copyCommand(c, rest)
	case name == `\set` && stopOnError.MatchString(rest): // a script always stops at its first error
	case name == `\.`:
		return false, s.wrong(`\. ends the rows of COPY FROM STDIN, and there are none here`)
	default:
		return false, s.wrong(`%.40s is not supported; the supported psql commands are \copy, \connect, \restrict and \unrestrict`, name)
	}
	return false, nil
}

var stopOnError = regexp.MustCompile(`^ON_ERROR_STOP(\s+(?i:on|1|true))?$`)

// copyWord matches the next word of a \copy line: a string, a quoted name, a parenthesis or other text.
var copyWord = regexp.MustCompile(`^\s*([eE]'(?:[^'\\]|\\.|'')*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|[()]|[^\s'"()]+)`)

// copyFile matches the name of the file, which has no parentheses or semicolons unless it is in quotes.
var copyFile = regexp.MustCompile(`^\s*('(?:[^']|'')*'|[^\s;'(]+)`)

// copyCommand turns the arguments of \copy into a COPY with the client, and finds the file.
func (s *Scanner) copyCommand(c *Command, arguments string) error {
	rest, direction := arguments, ""
	for depth := 0; depth > 0 || direction != "from" && direction != "to"; {
		word := copyWord.FindStringSubmatch(rest)
		if word == nil {
			return s.wrong(`expected \copy TABLE from FILE or \copy TABLE to FILE, all on one line`)
		}
		switch rest, direction = rest[len(word[0]):], strings.ToLower(word[1]); direction {
		case "(":
			depth++
		case ")":
			depth--
		}
	}
	file := copyFile.FindStringSubmatch(rest)
	if file == nil || file[1] == "''" {
		return s.wrong(`\copy requires a file name after %q`, direction)
	}
	c.Text = "COPY " + arguments[:len(arguments)-len(rest)] + " STDIN" + rest[len(file[0]):]
	switch name := file[1]; strings.ToLower(name) {
	case "program":
		return s.wrong(`\copy does not run programs; use a pipe and COPY FROM STDIN or COPY TO STDOUT`)
	case "stdin", "stdout":
		return s.findRows(c, !s.opts.Argument)
	case "pstdin", "pstdout":
		return s.findRows(c, s.opts.OnStdin)
	default:
		if c.File = name; name[0] == '\'' {
			c.File = strings.ReplaceAll(name[1:len(name)-1], "''", "'")
		}
		return nil
	}
}
