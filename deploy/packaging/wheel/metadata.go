package main

import (
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/knadh/koanf/parsers/toml/v2"
)

// pythonVersion spells a version of Graven as PEP 440 requires.
func pythonVersion(release string) (string, error) {
	m := regexp.MustCompile(`^(\d+\.\d+\.\d+)(?:-(rc)\.?(\d+))?(-dev)?$`).FindStringSubmatch(release)
	if m == nil {
		return "", fmt.Errorf("version %q: expected a version such as 0.2.0, 0.2.0-rc.1 or 0.2.0-dev", release)
	}
	return m[1] + m[2] + m[3] + strings.Replace(m[4], "-dev", ".dev0", 1), nil
}

// readMetadata converts the table [project] of pyproject.toml to core metadata. It refuses a key
// that it does not know, so that the wheel cannot differ silently from one that pip builds.
func readMetadata(project fs.FS, version string) (name string, metadata []byte, err error) {
	text, err := fs.ReadFile(project, "pyproject.toml")
	if err != nil {
		return "", nil, err
	}
	all, err := toml.Parser().Unmarshal(text)
	if err != nil {
		return "", nil, fmt.Errorf("pyproject.toml: %w", err)
	}
	table, _ := all["project"].(map[string]any)
	if name, _ = table["name"].(string); !regexp.MustCompile(`^[a-z][a-z0-9_]*$`).MatchString(name) {
		return "", nil, fmt.Errorf("pyproject.toml: project.name is %q; expected the name of the package's folder", name)
	}
	fields := map[string]string{
		"description": "Summary", "requires-python": "Requires-Python", "license": "License",
		"dependencies": "Requires-Dist", "classifiers": "Classifier",
	}
	metadata = fmt.Appendf(nil, "Metadata-Version: 2.1\nName: %s\nVersion: %s\n", name, version)
	var readme []byte
	for _, key := range slices.Sorted(maps.Keys(table)) {
		values, ok := lines(table[key])
		switch {
		case key == "name" || key == "version":
		case key == "readme" && len(values) == 1 && strings.HasSuffix(values[0], ".md"):
			if readme, err = fs.ReadFile(project, values[0]); err != nil {
				return "", nil, err
			}
			metadata = append(metadata, "Description-Content-Type: text/markdown\n"...)
		case !ok || fields[key] == "":
			return "", nil, fmt.Errorf("pyproject.toml: project.%s = %v is not supported; add it to deploy/packaging/wheel", key, table[key])
		default:
			for _, value := range values {
				metadata = fmt.Appendf(metadata, "%s: %s\n", fields[key], value)
			}
		}
	}
	return name, append(append(metadata, '\n'), readme...), nil
}

// lines returns a string, a list of strings, or the text of a table such as {text = "MIT"}.
func lines(value any) (texts []string, ok bool) {
	if table, ok := value.(map[string]any); ok {
		value = table["text"]
	}
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, item := range list {
		text, ok := item.(string)
		if !ok || strings.ContainsAny(text, "\r\n") {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, true
}
