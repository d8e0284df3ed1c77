package page

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// The linker knows only the statements that its sources use. It does not parse JavaScript, so a statement must begin
// its line. A list of exports must end the file, where a minifier puts it.
var (
	importStatement = regexp.MustCompile(`(?m)^import (?:\{([\w$, ]+)\}|\* as ([\w$]+)) from "(\.[^"]+)";$`)
	exportKeyword   = regexp.MustCompile(`(?m)^export ((?:const|class|(?:async )?function\*?) ([\w$]+))`)
	exportList      = regexp.MustCompile(`\bexport ?\{([\w$, ]+)\};\s*$`)
	// unsupported matches other statements of modules, and what would end an inline script or change its hash.
	unsupported = regexp.MustCompile(`(?mi)^(?:import|export)\b.*|\bimport[.(]|</script|<!--|[\x00\r]`)
)

// linker turns ES modules into one classic script. Each becomes a function that runs once, after those that it imports,
// and returns its exports. That keeps the meaning of modules without cycles whose exports are never reassigned.
type linker struct {
	read   func(name string) (string, error)
	linked map[string]bool // false while a module's imports are being linked
	script strings.Builder
}

// link returns a script that runs a module, and leaves nothing in the global scope.
func link(entry string, read func(name string) (string, error)) (string, error) {
	l := &linker{read: read, linked: map[string]bool{}}
	if err := l.add(entry); err != nil {
		return "", err
	}
	return "\n\"use strict\";\n{\nconst $modules = {};\n" + l.script.String() + "}\n", nil
}

func (l *linker) add(name string) error {
	if done, seen := l.linked[name]; done {
		return nil
	} else if seen {
		return fmt.Errorf("%s imports itself through other modules", name)
	}
	l.linked[name] = false
	text, err := l.read(name)
	if err != nil {
		return err
	}
	for _, m := range importStatement.FindAllStringSubmatch(text, -1) {
		imported, binding := path.Join(path.Dir(name), m[3]), m[2]
		if err := l.add(imported); err != nil {
			return err
		}
		if binding == "" {
			binding = "{" + strings.ReplaceAll(m[1], " as ", ": ") + "}"
		}
		text = strings.Replace(text, m[0], fmt.Sprintf("const %s = $modules[%q];", binding, imported), 1)
	}
	text, exports := cutExports(text)
	if found := unsupported.FindString(text); found != "" {
		return fmt.Errorf("%s: cannot link %.80q into an inline script", name, found)
	}
	fmt.Fprintf(&l.script, "\n$modules[%q] = (() => {\n%s\nreturn { %s };\n})();\n", name, strings.TrimSpace(text), strings.Join(exports, ", "))
	l.linked[name] = true
	return nil
}

// cutExports removes the exports from a module, and returns them as the members of an object.
func cutExports(text string) (rest string, members []string) {
	for _, m := range exportKeyword.FindAllStringSubmatch(text, -1) {
		members = append(members, m[2])
	}
	if m := exportList.FindStringSubmatch(text); m != nil {
		for item := range strings.SplitSeq(m[1], ",") {
			words := strings.Fields(item) // NAME, or NAME as EXPORTED
			members = append(members, words[len(words)-1]+": "+words[0])
		}
		text = strings.TrimSuffix(text, m[0])
	}
	return exportKeyword.ReplaceAllString(text, "$1"), members
}
