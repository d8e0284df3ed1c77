package notice

import (
	"net/url"
	"slices"
	"strings"
)

// Header has the result of [Format] in a refusal. In a stream it is a trailer.
const Header = "Graven-Commands"

// maxHeader keeps the header below the limits of proxies. A caller can follow a command that was not completed.
const maxHeader = 1 << 10

// Format returns the commands that the message of an error suggests, as [Lines] in URL encoding.
func Format(err error) string {
	n := Of(err)
	n.Commands = slices.DeleteFunc(n.Commands, func(c Command) bool { return !strings.Contains(n.Text, c.Line) }) // the message may withhold its cause
	if value := url.QueryEscape(Lines(n)); len(value) <= maxHeader {
		return value
	}
	return ""
}

// Parse reverses [Format].
func Parse(value string) []Command {
	lines, _ := url.QueryUnescape(value) // without them, the message is still right
	return FromLines(lines)
}
