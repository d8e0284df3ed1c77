package data

// This file has the words with which writes answer a person.

import (
	"fmt"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/files/treemeta"
)

// keyWords is a key in a sentence, with a note if another key could look the same.
func keyWords(a *cli.App, key []byte) string {
	name := a.Key(key)
	if spelling := cli.Spelling(name); spelling != "" {
		return name + " [" + spelling + "]"
	}
	return name
}

// storedWords describes a put. version is 0 if it is not known.
func storedWords(a *cli.App, key []byte, version uint64) string {
	if version == 0 {
		return "stored " + keyWords(a, key)
	}
	return fmt.Sprintf("stored %s, version %d", keyWords(a, key), version)
}

// importWords describes one transaction of an import.
func importWords(changes []filetree.Change) string {
	var files, lists, deleted int
	for _, c := range changes {
		switch {
		case c.Value == nil:
			deleted++
		case c.Type == treemeta.MediaType:
			lists++
		default:
			files++
		}
	}
	var parts []string
	if files > 0 {
		parts = append(parts, "stored "+cli.CountOf(files, "file"))
	}
	if lists > 0 {
		parts = append(parts, "stored file attributes")
	}
	if deleted > 0 {
		parts = append(parts, "deleted "+cli.CountOf(deleted, "key"))
	}
	return strings.Join(parts, ", ")
}
