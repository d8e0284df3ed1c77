package proven

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
)

// A Definition is a table's document, read for decoding the table's keys and rows. It verifies no
// proof: the caller must already trust the bytes that it passes in.
type Definition struct{ doc *document }

// ReadDefinition reads the document of a table (docs/format.md, section 19.3).
func ReadDefinition(text []byte) (Definition, error) {
	doc, err := readTable(text)
	return Definition{doc}, err
}

// Row decodes a row's document into one value for each column of the table. NULL is nil.
func (d Definition) Row(text []byte) ([]*string, error) { return d.doc.row(text) }

// PrimaryKey decodes the stored key of a row into the values of the primary key's columns, as text.
// It is an error if the table has no primary key or the key is not the spelling of such values.
func (d Definition) PrimaryKey(key []byte) ([]string, error) {
	rest, ok := bytes.CutPrefix(key, RowPrefix(d.doc.number))
	if !ok || !bytes.HasSuffix(rest, []byte(" ")) {
		return nil, fmt.Errorf("key %q is not a row of table %q", key, d.doc.name)
	}
	literals, _, err := d.doc.values(string(rest))
	if err == nil && len(literals) != len(d.doc.primary) {
		err = errors.New("it has too few values")
	}
	if err != nil {
		return nil, fmt.Errorf("key %q of table %q: %w", key, d.doc.name, err)
	}
	for i, literal := range literals {
		if text, quoted := strings.CutPrefix(literal, "'"); quoted {
			literals[i] = strings.ReplaceAll(text[:len(text)-1], "''", "'")
		}
	}
	return literals, nil
}
