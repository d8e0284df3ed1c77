package block

import (
	"testing"

	"graven/internal/format/record"
)

func TestRepeated(t *testing.T) {
	c, entries := newCatalog(), make([]Entry, 100)
	for i := range entries {
		entries[i].ID = record.ID{31: byte(i)}
	}
	if id := c.repeated(entries); id != nil {
		t.Errorf("%v is repeated among different ids", *id)
	}
	for _, e := range entries {
		if id := c.repeated(append(entries, e)); id == nil || *id != e.ID {
			t.Errorf("the second %v was not found", e.ID)
		}
	}
	c.put(c.newList(0, 0), entries[70].ID, 0, 0)
	if id := c.repeated(entries); id == nil || *id != entries[70].ID {
		t.Error("an id of the catalog was not found")
	}
}
