package ledgerpb

import (
	_ "embed"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

//go:embed ledger.proto
var proto string

// declares finds what a line of a .proto declares.
var declares = regexp.MustCompile(`^(?:package|service|rpc|message|enum|oneof) ([\w.]+)|(\w+) = \d+;`)

// Comments are those of ledger.proto, by the full names of what they are about. The
// descriptors in generated code have none.
func Comments() map[protoreflect.FullName]string {
	said := map[protoreflect.FullName]string{}
	scopes := []string{""} // prefixes of names, the innermost last
	var above []string
	for line := range strings.Lines(proto) {
		code, note, noted := strings.Cut(strings.TrimSpace(line), "//")
		note = strings.TrimPrefix(note, " ")
		if code == "" && noted {
			above = append(above, note)
			continue
		}
		scope := scopes[len(scopes)-1]
		code = strings.TrimSpace(code)
		if found := declares.FindStringSubmatch(code); found != nil {
			name := found[1] + found[2]
			said[protoreflect.FullName(scope+name)] = strings.TrimSpace(strings.Join(append(above, note), "\n"))
			if strings.HasPrefix(code, "package ") {
				scopes[0] = name + "."
			} else if !strings.HasPrefix(code, "oneof ") { // whose fields are the message's
				scope += name + "."
			}
		}
		if strings.HasSuffix(code, "{") {
			scopes = append(scopes, scope)
		} else if code == "}" {
			scopes = scopes[:len(scopes)-1]
		}
		above = nil
	}
	return said
}
